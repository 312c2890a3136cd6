// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/ddp_run.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/incident.h"
#include "core/status.h"
#include "proto/codec/view_codec.h"
#include "worker/ddp/checkpoint_keeper.h"
#include "worker/ddp/port_check.h"
#include "worker/ddp/process_group.h"
#include "worker/ddp/relay.h"
#include "worker/elastic/all_gather.h"
#include "worker/script/protocol/declaration.h"
#include "worker/script/protocol/session.h"
#include "worker/train/progress_meter.h"
#include "worker/train/step_metrics.h"

namespace gg {
namespace {

constexpr absl::Duration kDdpLinger = absl::Seconds(15);  // the others may still be reading

// Returns 0 unless the key holds a whole number that is not negative.
uint64_t CountIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return found != keys.end() && found->is_number_unsigned() ? found->get<uint64_t>() : 0;
}

absl::Duration SecondsIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return absl::Seconds(found != keys.end() && found->is_number() ? found->get<double>() : 0);
}

class DdpRun {
 public:
  explicit DdpRun(const DdpRequest& request) : job_(request) {}

  absl::Status Run(const DdpHost& host) {
    GG_RETURN_IF_ERROR(Start(host));
    const absl::Status served = Serve();
    keeper_.reset();
    if (!served.ok() && !script_->exited_cleanly()) {
      // The loss of another member also makes the program fail.
      const bool may_restart = steps_ > 0 || !job_.assign.first_start();
      return may_restart && absl::IsFailedPrecondition(served)
                 ? WithCause(absl::UnknownError(served.message()), ErrorCause::kScript)
                 : served;
    }
    phases_.Stop();
    TrainingResult result;
    result.steps = result.samples = steps_;
    result.parameter_count = parameters_;
    FillSums(phases_, totals_, {}, result);
    if (host.upload_shard && here().group != nullptr)
      GG_RETURN_IF_ERROR(host.upload_shard(std::bind_front(&DdpRun::GatherAtEnd, this)));
    if (parts_.transfers != nullptr)
      GG_RETURN_IF_ERROR(parts_.transfers->Finish(/*with_model=*/here().rank == 0,
                                                  [this] { return job_.orders.stop(); }));
    here().reporter->Finished(result, JobReporter::Model::kDropped);
    if (here().group != nullptr) job_.orders.WaitForRelease(kDdpLinger);
    return absl::OkStatus();
  }

 private:
  JobView& here() { return job_.membership.here(); }

  // Another member's program may run for long yet. That member's lease ends this wait.
  absl::StatusOr<std::vector<std::string>> GatherAtEnd(std::string own) {
    constexpr uint64_t kLastPass = uint64_t{1} << 31;  // Beyond those of the CheckpointKeeper.
    return AllGather(*here().group, *parts_.clock, kLastPass, std::move(own), absl::Hours(24),
                     [this] { return job_.orders.stop(); });
  }

  absl::Status Start(const DdpHost& host) {
    const auto may_continue = [this] { return job_.orders.stop(); };
    const absl::Duration timeout = job_.membership.start_timeout();
    GG_ASSIGN_OR_RETURN(View view, FromProto(job_.assign.view()));
    GG_RETURN_IF_ERROR(Enter(std::move(view), job_.assign.rank()));
    if (host.checkpoints.has_value()) keeper_.emplace(job_, *host.checkpoints, host.warn);
    GG_ASSIGN_OR_RETURN(AgreedWorld agreed,
                        AgreeOnWorld(here(), host.host, host.processes, timeout, may_continue));
    ScriptWorld& world = agreed.world;
    if (here().group != nullptr && agreed.checks_ports && !host.has_own_group)
      GG_RETURN_IF_ERROR(CheckPorts(host));
    if (here().group != nullptr) relay_.emplace(*here().group, *parts_.clock);
    if (keeper_.has_value())
      GG_RETURN_IF_ERROR(Annotate(keeper_->Restore(), "restoring the program's checkpoint"));
    ReportPrepared();
    GG_RETURN_IF_ERROR(job_.orders.WaitForBegin(timeout));
    world.variables["TORCHELASTIC_RUN_ID"] = job_.assign.job_id();
    world.variables["TORCHELASTIC_RESTART_COUNT"] = absl::StrCat(job_.assign.restarts());
    world.variables["TORCHELASTIC_MAX_RESTARTS"] = absl::StrCat(job_.spec.checkpoint.restarts);
    if (keeper_.has_value()) GG_RETURN_IF_ERROR(keeper_->Start());
    GG_ASSIGN_OR_RETURN(std::unique_ptr<ScriptProcess> process, host.start(std::move(world)));
    script_.emplace(std::move(process),
                    ScriptSession::Options{absl::InfiniteDuration(), absl::InfiniteDuration(),
                                           may_continue, /*may_exit=*/true},
                    *parts_.metrics);
    return absl::OkStatus();
  }

  absl::Status CheckPorts(const DdpHost& host) {
    GG_ASSIGN_OR_RETURN(
        const std::string finding,
        FindBlockedPorts(here(), host.host, !host.names_interface, job_.membership.start_timeout(),
                         [this] { return job_.orders.stop(); }));
    if (finding.empty()) return absl::OkStatus();
    // Other jobs still try: their program may need no such ports, or they have progress to lose.
    if (job_.spec.workers.dedicated && job_.assign.first_start())
      return absl::UnavailableError(finding);
    parts_.log->Warning(finding, {{"job", job_.assign.job_id()}});
    gossipgrad::v1::WorkerMessage message;
    gossipgrad::v1::Incident& incident = *message.mutable_incident();
    incident.set_job_id(job_.assign.job_id());
    incident.set_view(here().view.number);
    incident.set_reason(std::string(IncidentOf(IncidentKind::kRanks).reason));
    incident.set_detail(finding);
    parts_.send(std::move(message));
    return absl::OkStatus();
  }

  absl::Status Serve() {
    GG_RETURN_IF_ERROR(
        script_->Greet({{"ddp", true}, {"traits", job_.spec.script.mismatch != "ignore"}}));
    for (;;) {
      GG_ASSIGN_OR_RETURN(ScriptFrame request, script_->NextFrame());
      if (request.op == "finish") return absl::OkStatus();
      if (const absl::StatusOr<int> descriptor = Handle(request); descriptor.ok()) {
        GG_RETURN_IF_ERROR(script_->Answer({"ok", {{"rank", here().rank}}}, *descriptor));
      } else {
        GG_RETURN_IF_ERROR(job_.orders.stop());
        GG_RETURN_IF_ERROR(script_->Answer(AloneAnswer(descriptor.status().message())));
      }
    }
  }

  // Returns the file descriptor that goes with the answer, or -1.
  absl::StatusOr<int> Handle(const ScriptFrame& request) {
    if (request.op == "next") {
      CountStep(request.keys);
    } else if (request.op == "describe") {
      description_ = ParseDescription(request.keys);
      ReportPrepared();
    } else if (request.op == "map" && relay_.has_value()) {
      return relay_->Map(CountIn(request.keys, "bytes"));
    } else if (request.op == "relay" && relay_.has_value()) {
      GG_RETURN_IF_ERROR(
          Relay(CountIn(request.keys, "bytes"), SecondsIn(request.keys, "deadline")));
    } else {
      return absl::FailedPreconditionError(
          "gg-worker and the Python package are of different releases: install the same one");
    }
    return -1;
  }

  absl::Status Relay(uint64_t bytes, absl::Duration timeout) {
    GG_RETURN_IF_ERROR(relay_->AllToAll(bytes, timeout, [this] { return job_.orders.stop(); }));
    for (Rank peer = 0; peer < here().view.size(); ++peer) {
      if (peer == here().rank) continue;
      const absl::string_view path = here().group->WayTo(peer);
      CountMessages(path.empty() ? parts_.transports.plain->name() : path, 1, bytes);
    }
    return absl::OkStatus();
  }

  // A member receives as much as it sends.
  void CountMessages(absl::string_view transport, uint64_t messages, uint64_t bytes) {
    totals_.messages_sent += messages;
    totals_.bytes_sent += bytes;
    for (const char* direction : {"sent", "received"}) {
      parts_.metrics->Add(CounterId::kGossipMessages, static_cast<double>(messages),
                          {direction, transport});
      parts_.metrics->Add(CounterId::kGossipBytes, static_cast<double>(bytes),
                          {direction, transport});
    }
  }

  void CountStep(const nlohmann::json& keys) {
    if (const uint64_t parameters = CountIn(keys, "parameters"); parameters > parameters_) {
      parameters_ = parameters;
      ReportPrepared();
    }
    if (const uint64_t messages = CountIn(keys, "messages"); messages > 0)
      CountMessages("torch", messages, CountIn(keys, "bytes"));
    if (totals_.messages_sent > std::exchange(counted_messages_, totals_.messages_sent))
      ++totals_.exchanges_done;
    if (steps_ == 0) phases_.Start();
    phases_.Enter(Phase::kForward);
    const absl::Duration wall = phases_.wall();
    const absl::Duration took = wall - std::exchange(counted_wall_, wall);
    const absl::Duration waited = std::clamp(SecondsIn(keys, "waited"), absl::ZeroDuration(), took);
    phases_.Move(Phase::kForward, Phase::kCommWait, waited);
    step_metrics_.Count(1, std::nullopt, took);
    parts_.metrics->Set(GaugeId::kLearningRate, script_->learning_rate());
    if (keeper_.has_value()) keeper_->CountStep();
    if (++steps_ == 1) return;  // Its start is not known.
    meter_->AfterStep(steps_, 0, 0, script_->learning_rate(), totals_, /*partner_distance=*/-1,
                      phases_);
  }

  absl::Status Enter(View view, Rank rank) {
    if (absl::Status entered = job_.membership.Enter(std::move(view), rank); !entered.ok()) {
      job_.orders.Fail(job_.assign.job_id(), entered);
      return entered;
    }
    meter_.emplace(*parts_.clock, *here().reporter, /*last_step=*/0, /*batch_size=*/1, /*seed=*/0);
    meter_->Begin(phases_);
    return absl::OkStatus();
  }

  void ReportPrepared() {
    gossipgrad::v1::WorkerMessage message;
    gossipgrad::v1::Prepared& prepared = *message.mutable_prepared();
    prepared.set_job_id(job_.assign.job_id());
    prepared.set_view(here().view.number);
    prepared.set_parameter_count(parameters_);
    prepared.mutable_traits()->insert(description_.traits.begin(), description_.traits.end());
    prepared.set_device(description_.device);
    prepared.set_transport(here().reporter->TransportText());
    parts_.send(std::move(message));
  }

  const DdpRequest& job_;
  const JobParts& parts_ = job_.parts;
  std::optional<ScriptSession> script_;
  std::optional<DdpRelay> relay_;  // None in a job of one worker.
  std::optional<CheckpointKeeper> keeper_;
  ScriptDescription description_;

  uint64_t counted_messages_ = 0;  // At the end of the last step.
  uint64_t steps_ = 0, parameters_ = 0;
  ExchangeStats totals_;
  PhaseTimer phases_{*parts_.clock};
  absl::Duration counted_wall_;
  StepMetrics step_metrics_{*parts_.metrics, phases_};
  std::optional<ProgressMeter> meter_;
};

}  // namespace

absl::Status RunDdpJob(const DdpRequest& request, const DdpHost& host) {
  return DdpRun(request).Run(host);
}

}  // namespace gg
