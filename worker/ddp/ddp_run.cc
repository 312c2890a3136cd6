// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/ddp_run.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"
#include "core/status.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "worker/ddp/ddp_exchange.h"
#include "worker/ddp/process_group.h"
#include "worker/script/protocol/declaration.h"
#include "worker/train/progress_meter.h"
#include "worker/train/step_metrics.h"

namespace gg {
namespace {

constexpr absl::Duration kDdpLinger = absl::Seconds(15);  // the others may still be reading
// The link is probed once so much of the recent steps is spent waiting. A probe on a link that just
// keeps up would cause waits itself, and so a tuning that costs quality.
constexpr double kDdpProbeWaitShare = 0.35, kDdpWaitSmoothing = 0.05;

class DdpRun {
 public:
  explicit DdpRun(const DdpRequest& request) : job_(request) {}
  ~DdpRun() { job_.orders.SetInterrupt({}); }

  absl::Status Run(const DdpHost& host) {
    GG_RETURN_IF_ERROR(Start(host));
    const absl::Status served = Serve();
    if (!served.ok() && !script_->exited_cleanly()) {
      // The loss of another member also makes the program fail.
      const bool may_restart = steps_ > 0 || !job_.assign.first_start();
      return may_restart && absl::IsFailedPrecondition(served)
                 ? absl::UnknownError(served.message())
                 : served;
    }
    phases_.Stop();
    TrainingResult result;
    result.steps = result.samples = steps_;
    result.parameter_count = parameters_;
    FillSums(phases_, totals_, {}, result);
    if (parts_.transfers != nullptr)
      parts_.transfers->Finish(/*with_model=*/here().rank == 0,
                               [this] { return job_.orders.stop(); });
    here().reporter->Finished(result, JobReporter::Model::kDropped);
    if (here().group != nullptr) job_.orders.WaitForRelease(kDdpLinger);
    return absl::OkStatus();
  }

 private:
  JobView& here() { return job_.membership.here(); }

  absl::Status Start(const DdpHost& host) {
    const auto may_continue = [this] { return job_.orders.stop(); };
    const absl::Duration timeout = job_.membership.start_timeout();
    GG_ASSIGN_OR_RETURN(View view, FromProto(job_.assign.view()));
    GG_RETURN_IF_ERROR(Enter(std::move(view), job_.assign.rank()));
    GG_ASSIGN_OR_RETURN(ScriptWorld world,
                        AgreeOnWorld(here(), host.host, host.processes, timeout, may_continue));
    ReportPrepared();
    GG_RETURN_IF_ERROR(job_.orders.WaitForBegin(timeout));
    world.variables["TORCHELASTIC_RUN_ID"] = job_.assign.job_id();
    world.variables["TORCHELASTIC_RESTART_COUNT"] = absl::StrCat(job_.assign.restarts());
    world.variables["TORCHELASTIC_MAX_RESTARTS"] = absl::StrCat(job_.spec.checkpoint.restarts);
    GG_ASSIGN_OR_RETURN(std::unique_ptr<ScriptProcess> process, host.start(std::move(world)));
    script_.emplace(std::move(process),
                    ScriptSession::Options{absl::InfiniteDuration(), absl::InfiniteDuration(),
                                           may_continue, /*may_exit=*/true},
                    *parts_.metrics);
    return absl::OkStatus();
  }

  absl::Status Serve() {
    GG_RETURN_IF_ERROR(
        script_->Greet({{"ddp", true}, {"traits", job_.spec.script.mismatch != "ignore"}}));
    for (;;) {
      GG_ASSIGN_OR_RETURN(ScriptFrame request, script_->NextFrame());
      if (request.op == "finish") return absl::OkStatus();
      if (const absl::Status done = Handle(request); !done.ok()) {
        GG_RETURN_IF_ERROR(job_.orders.stop());
        GG_RETURN_IF_ERROR(script_->Answer(AloneAnswer(done.message())));
      } else if (request.op == "open") {
        const SharedArena& shared = exchange_->shared();
        GG_RETURN_IF_ERROR(script_->Answer({"opened", shared.layout}, shared.memory.get()));
      } else {
        if (view_ordered_.exchange(false)) {
          GG_ASSIGN_OR_RETURN(next_view_, job_.orders.WaitForView(absl::ZeroDuration()));
        }
        GG_RETURN_IF_ERROR(script_->Answer(
            {"ok", {{"view", next_view_.view().number()}, {"mix_steps", mix_steps_}}}));
      }
    }
  }

  absl::Status Handle(ScriptFrame& request) {
    const bool regroups = request.keys["regroups"] == true;
    if (request.op == "next") {
      const nlohmann::json& waited = request.keys["waited"];
      GG_RETURN_IF_ERROR(Step(regroups || request.keys["waits"] == true,
                              absl::Seconds(waited.is_number() ? waited.get<double>() : 0)));
      return regroups ? Restart(/*in_next_view=*/true) : absl::OkStatus();
    }
    if (request.op == "describe") {
      description_ = ParseDescription(request.keys);
      ReportPrepared();
      return absl::OkStatus();
    }
    if (request.op == "restart") return Restart(/*in_next_view=*/false);
    if (request.op != "open" && request.op != "close") return ProtocolViolation("unknown request");
    job_.orders.SetInterrupt({});
    exchange_.reset();
    if (request.op == "close") return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(exchange_, DdpExchange::Make(std::move(request.keys), job_.device, *script_,
                                                     here().view.size()));
    parameters_ = exchange_->shared().arena->parameter_count();
    return absl::OkStatus();
  }

  // In a new section of the view, which no message of the last one can reach.
  absl::Status Restart(bool in_next_view) {
    if (exchange_ == nullptr || here().group == nullptr)
      return ProtocolViolation("there is no exchange to restart");
    job_.orders.SetInterrupt({});
    exchange_->Leave();
    View view = here().view;
    ++view.section;
    if (in_next_view) {
      GG_ASSIGN_OR_RETURN(view, FromProto(next_view_.view()));
      tuning_ = FromProto(std::exchange(next_view_, {}).tuning());
      if (view.size() != here().view.size()) return absl::AbortedError("a member has finished");
    }
    GG_RETURN_IF_ERROR(Enter(std::move(view), here().rank));
    ExchangeContext context;
    context.spec = Tuned(job_.spec, tuning_).exchange;
    context.group = here().group.get();
    context.size = here().view.size();
    context.rank = here().rank;
    context.clock = parts_.clock;
    context.metrics = parts_.metrics;
    context.transport = std::string(parts_.transports.plain->name());
    mix_steps_ = context.plan().mix_steps;
    GG_RETURN_IF_ERROR(exchange_->Join(std::move(context)));
    job_.orders.SetInterrupt(
        {.stop = [this](absl::Status why) { exchange_->Abort(std::move(why)); },
         .leave = [this] { view_ordered_ = true; }});
    GG_RETURN_IF_ERROR(exchange_->Enter());
    job_.membership.CloseEarlierViews();
    ReportPrepared();
    return absl::OkStatus();
  }

  // Without an exchange, it only counts a step of DDP's. The program has `waited` for the link itself.
  absl::Status Step(bool waits, absl::Duration waited) {
    if (steps_ == 0) phases_.Start();
    ExchangeStats stats;
    const bool exchanges = exchange_ != nullptr && exchange_->joined();
    if (exchanges) {
      const auto scope = PhaseTimer::Scope::Exchange(phases_);
      GG_ASSIGN_OR_RETURN(stats, exchange_->Step(steps_, waits));
    }
    phases_.Enter(Phase::kForward);
    phases_.DivideExchange(stats.waited, stats.mixed);
    totals_ += stats;
    const absl::Duration wall = phases_.wall();
    const absl::Duration took = wall - std::exchange(counted_wall_, wall);
    waited = std::max(absl::ZeroDuration(), std::min(waited, took - stats.waited - stats.mixed));
    phases_.Move(Phase::kForward, Phase::kCommWait, waited);
    step_metrics_.Count(1, std::nullopt, took);
    if (exchanges && !waits && took > absl::ZeroDuration()) {
      wait_share_ +=
          kDdpWaitSmoothing * (absl::FDivDuration(stats.waited + waited, took) - wait_share_);
      meter_->SetLink(
          exchange_->Probe(wait_share_ > kDdpProbeWaitShare || tuning_ != ExchangeTuning()), 0);
    }
    parts_.metrics->Set(GaugeId::kLearningRate, script_->learning_rate());
    if (++steps_ == 1) return absl::OkStatus();  // its start is not known
    meter_->AfterStep(steps_, 0, 0, script_->learning_rate(), totals_, stats.partner_distance,
                      phases_);
    return absl::OkStatus();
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
  std::unique_ptr<DdpExchange> exchange_;  // null: the program all-reduces
  ScriptDescription description_;
  double mix_steps_ = 0;

  ExchangeTuning tuning_;
  double wait_share_ = 0;
  std::atomic<bool> view_ordered_ = false;
  gossipgrad::v1::NewView next_view_;  // until all members have it; else empty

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
