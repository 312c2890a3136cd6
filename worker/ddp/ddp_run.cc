// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/ddp_run.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/incident.h"
#include "core/rdma_offer.h"
#include "core/status.h"
#include "proto/codec/view_codec.h"
#include "worker/ddp/checkpoint_keeper.h"
#include "worker/ddp/ddp_reports.h"
#include "worker/ddp/lane_relay.h"
#include "worker/ddp/port_check.h"
#include "worker/ddp/private_network.h"
#include "worker/ddp/process_group.h"
#include "worker/ddp/program_stop.h"
#include "worker/ddp/stall_watch.h"
#include "worker/elastic/all_gather.h"
#include "worker/job/job_runner.h"
#include "worker/script/protocol/declaration.h"
#include "worker/script/protocol/session.h"
#include "worker/train/progress_meter.h"
#include "worker/train/step_metrics.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

constexpr absl::Duration kDdpLinger = absl::Seconds(15);  // the others may still be reading
// Some loaders take an optimizer step before they read the checkpoint.
constexpr uint64_t kStepsUntilLoaded = 2;
// A shutdown may signal a program, which saves and exits with 0, so long before its worker.
constexpr absl::Duration kSignalSkew = absl::Seconds(1);

std::optional<bool> FlagIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return found != keys.end() && found->is_boolean() ? std::optional(found->get<bool>())
                                                    : std::nullopt;
}

// Returns 0 unless the key holds a whole number that is not negative.
uint64_t CountIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return found != keys.end() && found->is_number_unsigned() ? found->get<uint64_t>() : 0;
}

absl::Duration SecondsIn(const nlohmann::json& keys, const char* key) {
  const auto found = keys.find(key);
  return absl::Seconds(found != keys.end() && found->is_number() ? found->get<double>() : 0);
}

// Returns how long a report has waited in the program.
absl::Duration AgeOf(const nlohmann::json& keys) {
  if (!keys.contains("time")) return absl::ZeroDuration();
  return std::max(RealClock().Now() - (absl::UnixEpoch() + SecondsIn(keys, "time")),
                  absl::ZeroDuration());
}

// A wrapper may run the program as another user than the worker.
uid_t UserOfProcess(int pid) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  for (std::string key; status >> key; std::getline(status, key)) {
    uid_t real = 0;
    uid_t effective = 0;
    if (key == "Uid:" && status >> real >> effective) return effective;
  }
  return geteuid();
}

class DdpRun {
 public:
  explicit DdpRun(const DdpRequest& request) : job_(request) {}

  absl::Status Run(const DdpHost& host) {
    GG_RETURN_IF_ERROR(Start(host));
    const absl::Status served = Serve(host);
    if (lanes_ != nullptr) lanes_->Finish();
    GG_RETURN_IF_ERROR(EndProgram(host, served));
    phases_.Stop();
    if (lanes_ != nullptr)
      GG_RETURN_IF_ERROR(lanes_->AwaitDelivery([this] { return job_.orders.stop(); }));
    CountLanes();
    TrainingResult result;
    result.steps = result.samples = steps_;
    result.parameter_count = parameters_;
    result.logged = logged_;
    FillSums(phases_, totals_, {}, result);
    if (host.divide_output && here().group != nullptr) {
      OutputDivision division = {std::bind_front(&DdpRun::GatherAtEnd, this)};
      if (keeper_.has_value()) division.inherited = keeper_->InheritedFiles();
      const absl::Status divided = host.divide_output(division);
      if (!divided.ok()) SalvageOutput(host);
      GG_RETURN_IF_ERROR(divided);
    }
    if (parts_.transfers != nullptr)
      GG_RETURN_IF_ERROR(parts_.transfers->Finish(/*with_model=*/here().rank == 0,
                                                  [this] { return job_.orders.stop(); }));
    here().reporter->Finished(result, JobReporter::Model::kDropped);
    if (here().group != nullptr) job_.orders.WaitForRelease(kDdpLinger);
    return absl::OkStatus();
  }

 private:
  JobView& here() { return job_.membership.here(); }

  // Every wait for the program polls this. It fails when the program's time is over.
  absl::Status Supervise() {
    if (job_.orders.stop().ok()) {
      const absl::Status stalled = stall_->Check(*process_);
      if (!stalled.ok()) Fail(stalled, FailureCause::kProgram);
    }
    const absl::Status stopped = job_.orders.stop();
    return stopped.ok() || stop_->Continue(saves_on_notice_) ? absl::OkStatus() : stopped;
  }

  // Tells the coordinator at once, so that it stops the other members while this one winds down.
  void Fail(const absl::Status& why, std::optional<FailureCause> cause = std::nullopt) {
    has_failed_ = true;
    const bool may_load = !job_.assign.first_start() || !job_.spec.checkpoint.resume_job.empty();
    const bool has_run = steps_ >= (may_load ? kStepsUntilLoaded : 1);
    FailureCause blamed = cause.value_or(CauseOfProgramEnd(FailureCauseOf(why), why.message()));
    if (!has_run && blamed == FailureCause::kProgram && OpenedOfSave() > Opened::kNothing)
      blamed = FailureCause::kSave;
    Report(why, blamed, has_run ? FailurePhase::kTraining : FailurePhase::kStarting);
  }

  std::optional<Opened> OpenedOfSave() {
    return keeper_.has_value() ? keeper_->OpenedOfSave() : std::nullopt;
  }

  void Report(const absl::Status& why, FailureCause cause, FailurePhase phase) {
    ReportFailure(parts_, job_.assign.job_id(), here().view.number, why, cause, phase);
    gossipgrad::v1::Stop stop;
    stop.set_job_id(job_.assign.job_id());
    stop.set_reason(std::string(why.message()));
    job_.orders.Stop(stop);
  }

  // Returns an error unless the program has succeeded. What it has saved is delivered by then.
  absl::Status EndProgram(const DdpHost& host, const absl::Status& served) {
    logged_ = script_->logged().newest();
    if (keeper_.has_value() && script_->exited_cleanly() && job_.orders.stop().ok())
      job_.orders.WaitForRelease(kSignalSkew);
    // The program may have had the worker's signal too, so its exit status says nothing.
    if (host.worker_signal().number != 0) job_.orders.WaitForRelease(host.grace);
    if (!served.ok() && !script_->exited_cleanly() && job_.orders.stop().ok()) Fail(served);
    const ProgramEnd end = stop_->End();
    const bool has_succeeded = job_.orders.stop().ok();
    if (!has_succeeded) script_.reset();  // This kills what is left of it.
    // Without a step, nothing tells the program's results from its downloads.
    if (has_succeeded && host.written.has_value())
      host.written->MarkFirstStep(absl::InfiniteDuration());
    // A pause or a resize that waits for the next save must not take the last one for it.
    if (has_succeeded && keeper_.has_value()) meter_->Completing(phases_);
    if (keeper_.has_value()) keeper_->Finish(end, has_succeeded);
    const absl::Status stopped = job_.orders.stop();
    const bool may_be_last_start = has_failed_ || job_.orders.keeps_state();
    if (!stopped.ok() && may_be_last_start) SalvageOutput(host);
    return stopped;
  }

  void SalvageOutput(const DdpHost& host) {
    if (host.salvage_output) host.salvage_output(here().view.size());
  }

  // Another member's program may run for long yet. That member's lease ends this wait.
  absl::StatusOr<std::vector<std::string>> GatherAtEnd(std::string own) {
    return AllGather(*here().group, *parts_.clock, trade_steps::kProgramEnd, std::move(own),
                     absl::Hours(24), [this] { return job_.orders.stop(); });
  }

  absl::Status Start(const DdpHost& host) {
    const absl::Duration timeout = job_.membership.start_timeout();
    const auto may_wait = [&] { return job_.orders.MayWaitForMembers(timeout); };
    GG_ASSIGN_OR_RETURN(View view, FromProto(job_.assign.view()));
    GG_RETURN_IF_ERROR(Enter(std::move(view), job_.assign.rank()));
    GG_ASSIGN_OR_RETURN(AgreedWorld agreed, AgreeOnWorld(here(), host.host, host.processes,
                                                         absl::InfiniteDuration(), may_wait));
    if (host.has_tls && !host.trusts_network && !host.has_own_group)
      GG_RETURN_IF_ERROR(CheckPrivateNetwork(agreed.hosts));
    ScriptWorld& world = agreed.world;
    ranks_ = agreed.ranks;
    if (host.checkpoints.has_value())
      keeper_.emplace(job_, *host.checkpoints, agreed, host.processes,
                      [&host] { return IsTimeToDeliver(host); });
    if (here().group != nullptr && !host.has_own_group) GG_RETURN_IF_ERROR(CheckPorts(host));
    if (keeper_.has_value()) GG_RETURN_IF_ERROR(Restore());
    if (host.on_start) host.on_start();
    ReportPrepared();
    GG_RETURN_IF_ERROR(job_.orders.WaitForBegin(timeout));
    world.variables["TORCHELASTIC_RUN_ID"] = job_.assign.job_id();
    world.variables["TORCHELASTIC_RESTART_COUNT"] = absl::StrCat(job_.assign.restarts());
    world.variables["TORCHELASTIC_MAX_RESTARTS"] = absl::StrCat(job_.spec.checkpoint.restarts);
    if (keeper_.has_value()) GG_RETURN_IF_ERROR(keeper_->Start());
    const ErrorLineSink errors = std::bind_front(&StallWatch::OnErrorLine, &stall_.emplace(job_));
    GG_ASSIGN_OR_RETURN(std::unique_ptr<ScriptProcess> process,
                        host.start(std::move(world), errors));
    process_ = process.get();
    stop_.emplace(host, *process, keeper_.has_value() ? &*keeper_ : nullptr);
    script_.emplace(std::move(process),
                    ScriptSession::Options{absl::InfiniteDuration(), absl::InfiniteDuration(),
                                           [this] { return Supervise(); }, /*may_exit=*/true},
                    *parts_.metrics);
    meter_->Show(&script_->logged().newest());
    return absl::OkStatus();
  }

  absl::Status Restore() {
    absl::Status status = Annotate(keeper_->Restore(), "restoring the program's checkpoint");
    if (absl::IsDataLoss(status) && job_.orders.stop().ok())
      Report(status, FailureCause::kSave, FailurePhase::kPreparing);
    return status;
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
    ReportIncident(job_, IncidentKind::kRanks, finding);
    return absl::OkStatus();
  }

  absl::Status Serve(const DdpHost& host) {
    GG_RETURN_IF_ERROR(
        script_->Greet({{"ddp", true}, {"traits", job_.spec.script.mismatch != "ignore"}}));
    for (;;) {
      GG_ASSIGN_OR_RETURN(ScriptFrame request, script_->NextFrame());
      const bool needs_version = request.op != "next" || request.keys.contains("version");
      if (needs_version && request.keys["version"] != kScriptProtocolVersion)
        return RefusePackage();
      for (const std::string& warning : script_->TakeWarnings())
        ReportIncident(job_, IncidentKind::kScript, warning);
      if (request.op == "finish") return absl::OkStatus();
      ScriptFrame answer{"ok", {{"rank", here().rank}}};
      if (const absl::Status handled = Handle(host, request, answer.keys); !handled.ok()) {
        GG_RETURN_IF_ERROR(Supervise());
        answer = AloneAnswer(handled.message());
      }
      GG_RETURN_IF_ERROR(script_->Answer(answer));
    }
  }

  // The other machines may have the right package, so the job may move. Its save is not to blame.
  absl::Status RefusePackage() {
    absl::Status why =
        ProtocolViolation(absl::StrCat("it does not speak version ", kScriptProtocolVersion));
    if (job_.orders.stop().ok()) Report(why, FailureCause::kProgram, FailurePhase::kStarting);
    return why;
  }

  absl::Status Handle(const DdpHost& host, const ScriptFrame& request, nlohmann::json& answer) {
    if (request.op == "next") {
      if (!has_stepped_ && host.written.has_value())
        host.written->MarkFirstStep(AgeOf(request.keys));
      if (host.on_site && request.keys.contains("site")) host.on_site(TextIn(request.keys, "site"));
      CountStep(request.keys);
    } else if (request.op == "start") {
      OnStart(request.keys);
    } else if (request.op == "saved") {
      OnSaved(request.keys);
    } else if (request.op == "describe") {
      description_ = ParseDescription(request.keys);
      ReportPrepared();
    } else if (request.op == "listen") {
      GG_RETURN_IF_ERROR(Listen(SecondsIn(request.keys, "deadline")));
      answer["address"] = lanes_->address();
      answer["encrypted"] = host.has_tls && !MayUseRdma();
    } else {
      return ProtocolViolation(absl::StrCat("a DDP program has no request `", request.op, "`"));
    }
    return absl::OkStatus();
  }

  absl::Status Listen(absl::Duration timeout) {
    if (here().group == nullptr)
      return absl::FailedPreconditionError("a job of one worker has no lanes");
    CountLanes();
    lanes_ = nullptr;
    ++lane_generation_;
    if (timeout <= absl::ZeroDuration())
      return ProtocolViolation("`listen` needs a deadline above 0");
    GG_ASSIGN_OR_RETURN(lanes_, LaneRelay::Listen(*here().group, {lane_generation_, timeout,
                                                                  UserOfProcess(process_->pid())}));
    return absl::OkStatus();
  }

  // A pair that has fallen back from RDMA may return to it.
  bool MayUseRdma() {
    const auto has_rdma = [](const Member& member) {
      return !ParseRdmaOffer(member.rdma).link.empty();
    };
    return job_.spec.workers.transport != "grpc" && parts_.transports.rdma != nullptr &&
           std::ranges::count_if(here().view.members, has_rdma) > 1;
  }

  // A member receives as much as it sends.
  void CountMessages(absl::string_view transport, uint64_t messages, uint64_t bytes) {
    Count(transport, {messages, bytes, messages, bytes});
  }

  void CountLanes() {
    if (lanes_ == nullptr) return;
    for (const auto& [peer, traffic] : lanes_->TakeTraffic()) Count(TransportTo(peer), traffic);
  }

  void Count(absl::string_view transport, const PeerStats& traffic) {
    totals_.messages_sent += traffic.sent_messages;
    totals_.bytes_sent += traffic.sent_bytes;
    const auto add = [&](CounterId id, const char* direction, uint64_t amount) {
      parts_.metrics->Add(id, static_cast<double>(amount), {direction, transport});
    };
    add(CounterId::kGossipMessages, "sent", traffic.sent_messages);
    add(CounterId::kGossipBytes, "sent", traffic.sent_bytes);
    add(CounterId::kGossipMessages, "received", traffic.received_messages);
    add(CounterId::kGossipBytes, "received", traffic.received_bytes);
  }

  absl::string_view TransportTo(Rank peer) {
    const absl::string_view path = here().group->WayTo(peer);
    return path.empty() ? parts_.transports.plain->name() : path;
  }

  void OnStart(const nlohmann::json& keys) {
    if (steps_ == 0) {
      says_loaded_ = FlagIn(keys, "loaded");
      if (keys.contains("first_step")) first_step_ = CountIn(keys, "first_step");
    }
    total_steps_ = CountIn(keys, "total_steps");
    saves_on_notice_ = FlagIn(keys, "saves_on_notice").value_or(false);
    ReportPrepared();
    if (first_step_.has_value()) ReportOrigin();
  }

  void ReportOrigin() {
    if (std::exchange(has_reported_origin_, true) || here().rank > 0) return;
    gossipgrad::v1::WorkerMessage message;
    gossipgrad::v1::Origin& origin = *message.mutable_origin();
    origin.set_job_id(job_.assign.job_id());
    origin.set_view(here().view.number);
    // The files are the better witness, unless the program names its step or has loaded an optimizer.
    std::optional<bool> loaded = says_loaded_;
    const std::optional<Opened> opened = OpenedOfSave();
    if (opened.has_value() && !first_step_.has_value() && loaded != true)
      loaded = opened == Opened::kLargeFile;
    if (keeper_.has_value()) origin.set_checkpoint(keeper_->SaveWithWeights(parameters_));
    if (loaded.has_value()) origin.set_loaded(*loaded);
    if (first_step_.has_value()) origin.set_step(*first_step_);
    parts_.send(std::move(message));
  }

  // Counts `more` steps, unless the program names its step.
  void AdvanceSteps(const nlohmann::json& keys, uint64_t more) {
    const uint64_t named = CountIn(keys, "step");
    const uint64_t first = first_step_.value_or(0);
    steps_ = named > first ? std::max(steps_, named - first) : steps_ + more;
    if (keeper_.has_value()) keeper_->SetSteps(steps_);
    stall_->OnStep(steps_);
  }

  void OnSaved(const nlohmann::json& keys) {
    AdvanceSteps(keys, 0);
    if (keeper_.has_value()) return keeper_->DeclareWhole();
    ReportSave(job_, {CountIn(keys, "step"), here().view.number}, steps_, 0, here().view.size());
  }

  void CountStep(const nlohmann::json& keys) {
    const uint64_t parameters = std::max(parameters_, CountIn(keys, "parameters"));
    const uint64_t bits = CountIn(keys, "bits");
    if (parameters != parameters_ || bits != bits_) {
      parameters_ = parameters;
      bits_ = bits;
      ReportPrepared();
    }
    if (const uint64_t messages = CountIn(keys, "messages"); messages > 0)
      CountMessages("torch", messages, CountIn(keys, "bytes"));
    CountLanes();
    if (totals_.messages_sent > std::exchange(counted_messages_, totals_.messages_sent))
      ++totals_.exchanges_done;
    const bool is_first = !std::exchange(has_stepped_, true);
    if (is_first) phases_.Start();
    phases_.Enter(Phase::kForward);
    const absl::Duration wall = phases_.wall();
    const absl::Duration took = wall - std::exchange(counted_wall_, wall);
    const absl::Duration waited = std::clamp(SecondsIn(keys, "waited"), absl::ZeroDuration(), took);
    phases_.Move(Phase::kForward, Phase::kCommWait, waited);
    step_metrics_.Count(1, std::nullopt, took);
    parts_.metrics->Set(GaugeId::kLearningRate, script_->learning_rate());
    AdvanceSteps(keys, 1);
    if (steps_ >= kStepsUntilLoaded) ReportOrigin();
    if (is_first) return;  // Its start is not known.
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
    prepared.set_total_steps(total_steps_);
    prepared.set_ranks(ranks_);
    prepared.set_saves_on_notice(saves_on_notice_);
    prepared.set_bits(static_cast<uint32_t>(bits_));
    prepared.mutable_traits()->insert(description_.traits.begin(), description_.traits.end());
    prepared.set_device(description_.device);
    prepared.set_transport(here().reporter->TransportText());
    parts_.send(std::move(message));
  }

  const DdpRequest& job_;
  const JobParts& parts_ = job_.parts;
  std::unique_ptr<LaneRelay> lanes_;  // Null until the program asks for it.
  uint64_t lane_generation_ = 0;
  std::optional<CheckpointKeeper> keeper_;
  std::optional<StallWatch> stall_;
  std::optional<ProgramStop> stop_;
  std::optional<ScriptSession> script_;     // It uses the three above.
  const ScriptProcess* process_ = nullptr;  // That of script_.
  int ranks_ = 0;
  bool has_failed_ = false;
  bool has_stepped_ = false;
  bool has_reported_origin_ = false;

  // What the program has said of itself.
  ScriptDescription description_;
  std::optional<bool> says_loaded_;
  std::optional<uint64_t> first_step_;
  uint64_t total_steps_ = 0;
  uint64_t bits_ = 0;
  bool saves_on_notice_ = false;
  NamedNumbers logged_;  // At its end.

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
