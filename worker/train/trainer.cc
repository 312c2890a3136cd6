// SPDX-License-Identifier: Apache-2.0
#include "worker/train/trainer.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/shares.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/exchange/plan.h"
#include "core/status.h"
#include "worker/exchange/schedule_of.h"
#include "worker/train/checkpoint_due.h"

namespace gg {
namespace {

// The curve of a resumed run has only the newest epochs where there are more.
constexpr size_t kMaxEpochsKept = 1000;

// From this share of a step spent waiting, the link may be the reason.
constexpr double kProbeWaitShare = 0.1;
// A job that may be tuned probes during its first steps, so that a slow link costs few of them.
constexpr uint64_t kProbeSteps = 8;
constexpr uint64_t kMemorySteps = 256;  // between two looks at the free memory
// The exchange would hold up those probes, so the idle link is measured before the first step.
constexpr absl::Duration kFirstProbeTimeout = absl::Seconds(10);
constexpr absl::Duration kAdviceProbeTime = absl::Seconds(5), kAdviceInterval = absl::Minutes(1);
// On a faster link, an exact mean costs about as much as the copies that would avoid it.
constexpr double kSlowLinkBytesPerSecond = 1e9;
// The start weights take four of these bytes a parameter. The first step may need the rest.
constexpr double kStartSpareBytes = 32;

absl::Status CheckShares(const ViewContext& view) {
  const std::vector<int64_t>& shares = view.tuning.shares;
  const auto valid = [](int64_t share) {
    return share >= 1 && share <= ExchangeTuning::kFullShare;
  };
  if (shares.empty() || (std::ssize(shares) == view.size && std::ranges::all_of(shares, valid)))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the coordinator's shares of the samples do not fit this job and its ",
                   view.size, " workers: run the same release on the coordinator and the workers"));
}

double SumOf(const std::vector<int64_t>& samples) {
  return static_cast<double>(std::reduce(samples.begin(), samples.end()));
}

absl::Status ViewChanged() {
  return absl::AbortedError("the job continues in a new view, with other members or shares");
}

}  // namespace

#define GG_RETURN_IF_EXIT(call) \
  if (Exit ended = (call); !ended.ok() || ended->has_value()) return ended

bool IsMembershipChange(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
}

absl::StatusOr<std::unique_ptr<Trainer>> Trainer::Make(TrainerContext context) {
  ViewContext& view = context.view;
  GG_RETURN_IF_ERROR(CheckShares(view));
  const bool all_mix_momentum = view.group != nullptr && context.workload->MembersMixMomentum();
  view.spec = TunedForView(std::move(view.spec), view.tuning, view.size, all_mix_momentum);
  std::string note;
  if (view.standing.has_value()) {
    GG_RETURN_IF_ERROR(view.standing->CheckFor(view.size));
    view.batches = view.standing->batches;
    ExchangeSpec& exchange = view.spec.exchange;
    ExchangeInView in_view = ExchangeOf(exchange, view.spec.train.seed, view.size,
                                        view.group == nullptr ? nullptr : &view.group->view());
    exchange = std::move(in_view.spec);
    note = std::move(in_view.note);
    // The exchange counts from the beginning of the view.
    exchange.local_from_epoch =
        std::max(0.0, exchange.local_from_epoch - static_cast<double>(view.standing->epoch));
  } else if (view.batches.empty()) {
    view.batches.assign(static_cast<size_t>(view.size), context.workload->batch_size());
  }
  view.samples = SamplesOfStep(context.workload->share_rule(), view.batches, view.tuning.shares);
  GG_RETURN_IF_ERROR(context.workload->TakeShare(view.samples[static_cast<size_t>(view.rank)]));
  GG_ASSIGN_OR_RETURN(view.exchange, ResolveExchange(view.spec, view.tuning, view.size,
                                                     context.workload->arena().size()));
  view.spec.exchange.fragments = view.exchange.fragments;
  GG_ASSIGN_OR_RETURN(TrainingPlan plan, context.workload->Plan(view.samples));
  plan.note = std::move(note);
  std::unique_ptr<Trainer> trainer(new Trainer(std::move(context), std::move(plan)));
  GG_RETURN_IF_ERROR(trainer->Build());
  return trainer;
}

Trainer::Trainer(TrainerContext context, TrainingPlan plan)
    : c_(std::move(context)),
      plan_(std::move(plan)),
      batch_(view_.samples[static_cast<size_t>(view_.rank)]),
      turn_(resumed() ? 1 + view_.standing->SamplesRead(c_.workload->samples()) : 0),
      exchange_seed_(resumed() ? Rng(view_.spec.train.seed, "view", turn_).NextU64()
                               : view_.spec.train.seed),
      phases_(*view_.clock, c_.carried.phases),
      meter_(*view_.clock, *view_.reporter, plan_.total_steps, draws_own_batches_ ? 1 : batch_,
             exchange_seed_, c_.paused, c_.core_wait),
      state_(c_.carried) {
  state_.exchange.met.reset();  // its ranks are those of the last view
  state_.standing.batches = {view_.batches[static_cast<size_t>(view_.rank)]};
  if (!resumed()) state_.standing.has_model = {true};
  // A replica that was trained apart keeps its origin until it has been merged.
  if (resumed() && !view_.standing->PartedAt().has_value()) state_.standing.from = {0};
  if (view_.group != nullptr && !view_.exchange.asynchronous)
    common_stop_.emplace(*view_.group, [this] { LeaveView(); });
}

absl::Status Trainer::Build() {
  Workload& workload = *c_.workload;
  update_stream_ = &workload.stream();
  if (!workload.device().uses_host_memory()) {
    GG_ASSIGN_OR_RETURN(own_stream_, workload.device().MakeStream());
    update_stream_ = own_stream_.get();
  }
  GG_ASSIGN_OR_RETURN(stepper_,
                      workload.MakeStepper({.view = &view_,
                                            .plan = plan_,
                                            .turn = turn_,
                                            .state = &state_,
                                            .phases = &phases_,
                                            .numbers = &numbers_,
                                            .update_stream = update_stream_,
                                            .may_continue = [this] { return MayEvaluate(); },
                                            .may_finish =
                                                [this] {
                                                  GG_RETURN_IF_ERROR(Requested().status());
                                                  return c_.may_finish();
                                                },
                                            .save_last = [this] { return SaveLast(); },
                                            .is_leaving = [this] { return IsLeaving(); }}));
  if (resumed() && view_.size > 1) {
    entry_ = std::make_unique<ViewEntry>(AmongAll(), *view_.standing, workload.extra_state());
  }
  ExchangeContext exchange = AmongAll();
  exchange.network_stream = &workload.stream();
  if (!view_.exchange.algorithm->sends_signs || view_.size == 1) {
    workload.sign_replica = nullptr;
  } else if (workload.sign_replica == nullptr) {
    GG_ASSIGN_OR_RETURN(workload.sign_replica, workload.MakeSignReplica());
  }
  exchange.sign_replica = workload.sign_replica;
  exchange.steps_per_epoch = plan_.steps_per_epoch;
  exchange.steps_before = resumed() ? view_.standing->updates : 0;
  // A share weighs the gradient instead, which is the workload's business.
  if (view_.spec.exchange.proportional_batches)
    exchange.weight = static_cast<double>(batch_ * view_.size) / SumOf(view_.samples);
  exchange.on_incident = [this](PartnerIncident incident) {
    if (IsLeaving()) return;
    incident.step = numbers_.PositionOf(incident.step);
    view_.reporter->OnIncident(incident);
  };
  GG_ASSIGN_OR_RETURN(exchange_, stepper_->MakeStrategy(std::move(exchange)));
  return absl::OkStatus();
}

ExchangeContext Trainer::AmongAll() const {
  ExchangeContext context;
  context.spec = view_.spec.exchange;
  context.seed = exchange_seed_;
  context.device = &c_.workload->device();
  context.stream = update_stream_;
  context.arena = &c_.workload->arena();
  context.group = view_.group;
  context.size = view_.size;
  context.rank = view_.rank;
  context.clock = view_.clock;
  context.metrics = view_.metrics;
  context.transport = view_.transport;
  return context;
}

absl::StatusOr<TrainingOutcome> Trainer::Run() {
  const Exit ended = Train();
  stepper_->UpdateState();
  // Whatever a stop request broke, it is the reason.
  if (absl::Status stop = Requested().status(); !stop.ok()) {
    // The others may continue, and need what only this worker has.
    if (!ended.ok() || ended->has_value()) exchange_->GatherOnLeaving(/*continues=*/false);
    return stop;
  }
  if (!ended.ok()) {
    if (!diverged_ && !IsMembershipChange(ended.status())) return ended.status();
    return Leave(diverged_ ? Kind::kDiverged : Kind::kViewChanged, ended.status());
  }
  if (ended->has_value()) return Leave(**ended, ViewChanged());
  return TrainingOutcome{.result = std::move(result_)};
}

void Trainer::Stop(absl::Status why) {
  {
    MutexLock lock(&mu_);
    if (!stop_.ok()) return;
    stop_ = why;
  }
  if (entry_ != nullptr) entry_->Abort(why);
  exchange_->Abort(std::move(why));
}

void Trainer::LeaveView() {
  bool waits_for_all = view_.exchange.waits_for_all;
  {
    MutexLock lock(&mu_);
    if (std::exchange(leaving_, true)) return;
    waits_for_all |= averaging_;
  }
  if (entry_ != nullptr) entry_->Abort(ViewChanged());
  stepper_->StopWaiting();
  waits_for_all ? exchange_->Abort(ViewChanged()) : exchange_->stragglers().StopWaiting();
}

void Trainer::LeaveViewWith(std::vector<Rank> staying, bool changes_shares) {
  const bool all_stay = std::ssize(staying) == view_.size;
  if (!common_stop_.has_value() || staying.size() < 2 ||
      (!all_stay && view_.exchange.waits_for_all))
    return LeaveView();
  if (!all_stay) {  // The last steps must not wait for those that are gone.
    if (entry_ != nullptr) entry_->Abort(ViewChanged());
    stepper_->StopWaiting();
    exchange_->stragglers().StopWaiting();
  }
  common_stop_->Propose(std::move(staying), changes_shares);
}

void Trainer::Suspend() {
  {
    MutexLock lock(&mu_);
    suspended_ = true;
  }
  LeaveView();
}

bool Trainer::IsLeaving() const {
  const Exit asked = Requested();
  return !asked.ok() || asked->has_value() ||
         (common_stop_.has_value() && common_stop_->is_proposed());
}

Trainer::Exit Trainer::Requested() const {
  MutexLock lock(&mu_);
  GG_RETURN_IF_ERROR(stop_);
  if (!leaving_) return std::nullopt;
  return suspended_ ? Kind::kSuspended : Kind::kViewChanged;
}

absl::Status Trainer::MayEvaluate() const {
  MutexLock lock(&mu_);
  GG_RETURN_IF_ERROR(stop_);
  return suspended_ ? ViewChanged() : absl::OkStatus();
}

Trainer::Exit Trainer::Train() {
  phases_.Start();
  GG_RETURN_IF_EXIT(Requested());
  GG_RETURN_IF_ERROR(Enter());
  meter_.Begin(phases_);
  if (c_.probes_link && view_.size > 1) {
    probe_.emplace(*view_.group, *view_.clock, c_.workload->arena().size() * sizeof(float));
  }
  bool measures_link = c_.is_first;
  for (uint64_t epoch = state_.standing.epoch; plan_.BeginOf(epoch) < plan_.total_steps; ++epoch) {
    GG_RETURN_IF_EXIT(Requested());
    GG_ASSIGN_OR_RETURN(const EpochShare share, stepper_->BeginEpoch(epoch, *exchange_));
    if (std::exchange(measures_link, false)) {
      MeasureLink();
      GG_RETURN_IF_ERROR(KeepStartWeights());
    }
    const uint64_t whole = plan_.BeginOf(epoch + 1);
    const uint64_t end = std::min(whole, plan_.total_steps);
    const uint64_t begin = (share.exact ? end : whole) - share.steps;
    Exit trained = std::nullopt;
    if (begin < end && !stepper_->EndsEarly()) {
      if (std::exchange(state_.epoch, epoch) != epoch) state_.epoch_loss = state_.epoch_steps = 0;
      trained = TrainEpoch(begin, end);
    }
    if (view_.witness != nullptr) view_.witness->OnEnded();
    GG_RETURN_IF_EXIT(trained);
    c_.workload->start_weights.reset();  // A script may load other weights between two epochs.
    // Otherwise it was reported before the members changed.
    if (state_.epoch == epoch && state_.epoch_steps > 0) {
      GG_RETURN_IF_ERROR(ReportEpoch(stepper_->EndsEarly() ? Reached() : end));
    }
    stepper_->CloseEpoch(epoch);
    if (stepper_->EndsEarly()) break;
    if (begin < end) {
      GG_RETURN_IF_EXIT(Checkpoint(end));
    }
  }
  GG_RETURN_IF_ERROR(Settle());
  phases_.Stop();
  return Complete();
}

absl::Status Trainer::Enter() {
  Standing& own = state_.standing;
  if (resumed()) {
    const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
    GG_RETURN_IF_ERROR(Annotate(stepper_->EnterView(), "entering the view"));
  }
  if (entry_ != nullptr) {
    const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
    // The others train on while a joining worker gets its model.
    if (!own.has_model.front()) exchange_->stragglers().MarkIdle();
    GG_RETURN_IF_ERROR(Annotate(NoteDivergence(entry_->Run()), "entering the view"));
    if (const double distance = entry_->merged_distance(); distance >= 0) {
      view_.metrics->Set(GaugeId::kGossipPartnerDistance, distance);
      view_.reporter->OnIncident(
          {.step = state_.step,
           .partner = view_.rank,
           .worker_id = "",
           .reason = IncidentKind::kMerged,
           .detail = absl::StrCat(
               "some workers had trained as a separate group: this replica was ", distance,
               " away from the average, weighted by each worker's progress since the split")});
    }
  }
  if (resumed()) {
    own.GoOnWith(*view_.standing);
    // Only a completed step shows that all members have got the same extra state.
    own.broken_off |= view_.standing->broken_off && c_.workload->extra_state().replicated;
  }
  if (view_.witness != nullptr) view_.witness->OnEntered(own.epoch);
  const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
  if (auto start = std::exchange(c_.workload->start_weights, std::nullopt);
      start.has_value() && c_.workload->sign_replica != nullptr) {
    GG_RETURN_IF_ERROR(start->MakeAnchor(*update_stream_, *c_.workload->sign_replica));
  }
  return Annotate(NoteDivergence(exchange_->Enter(SilenceTimeout())), "entering the view");
}

// A member is silent for as long as its script evaluates, or loads what it was handed.
absl::Duration Trainer::SilenceTimeout() const {
  const JobSpec& spec = view_.spec;
  return absl::Seconds(std::max(spec.exchange.collective_seconds,
                                spec.runs_script() ? spec.script.step_timeout_seconds : 0));
}

Trainer::Exit Trainer::TrainEpoch(uint64_t begin, uint64_t end) {
  numbers_.GoOnAt(begin);
  for (uint64_t step = begin; step < end;) {
    if (common_stop_.has_value()) common_stop_->BeginStep(step, stepper_->HeldUntil());
    GG_RETURN_IF_EXIT(Requested());
    GG_RETURN_IF_EXIT(WaitWhileCutOff());
    state_.standing.broken_off = view_.exchange.waits_for_all;  // until it is done
    const absl::StatusOr<StepOutcome> done = stepper_->Step(step);
    if (!done.ok()) return Annotate(NoteDivergence(done.status()), absl::StrCat("step ", step));
    state_.standing.broken_off = false;
    numbers_.Done();
    ++step;
    if (common_stop_.has_value()) common_stop_->EndStep(stepper_->HeldUntil());
    state_.samples += done->samples.value_or(static_cast<uint64_t>(batch_));
    state_.exchange += done->exchange;
    state_.epoch_loss += done->loss;
    ++state_.epoch_steps;
    view_.metrics->Set(GaugeId::kLearningRate, done->learning_rate);
    view_.metrics->Set(GaugeId::kEpoch, EpochsAt(step));
    meter_.Show(done->logged);
    meter_.SetSharing(OwnSharing());
    ProbeLink(done->ring_bytes);
    if (numbers_.done() > kProbeSteps) c_.workload->start_weights.reset();
    meter_.AfterStep(step, EpochsAt(step), done->loss, done->learning_rate, state_.exchange,
                     done->exchange.partner_distance, phases_);
    if (c_.after_step) c_.after_step(state_);
    if (stepper_->EndsEarly()) return Requested();
    if (step < end) {
      GG_RETURN_IF_EXIT(Checkpoint(step));
    }
  }
  // Before the evaluation, which all should begin at the same time.
  GG_RETURN_IF_ERROR(stepper_->EndEpoch(end));
  // The epoch is not over if some of it belonged to a worker that is gone.
  return Requested();
}

Sharing Trainer::OwnSharing() const {
  if (!stepper_->TakesOtherShares()) return {.samples = batch_};  // No batch, so no other share.
  return {.samples = batch_,
          .batch = view_.batches[static_cast<size_t>(view_.rank)],
          .rule = c_.workload->share_rule(),
          .held_until = stepper_->HeldUntil(),
          .draws_own_batches = draws_own_batches_};
}

void Trainer::MeasureLink() {
  if (!probe_.has_value() || !IsTunable(view_.spec)) return;
  const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
  probe_->Measure(kFirstProbeTimeout,
                  [this] { return Requested().value_or(Kind::kFinished).has_value(); });
}

// Prepares for a change to sign-mean, if the idle link makes one likely.
absl::Status Trainer::KeepStartWeights() {
  Workload& workload = *c_.workload;
  const double rate = probe_.has_value() ? probe_->estimate().bytes_per_second : 0;
  const bool is_slow = rate > 0 && rate < kSlowLinkBytesPerSecond;
  const bool may_change = workload.sign_replica == nullptr && FixesOnlyPayload(view_.spec.exchange);
  if (!is_slow || !may_change ||
      !HostHasRoomForSigns(workload.arena(), view_.size, kStartSpareBytes))
    return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(workload.start_weights,
                      StartWeights::Copy(workload.device(), workload.stream(), workload.arena()));
  return absl::OkStatus();
}

void Trainer::ProbeLink(double ring_bytes) {
  if (!probe_.has_value()) return;
  const TrainProgress& last = meter_.last();
  const bool waits = last.step_wait_seconds > kProbeWaitShare * last.step_seconds;
  // A tuned job hardly waits, and must still notice a link that changes.
  const bool follows =
      (!resumed() && numbers_.done() <= kProbeSteps) || view_.tuning != ExchangeTuning();
  // Any other job needs only enough for its one piece of advice, and may be sparing bytes.
  const bool advises = view_.spec.exchange.outer_optimizer == "none" &&
                       phases_.wall() % kAdviceInterval < kAdviceProbeTime;
  probe_->Poll(IsTunable(view_.spec) ? waits || follows : waits && advises);
  meter_.SetLink(probe_->estimate(), ring_bytes);
  meter_.SetHasRareRows(c_.workload->HasRareRows());
  if (IsTunable(view_.spec) && (numbers_.done() - 1) % kMemorySteps == 0) {
    Workload& workload = *c_.workload;
    const Workload::SignsCost cost = workload.CostOfSigns(view_.size);
    meter_.SetSignsSeconds(cost.fits || workload.sign_replica != nullptr ? cost.seconds : 0);
  }
}

Trainer::Exit Trainer::WaitWhileCutOff() {
  if (!c_.cut_off || !c_.cut_off()) return std::nullopt;
  const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
  exchange_->stragglers().MarkIdle();
  while (c_.cut_off()) {
    GG_RETURN_IF_EXIT(Requested());
  }
  return Requested();
}

absl::Status Trainer::ReportEpoch(uint64_t step) {
  EpochSummary summary{.epoch = static_cast<uint32_t>(std::ceil(EpochsAt(step))),
                       .train_loss = state_.epoch_loss / static_cast<double>(state_.epoch_steps),
                       .regression = plan_.regression,
                       .step = step};
  const int64_t every = view_.spec.train.evaluate_every_epochs;
  if (every > 0 && summary.epoch % every == 0) {
    GG_RETURN_IF_ERROR(Settle());
    phases_.Stop();
    const absl::Time begin = view_.clock->Now();
    const absl::Duration waited = phases_.between_steps();
    // Before a step the algorithm has no model of its own.
    GG_RETURN_IF_ERROR(
        stepper_->Evaluate(numbers_.done() > 0 ? exchange_->Model() : ConstFlat(), summary));
    const absl::Duration took = view_.clock->Now() - begin;
    state_.evaluation = std::max(state_.evaluation, took);
    phases_.AddEvaluation(took - (phases_.between_steps() - waited));
    phases_.Start();
  }
  stepper_->UpdateState();
  summary.train_seconds = absl::ToDoubleSeconds(phases_.wall());
  summary.wait_seconds = absl::ToDoubleSeconds(phases_.total(Phase::kCommWait));
  summary.ring_wait_seconds = absl::ToDoubleSeconds(phases_.ring_wait());
  summary.sent_bytes = state_.exchange.bytes_sent;
  summary.ring_bytes = state_.ring.bytes_sent;
  summary.partner_distance = state_.exchange.partner_distance;
  view_.reporter->OnEpoch(summary);
  state_.epochs.push_back(summary);
  if (state_.epochs.size() > kMaxEpochsKept) state_.epochs.erase(state_.epochs.begin());
  state_.epoch_loss = state_.epoch_steps = 0;
  return absl::OkStatus();
}

Trainer::Exit Trainer::Checkpoint(uint64_t step) {
  if (!CheckpointDue(view_.spec.checkpoint, plan_, step)) {
    GG_RETURN_IF_ERROR(SaveByClock(step, NextCheckpointOrEnd(view_.spec.checkpoint, plan_, step)));
    return std::nullopt;
  }
  if (step < plan_.total_steps && !view_.exchange.asynchronous) {
    if (!c_.barrier || view_.size == 1 || view_.exchange.waits_for_all) return Kind::kCheckpointDue;
    exchange_->stragglers().MarkIdle();
    GG_RETURN_IF_ERROR(Settle());
    phases_.Stop();
    const absl::StatusOr<bool> all_here = c_.barrier();
    phases_.Start();
    GG_RETURN_IF_ERROR(all_here.status());
    if (*all_here) return Kind::kCheckpointDue;
    // The next ones may fail too.
    GG_RETURN_IF_ERROR(SaveByClock(step, plan_.total_steps));
    return std::nullopt;
  }
  if (!c_.save || (step == plan_.total_steps && plan_.saves_last)) return std::nullopt;
  GG_RETURN_IF_ERROR(Consolidate());
  GG_RETURN_IF_ERROR(SaveInPassing());
  phases_.Start();
  return std::nullopt;
}

absl::Status Trainer::SaveInPassing() {
  GG_RETURN_IF_ERROR(UpdateState(/*whole=*/true));
  ++state_.standing.checkpoints;
  c_.save(state_);
  return absl::OkStatus();
}

absl::Status Trainer::SaveByClock(uint64_t step, uint64_t next) {
  const Algorithm& algorithm = *view_.exchange.algorithm;
  if (!c_.is_time_to_save || algorithm.splits_layers || algorithm.shards_optimizer)
    return absl::OkStatus();
  const absl::Time now = view_.clock->Now();
  if (!first_step_.has_value()) first_step_.emplace(step, now);
  if (step <= first_step_->first) return absl::OkStatus();
  const absl::Duration each = (now - first_step_->second) / (step - first_step_->first);
  if (!c_.is_time_to_save(each * (next - step))) return absl::OkStatus();
  GG_RETURN_IF_ERROR(UpdateState(/*whole=*/true));
  const absl::Status checked = NoteDivergence(stepper_->CheckWeights());
  if (checked.ok()) {
    ++state_.standing.checkpoints;
    c_.save_alone(state_);
  }
  phases_.Start();
  return checked;
}

absl::Status Trainer::SaveLast() {
  const bool due = c_.save && !stepper_->EndsEarly() &&
                   CheckpointDue(view_.spec.checkpoint, plan_, plan_.total_steps);
  return due ? SaveInPassing() : absl::OkStatus();
}

Trainer::Exit Trainer::Complete() {
  if (common_stop_.has_value()) common_stop_->EndTraining();
  meter_.Completing(phases_);
  GG_RETURN_IF_ERROR(stepper_->EndTraining());
  const bool averages = view_.size > 1 && view_.spec.exchange.final_average;
  if (view_.size > 1) result_.squared_distance = -1;
  if (averages) {
    {
      MutexLock lock(&mu_);
      averaging_ = true;
    }
    GG_RETURN_IF_EXIT(Requested());
    const absl::Duration timeout = std::max(kFinalTimeout, SilenceTimeout());
    const absl::StatusOr<double> distance =
        exchange_->AverageReplicas(view_.clock->Now() + timeout);
    lacks_only_average_ = !distance.ok() && !absl::IsInternal(distance.status()) &&
                          !view_.exchange.algorithm->splits_layers;
    if (!distance.ok())
      return Annotate(NoteDivergence(distance.status()), "final average of the replicas");
    result_.squared_distance = *distance * *distance;
  }
  GG_RETURN_IF_ERROR(stepper_->Finish(averages, result_));
  stepper_->UpdateState();
  result_.steps = stepper_->EndsEarly() ? Reached() : plan_.total_steps;
  result_.epochs = EpochsAt(result_.steps);
  result_.samples = state_.samples;
  result_.regression = plan_.regression;
  FillSums(phases_, state_.exchange, state_.ring, result_);
  Workload& workload = *c_.workload;
  GG_RETURN_IF_ERROR(
      FillModel(workload.device(), workload.stream(), workload.arena(), *view_.metrics, result_));
  GG_RETURN_IF_ERROR(stepper_->Release(result_));
  return std::nullopt;
}

absl::StatusOr<TrainingOutcome> Trainer::Leave(Kind kind, absl::Status cause) {
  // A request to leave goes before a checkpoint, for which all members would be needed.
  const auto overruled = [&](Kind own) {
    const std::optional<Kind> asked = Requested().value_or(std::nullopt);
    return own == Kind::kDiverged ? own : asked.value_or(own);
  };
  const bool meets = overruled(kind) == Kind::kCheckpointDue;
  exchange_->stragglers().MarkIdle();
  // Where all are needed and some are gone, the last exchange cannot be completed.
  absl::Status settled = meets || !view_.exchange.waits_for_all ? Consolidate() : absl::OkStatus();
  // A resumed run then finds equal weights, and begins with the same state as this one.
  if (meets && settled.ok()) {
    const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
    settled = exchange_->Unite().status();
    if (!settled.ok()) cause = settled;
  }
  if (IsDiverged(settled) && view_.size > 1) {
    kind = Kind::kDiverged;
    cause = settled;
  } else if (!settled.ok() && !IsMembershipChange(settled)) {
    return settled;
  } else if (!settled.ok() && meets) {
    kind = Kind::kViewChanged;
  }
  WholeParts whole;
  if (!meets || !settled.ok()) {
    whole = exchange_->GatherOnLeaving(/*continues=*/kind != Kind::kDiverged);
    // The parts of the optimizer's state that others held are gone with them.
    if (view_.exchange.algorithm->shards_optimizer) whole.optimizer_state = false;
  }
  // Without the weights, this worker gets the optimizer's state of another with that one's model.
  GG_RETURN_IF_ERROR(UpdateState(whole.optimizer_state || !whole.weights));
  if (kind == Kind::kDiverged || !whole.weights) state_.standing.has_model = {false};
  state_.standing.Learn(state_.samples - c_.carried.samples, OthersMet());
  return TrainingOutcome{
      .kind = overruled(kind), .state = std::move(state_), .cause = std::move(cause)};
}

absl::Status Trainer::NoteDivergence(absl::Status status) {
  diverged_ = IsDiverged(status) && view_.size > 1;
  return status;
}

absl::Status Trainer::Settle() {
  absl::StatusOr<ExchangeStats> stats = [&] {
    const auto scope = PhaseTimer::Scope::Exchange(phases_);
    return exchange_->Settle();
  }();
  if (!stats.ok()) return Annotate(NoteDivergence(stats.status()), "settling the exchange");
  phases_.DivideExchange(stats->waited, stats->mixed);
  state_.exchange += *stats;
  return absl::OkStatus();
}

absl::Status Trainer::Consolidate() {
  GG_RETURN_IF_ERROR(Settle());
  if (!view_.exchange.algorithm->shards_optimizer) return exchange_->GatherState();
  const absl::Duration timeout = absl::Seconds(view_.spec.exchange.collective_seconds);
  return exchange_->AverageReplicas(view_.clock->Now() + timeout).status();
}

absl::Status Trainer::UpdateState(bool whole) {
  GG_RETURN_IF_ERROR(update_stream_->Synchronize());
  GG_RETURN_IF_ERROR(c_.workload->stream().Synchronize());
  phases_.Stop();
  // A joining worker that has not got the model knows of no updates.
  if (state_.standing.has_model.front()) {
    state_.standing.updates =
        whole ? (resumed() ? view_.standing->updates : 0) + numbers_.done() : 0;
  }
  if (c_.saved_by_other)
    state_.standing.checkpoints = std::max(state_.standing.checkpoints, c_.saved_by_other());
  state_.step = Reached();
  state_.phases = phases_.totals();
  stepper_->UpdateState();
  return absl::OkStatus();
}

double Trainer::OthersMet() const {
  const ExchangeStats &now = state_.exchange, &before = c_.carried.exchange;
  const auto done = static_cast<double>(now.exchanges_done - before.exchanges_done);
  const auto skipped = static_cast<double>(now.exchanges_skipped - before.exchanges_skipped);
  // A worker that misses partners has met few of the members, however many the view has.
  const double met = view_.exchange.waits_for_all ? 1 : done > 0 ? done / (done + skipped) : 0;
  return met * (SumOf(view_.samples) / static_cast<double>(batch_) - 1);
}

#undef GG_RETURN_IF_EXIT

}  // namespace gg
