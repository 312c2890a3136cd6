// SPDX-License-Identifier: Apache-2.0
#include "worker/train/trainer.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/engine/open_epochs.h"
#include "worker/train/checkpoint_due.h"
#include "worker/train/job_trainer.h"

namespace gg {
namespace {

// The closing average waits for the slowest worker, which may still be scoring its replica. With
// methods in which nobody waits the slowest may have most of its steps before it: they take this for
// how long a worker may be silent.
constexpr absl::Duration kClosingDeadline = absl::Seconds(120);

// The curve of a run that is gone on with has the newest epochs alone where there are more.
constexpr size_t kMostEpochsKept = 1000;

absl::Status LeftView() {
  return absl::AbortedError("the job continues in a new view with different members");
}

}  // namespace

bool IsOfMembers(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
}

absl::StatusOr<TrainingResult> JobTrainer::Run() {
  ProgressMeter meter(*c_.clock, *c_.reporter, plan_.total_steps, batch_, ExchangeSeed());
  absl::Status status = Train(meter);
  if (status.ok()) status = Complete(meter);
  ReportBadRecords(numbers_.done() > 0 ? numbers_.PositionOf(numbers_.done()) : state_.step);
  // Whatever a stop request broke, it is the reason.
  if (absl::Status stopped = StopRequest(); !stopped.ok()) return stopped;
  if (status.ok()) return result_;
  if (IsOfMembers(status) || sick_) GG_RETURN_IF_ERROR(Leave());
  if (sick_) state_.standing.has_model = {false};
  return status;
}

void JobTrainer::Stop(absl::Status why) {
  {
    MutexLock lock(&mu_);
    if (!stop_.ok()) return;
    stop_ = why;
  }
  if (entry_ != nullptr) entry_->Abort(why);
  exchange_->Abort(why);
}

void JobTrainer::LeaveView() {
  bool waits_for_all;
  {
    MutexLock lock(&mu_);
    if (std::exchange(leaving_, true)) return;
    waits_for_all = needs_.everybody || closing_;
  }
  if (entry_ != nullptr) entry_->Abort(LeftView());
  feed_->GoAlone();
  waits_for_all ? exchange_->Abort(LeftView()) : exchange_->GoAlone();
}

void JobTrainer::Suspend() {
  {
    MutexLock lock(&mu_);
    suspended_ = true;
  }
  LeaveView();
}

bool JobTrainer::left_view() const {
  MutexLock lock(&mu_);
  return left_;
}

bool JobTrainer::at_checkpoint() const {
  MutexLock lock(&mu_);
  return left_ && meeting_ && !leaving_;
}

TrainingState JobTrainer::TakeState() {
  CompleteState();
  state_.standing.Learn(state_.samples - c_.carried.samples, OthersMet());
  return std::move(state_);
}

void JobTrainer::CompleteState() {
  if (numbers_.done() > 0) state_.step = numbers_.PositionOf(numbers_.done());
  state_.phases = phases_.totals();
  state_.ring = Trades();
  state_.loss_scale = updater_->loss_scale();
  state_.late_by_habit = exchange_->late_by_habit();
}

absl::Status JobTrainer::StopRequest() const {
  MutexLock lock(&mu_);
  return stop_;
}

absl::Status JobTrainer::MayGoOn() const {
  MutexLock lock(&mu_);
  GG_RETURN_IF_ERROR(stop_);
  return leaving_ ? LeftView() : absl::OkStatus();
}

absl::Status JobTrainer::MayGoOnScoring() const {
  MutexLock lock(&mu_);
  GG_RETURN_IF_ERROR(stop_);
  return suspended_ ? LeftView() : absl::OkStatus();
}

absl::Status JobTrainer::Enter() {
  Standing& own = state_.standing;
  if (entry_ != nullptr) {
    const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
    // The others train on while a newcomer gets its model.
    if (!own.has_model.front()) exchange_->StandAside();
    GG_RETURN_IF_ERROR(Annotate(Judge(entry_->Run()), "entering the view"));
    if (entry_->merged_distance() >= 0) TellMerged(entry_->merged_distance());
  }
  if (resumed()) own.GoOnWith(*c_.standing);
  if (c_.witness != nullptr) c_.witness->OnEntered(own.epoch);
  return absl::OkStatus();
}

absl::Status JobTrainer::Judge(absl::Status status) {
  sick_ = absl::IsInternal(status) && c_.size > 1;
  return status;
}

void JobTrainer::TellMerged(double distance) {
  c_.metrics->Set(GaugeId::kGossipPartnerDistance, distance);
  c_.reporter->OnIncident(
      {.step = 0,
       .partner = c_.rank,
       .worker_id = "",
       .reason = "merged",
       .detail = absl::StrCat(
           "some workers had trained as a separate group: this replica was ", distance,
           " away from the average, weighted by each worker's progress since the split")});
}

void JobTrainer::ReportBadRecords(uint64_t step) {
  for (const std::string& record : load_.bad_records->TakeNew()) {
    c_.metrics->Add(CounterId::kBadRecords, 1);
    c_.reporter->OnBadRecord(step, record);
  }
}

absl::Status JobTrainer::Train(ProgressMeter& meter) {
  StepLoop loop({.network = c_.network,
                 .scaler = updater_->scaler(),
                 .clip = updater_->clip(),
                 .exchange = exchange_.get(),
                 .phases = &phases_,
                 .clock = c_.clock,
                 .metrics = c_.metrics,
                 .reporter = c_.reporter,
                 .total_steps = plan_.total_steps,
                 .steps_per_epoch = plan_.steps_per_epoch,
                 .ring_deadline = absl::Seconds(c_.spec.exchange.deadline_seconds)});
  phases_.Start();
  GG_RETURN_IF_ERROR(MayGoOn());
  GG_RETURN_IF_ERROR(Enter());
  OpenEpochs open;
  for (uint64_t epoch = state_.standing.epoch; epoch * plan_.steps_per_epoch < plan_.total_steps;
       ++epoch) {
    GG_RETURN_IF_ERROR(MayGoOn());
    GG_ASSIGN_OR_RETURN(const uint64_t steps, feed_->Begin(epoch));
    const uint64_t whole = (epoch + 1) * plan_.steps_per_epoch;
    const uint64_t end = std::min(whole, plan_.total_steps);
    absl::Status trained;
    if (whole - steps < end) {
      if (std::exchange(state_.epoch, epoch) != epoch) state_.epoch_loss = state_.epoch_steps = 0;
      trained = TrainEpoch(epoch, whole - steps, end, loop, meter);
    }
    if (c_.witness != nullptr) c_.witness->OnEnded();
    GG_RETURN_IF_ERROR(trained);
    // Else it had been read to its end, and told of, before the members changed.
    if (state_.epoch == epoch && state_.epoch_steps > 0) GG_RETURN_IF_ERROR(EndEpoch(end));
    const bool known_whole = !rings_ || (feed_->whole() && !loop.ring_over() && !loop.ring_late());
    const uint64_t left_open = open.Ended(known_whole, c_.clock->Now());
    state_.standing.epoch = epoch + 1 - left_open;
    if (whole - steps < end) GG_RETURN_IF_ERROR(Checkpoint(end));
  }
  GG_RETURN_IF_ERROR(Settle());
  phases_.Stop();
  return absl::OkStatus();
}

absl::Status JobTrainer::TrainEpoch(uint64_t epoch, uint64_t begin, uint64_t end, StepLoop& loop,
                                    ProgressMeter& meter) {
  if (numbers_.GoOnAt(begin) || resumed()) meter.GoOnFrom(begin, phases_);
  Standing& standing = state_.standing;
  SampleSet& read = standing.read.try_emplace(epoch, c_.train->size()).first->second;
  loop.ReadFrom(feed_->source(), feed_->ring());
  loop.BeginEpoch(begin);
  if (exchange_->late_by_habit()) feed_->ring().LeaveOut(0);
  const bool whole = end - begin == plan_.steps_per_epoch;
  const bool others_wait = end == plan_.total_steps || (rings_ && whole && !loop.ring_over());
  for (uint64_t step = begin; step < end; ++step) {
    GG_RETURN_IF_ERROR(MayGoOn());
    if (c_.cut_off && c_.cut_off()) GG_RETURN_IF_ERROR(WaitForOthers());
    standing.broken_off = needs_.everybody;  // until it is done
    const absl::StatusOr<StepResult> done = loop.Step(step);
    if (!done.ok()) return Annotate(Judge(done.status()), absl::StrCat("step ", step));
    standing.broken_off = false;
    numbers_.Done();
    feed_->CountMemory();
    ReportBadRecords(step);
    for (const SampleId id : done->samples) read.Insert(id);
    if (c_.witness != nullptr) c_.witness->OnRead(done->slots, done->samples);
    state_.samples += static_cast<uint64_t>(batch_);
    state_.exchange += done->exchange;
    GG_RETURN_IF_ERROR(updater_->AfterStep(step));
    state_.epoch_loss += done->loss;
    ++state_.epoch_steps;
    const double epochs = EpochsAt(step + 1);
    const double rate = updater_->RateAt(step);
    c_.metrics->Set(GaugeId::kLearningRate, rate);
    c_.metrics->Set(GaugeId::kEpoch, epochs);
    meter.AfterStep(step + 1, epochs, done->loss, rate, state_.exchange,
                    done->exchange.partner_distance, phases_);
    const uint64_t left = StepsToMeeting(c_.spec.checkpoint, plan_, step + 1, end);
    const bool awaited = others_wait || CheckpointDue(c_.spec.checkpoint, plan_, step + 1 + left);
    if (const uint64_t out = exchange_->LeaveOutSteps(left, awaited); out > 0) {
      GG_RETURN_IF_ERROR(loop.LeaveOut(step + 1, out));
      step += out;
      numbers_.GoOnAt(step + 1);
      meter.GoOnFrom(step + 1, phases_);
    }
    if (step + 1 < end) GG_RETURN_IF_ERROR(Checkpoint(step + 1));
  }
  // Before the evaluation, which all should begin at the same time.
  GG_RETURN_IF_ERROR(loop.EndEpoch(end, state_.evaluation));
  // The epoch is not over where some of it was another's, who is gone.
  return MayGoOn();
}

absl::Status JobTrainer::WaitForOthers() {
  const PhaseTimer::Scope scope(phases_, Phase::kCommWait);
  exchange_->StandAside();
  while (c_.cut_off()) GG_RETURN_IF_ERROR(MayGoOn());
  return MayGoOn();
}

absl::Status JobTrainer::Settle() {
  absl::StatusOr<ExchangeStats> stats = [&] {
    const auto scope = PhaseTimer::Scope::Exchange(phases_);
    return exchange_->Settle();
  }();
  if (!stats.ok()) return Annotate(stats.status(), "settling the exchange");
  phases_.DivideExchange(stats->waited, stats->mixed);
  state_.exchange += *stats;
  return absl::OkStatus();
}

absl::Status JobTrainer::EndEpoch(uint64_t finished) {
  EpochSummary summary{.epoch = static_cast<uint32_t>(std::ceil(EpochsAt(finished))),
                       .train_loss = state_.epoch_loss / static_cast<double>(state_.epoch_steps),
                       .step = finished};
  const int64_t every = c_.spec.train.evaluate_every_epochs;
  if (every > 0 && summary.epoch % every == 0) {
    GG_RETURN_IF_ERROR(Settle());
    phases_.Stop();
    const absl::Time begin = c_.clock->Now();
    // Before a step the method has no model of its own.
    const ConstFlat model = numbers_.done() > 0 ? exchange_->Model() : ConstFlat();
    GG_ASSIGN_OR_RETURN(const Score score, scorer_.ScoreSlice(model));
    state_.evaluation = std::max(state_.evaluation, c_.clock->Now() - begin);
    phases_.Start();
    summary.evaluated = true;
    summary.test_correct = static_cast<uint64_t>(score.correct);
    summary.test_samples = static_cast<uint64_t>(score.samples);
    summary.test_loss_sum = score.loss_sum;
    if (!regression()) c_.metrics->Set(GaugeId::kTestAccuracy, score.accuracy());
  }
  summary.regression = regression();
  summary.train_seconds = absl::ToDoubleSeconds(phases_.wall());
  summary.wait_seconds = absl::ToDoubleSeconds(phases_.total(Phase::kCommWait));
  summary.ring_wait_seconds = absl::ToDoubleSeconds(phases_.ring_wait());
  summary.sent_bytes = state_.exchange.bytes_sent;
  summary.ring_bytes = Trades().bytes_sent;
  summary.partner_distance = state_.exchange.partner_distance;
  c_.reporter->OnEpoch(summary);
  state_.epochs.push_back(summary);
  if (state_.epochs.size() > kMostEpochsKept) state_.epochs.erase(state_.epochs.begin());
  state_.epoch_loss = 0;
  state_.epoch_steps = 0;
  return absl::OkStatus();
}

absl::Status JobTrainer::RestoreFrozen() {
  if (c_.frozen == nullptr) return absl::OkStatus();
  GG_RETURN_IF_ERROR(update_stream_->Synchronize());
  return c_.frozen->Restore(*c_.device, *c_.network);
}

absl::Status JobTrainer::Complete(ProgressMeter& meter) {
  meter.Completing();
  GG_ASSIGN_OR_RETURN(const Score own, scorer_.ScoreAll());
  GG_RETURN_IF_ERROR(
      TolerateRing(Annotate(feed_->Drain(kClosingDeadline), "draining the sample ring"),
                   plan_.total_steps, *c_.reporter));
  TrainingResult& r = result_;
  Score final_score = own;  // a single replica is its own average, and its slice is the whole set
  if (c_.size > 1 && c_.spec.exchange.final_average) {
    {
      MutexLock lock(&mu_);
      closing_ = true;
    }
    GG_RETURN_IF_ERROR(MayGoOn());
    // Not what draining has left of it: a slow neighbour in the ring is alive all the same.
    const absl::StatusOr<double> averaged =
        exchange_->AverageReplicas(c_.clock->Now() + kClosingDeadline);
    if (!averaged.ok()) return Annotate(Judge(averaged.status()), "final average of the replicas");
    r.squared_distance = *averaged * *averaged;
    GG_RETURN_IF_ERROR(RestoreFrozen());
    GG_ASSIGN_OR_RETURN(final_score, scorer_.ScoreSlice());
  } else if (c_.size > 1) {
    GG_RETURN_IF_ERROR(RestoreFrozen());
    r.squared_distance = -1;  // there is no averaged model to measure or to score
    final_score = Score();
  }
  if (!regression()) {
    c_.metrics->Set(GaugeId::kTestAccuracy,
                    final_score.samples > 0 ? final_score.accuracy() : own.accuracy());
  }
  r.regression = regression();
  r.classes = static_cast<uint64_t>(c_.train->classes);
  if (c_.rank == 0) r.class_names = c_.train->class_names;
  r.average_top5_correct = static_cast<uint64_t>(final_score.top5);
  r.average_correct = static_cast<uint64_t>(final_score.correct);
  r.average_samples = static_cast<uint64_t>(final_score.samples);
  r.average_loss_sum = final_score.loss_sum;
  r.replica_accuracy = own.accuracy();
  r.steps = plan_.total_steps;
  r.epochs = EpochsAt(r.steps);
  r.samples = state_.samples;
  FillSums(phases_, state_.exchange, Trades(), r);
  return FillModel(*c_.device, *stream_, arena(), *c_.metrics, r);
}

absl::Status JobTrainer::Checkpoint(uint64_t finished) {
  if (!CheckpointDue(c_.spec.checkpoint, plan_, finished)) return absl::OkStatus();
  if (finished < plan_.total_steps && !needs_.asynchronous) {
    if (c_.all_have_come && c_.size > 1 && !needs_.everybody) {
      exchange_->StandAside();
      GG_RETURN_IF_ERROR(Settle());
      phases_.Stop();
      const absl::StatusOr<bool> all = c_.all_have_come();
      phases_.Start();
      if (!all.value_or(false)) return all.status();
    }
    MutexLock lock(&mu_);
    meeting_ = true;
    return absl::AbortedError("the members of the job rendezvous for a checkpoint");
  }
  if (!c_.save) return absl::OkStatus();
  GG_RETURN_IF_ERROR(MakeWhole());
  GG_RETURN_IF_ERROR(update_stream_->Synchronize());
  GG_RETURN_IF_ERROR(stream_->Synchronize());
  CountUpdates(/*whole=*/true);
  ++state_.standing.checkpoints;
  phases_.Stop();
  CompleteState();
  c_.save(state_);
  phases_.Start();
  return absl::OkStatus();
}

absl::Status JobTrainer::MakeWhole() {
  GG_RETURN_IF_ERROR(Settle());
  if (needs_.state_in_parts) {
    const absl::Duration patience = absl::Seconds(c_.spec.exchange.collective_seconds);
    GG_RETURN_IF_ERROR(exchange_->AverageReplicas(c_.clock->Now() + patience).status());
  }
  return absl::OkStatus();
}

void JobTrainer::CountUpdates(bool whole) {
  // A newcomer that has not got the model knows of none.
  if (!state_.standing.has_model.front()) return;
  const uint64_t before = resumed() ? c_.standing->updates : 0;
  state_.standing.updates = whole ? before + numbers_.done() : 0;
}

absl::Status JobTrainer::Leave() {
  bool meeting;
  {
    MutexLock lock(&mu_);
    meeting = meeting_ && !leaving_;
  }
  exchange_->StandAside();
  absl::Status settled = absl::OkStatus();
  // Their last exchange may wait for nobody any more, and be over.
  if (meeting || !needs_.everybody) settled = MakeWhole();
  if (!settled.ok() && !IsOfMembers(settled)) return settled;
  // What of the optimizer's state was with others is gone with them.
  CountUpdates(!needs_.state_in_parts || (meeting && settled.ok()));
  phases_.Stop();
  GG_RETURN_IF_ERROR(update_stream_->Synchronize());
  GG_RETURN_IF_ERROR(stream_->Synchronize());
  MutexLock lock(&mu_);
  meeting_ = meeting && settled.ok();
  left_ = true;
  return absl::OkStatus();
}

}  // namespace gg
