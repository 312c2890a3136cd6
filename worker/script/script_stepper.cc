// SPDX-License-Identifier: Apache-2.0
#include "worker/script/script_stepper.h"

#include <algorithm>
#include <deque>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"
#include "core/spec/exchange_rules.h"
#include "core/status.h"
#include "model/file.h"
#include "worker/exchange/finite.h"
#include "worker/script/meetings.h"
#include "worker/script/progress_gossip.h"
#include "worker/script/sample_ledger.h"
#include "worker/train/checkpoint_due.h"
#include "worker/train/step_metrics.h"

namespace gg {
namespace {

// Steps between two looks at the weights; partners reject a diverged replica meanwhile.
constexpr uint64_t kFiniteCheckSteps = 16;

std::optional<double> LossIn(const NamedNumbers& numbers) {
  const auto found = numbers.find("loss");
  return found == numbers.end() ? std::nullopt : std::optional(found->second);
}

absl::Status Diverged(absl::string_view what) {
  return absl::InternalError(
      absl::StrCat("the ", what, " are not finite: training has diverged; ",
                   "lower the script's learning rate, or clip its gradients"));
}

class ScriptStepper final : public Stepper {
 public:
  ScriptStepper(const ScriptParts& parts, const StepperContext& context)
      : parts_(parts),
        script_(*parts.session),
        c_(context),
        view_(*c_.view),
        deals_(parts.declared->steps == 0),
        no_wait_(view_.tuning.no_wait()),
        gradients_(ExchangesGradients(view_.spec.exchange)),
        batch_size_(static_cast<size_t>(parts.declared->batch_size)),
        step_metrics_(*view_.metrics, *c_.phases) {
    history_.left_lock_step |= no_wait_;
    if (view_.size == 1) return;
    gossip_.emplace(*view_.group);
    meetings_.emplace(*view_.group, *gossip_, *view_.clock, c_.may_continue);
  }

  void Serve(ExchangeContext& exchange) override {
    exchange.update = [this](BlockIndex, uint64_t) { return Update(); };
  }

  absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch, ExchangeStrategy& exchange) override {
    if (std::exchange(exchange_, &exchange) == nullptr) Enter();
    epoch_ = epoch;
    taken_ = 0;
    const Rank rank = deals_ ? view_.rank : 0;
    shard_ = ledger_->Shard(epoch, rank);
    if (view_.witness != nullptr && deals_) {
      view_.witness->OnDealt(epoch, ledger_->Known(epoch),
                             absl::MakeConstSpan(shard_).first(ledger_->Distinct(epoch, rank)));
    }
    share_ = {ledger_->Steps(epoch), (shard_.size() + batch_size_ - 1) / batch_size_};
    if (no_wait_ && !deals_ && !TakesAllSteps(view_.rank)) {
      const auto own = static_cast<uint64_t>(view_.tuning.shares[static_cast<size_t>(view_.rank)]);
      constexpr auto kFull = static_cast<uint64_t>(ExchangeTuning::kFullShare);
      share_.own_steps = (share_.steps * own + kFull - 1) / kFull;
    }
    return share_;
  }

  absl::StatusOr<StepOutcome> Step(uint64_t step) override {
    const absl::Time begin = view_.clock->Now();
    const uint64_t first = (epoch_ + 1) * c_.plan.steps_per_epoch - share_.steps;
    next_ = std::min(c_.plan.total_steps, first + (taken_ + 1) * share_.steps / share_.own_steps);
    // Scripts and their schedulers count on the last number, so a slow worker does not skip it.
    step_ = IsLastStep() ? next_ - 1 : step;
    const absl::StatusOr<ExchangeStats> stats = RunStep();
    c_.phases->Enter(Phase::kOther);
    if (!stats.ok()) {
      if (script_.parked_in("update") && IsAbandoned(stats.status())) {
        if (meetings_.has_value()) meetings_->Abort(stats.status());
        GG_RETURN_IF_ERROR(script_.Answer({"abandoned"}));
        GG_RETURN_IF_ERROR(AwaitEndOfStep());
      }
      return absl::IsInternal(stats.status()) ? Diverged("weights or gradients") : stats.status();
    }
    c_.phases->DivideExchange(stats->waited, stats->mixed);
    GG_RETURN_IF_ERROR(CheckWeights());
    NoteShared(*stats);
    const size_t samples = NoteRead();
    mark_ = ReadMark(epoch_, deals_ ? taken_ : next_ - first);
    took_last_step_ = IsLastStep();
    history_.reached = next_;
    if (!took_last_step_ && AnnouncedStop().value_or(next_ + 1) <= next_) script_.JoinFinishing();
    const std::optional<double> loss = LossIn(script_.logged().newest());
    step_metrics_.Count(samples, loss, view_.clock->Now() - begin);
    return StepOutcome{loss.value_or(0), script_.learning_rate(), *stats, samples};
  }

  absl::Status EndEpoch(uint64_t /*step*/) override {
    exchange_->stragglers().MarkIdle();
    mark_ = ReadMark(epoch_ + 1, 0);
    return absl::OkStatus();
  }

  absl::Status Evaluate(ConstFlat /*model*/, EpochSummary& summary) override {
    // The last epoch ends with `done`: until the final average, a lost member may leave it steps.
    if (summary.step < c_.plan.total_steps && script_.parked_in("next") && !script_.finishing()) {
      exchange_->stragglers().MarkIdle();
      GG_RETURN_IF_ERROR(AwaitEndOfEpoch(summary.step));
      Reach(summary.step, Place::kEvaluation);
      GG_RETURN_IF_ERROR(script_.Answer({"epoch_end", {{"epoch", epoch_}}}));
      GG_RETURN_IF_ERROR(AwaitBetweenSteps());
      Reach(summary.step, Place::kEvaluated);
      AwaitEvaluations();
    }
    AddLogged(summary);
    return absl::OkStatus();
  }

  void CloseEpoch(uint64_t epoch) override {
    if (!EndsEarly()) mark_ = ReadMark(epoch + 1, 0);
    UpdateState();
  }

  bool EndsEarly() const override { return script_.finishing() && !took_last_step_; }

  absl::Status EndTraining() override {
    if (exchange_ != nullptr) exchange_->stragglers().MarkIdle();
    absl::Status agreed;
    if (!EndsEarly()) {
      Reach(c_.plan.total_steps, Place::kEvaluated);
    } else if (meetings_.has_value() && view_.spec.exchange.final_average) {
      // Scripts that have seen different steps cannot be expected to decide alike.
      if (history_.left_lock_step || AnnouncedStop().has_value()) {
        meetings_->AnnounceStop(history_.reached);
      } else {
        agreed = meetings_->AgreeToStop(kFinalTimeout);
      }
    }
    if (AnnouncedStop().has_value()) {
      // The final average then does not expect equally many steps of all.
      if (!no_wait_ && exchange_ != nullptr) exchange_->stragglers().StopWaiting();
      return absl::OkStatus();
    }
    if (!absl::IsFailedPrecondition(agreed)) return agreed;
    return absl::FailedPreconditionError(absl::StrCat(
        "the script of rank ", view_.rank, " called job.finish() before the last step, but ",
        agreed.message(), ": all must stop at the same step, so decide by a number that is ",
        "computed inside job.averaged() on the same data"));
  }

  absl::Status Finish(bool /*averaged*/, TrainingResult& /*result*/) override {
    if (view_.spec.model.output.empty()) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(*parts_.output, script_.GetState("whole"));
    return absl::OkStatus();
  }

  absl::Status Release(TrainingResult& result) override {
    std::vector<EpochSummary>& epochs = c_.state->epochs;
    const auto last =
        std::ranges::max_element(epochs.rbegin(), epochs.rend(), {}, &EpochSummary::epoch);
    if (last != epochs.rend()) script_.logged().SetEpoch(last->epoch - 1);
    // Now, since the script's own evaluation may fail. The job writes it again, and reports errors.
    if (view_.rank == 0 && !parts_.output->empty()) {
      model::WriteFile(view_.spec.model.output, *parts_.output).IgnoreError();
    }
    GG_RETURN_IF_ERROR(
        script_.Release({{"rank", view_.rank}, {"size", view_.size}}, c_.may_finish));
    if (last != epochs.rend()) {
      AddLogged(*last);
      view_.reporter->OnEpoch(*last);
    }
    result.logged = script_.logged().newest();
    return absl::OkStatus();
  }

  const NamedNumbers* logged() const override { return &script_.logged().newest(); }

  void UpdateState() override {
    if (!ledger_.has_value()) return;
    std::vector<uint64_t> marks(deals_ ? static_cast<size_t>(view_.size) : 1, mark_);
    // A step of allreduce ends only with the gradients of all.
    if (marks.size() > 1 && view_.spec.exchange.algorithm != "allreduce") {
      marks = gossip_->Values(ProgressGossip::kShared);
      for (uint64_t& mark : marks) mark = std::min(mark, ReadMark(parts_.declared->epochs, 0));
      marks[static_cast<size_t>(view_.rank)] = mark_;
    }
    if (no_wait_ && !deals_ && gossip_.has_value()) marks = {MarkOfFullShares()};
    ledger_->Note(marks);
  }

  void StopWaiting() override {
    if (meetings_.has_value()) meetings_->Abort(absl::AbortedError("the members have changed"));
  }

 private:
  using Place = ScriptMeetings::Place;

  // Whether the job may continue after it, so that the script must get to the end of its step.
  bool IsAbandoned(const absl::Status& why) const {
    return c_.may_finish().ok() && !absl::IsFailedPrecondition(why);
  }

  void Enter() {
    const ScriptDeclaration& declared = *parts_.declared;
    ledger_.emplace(c_.state->standing, view_.standing.value_or(Standing()).read, declared.samples,
                    declared.batch_size, deals_ ? view_.size : 1,
                    deals_ ? view_.tuning.shares : std::vector<int64_t>());
    if (gossip_.has_value()) gossip_->Start();
  }

  void Reach(uint64_t step, Place place) {
    if (meetings_.has_value()) meetings_->Reach(step, place);
  }

  // Of bare steps. Measured shares are never equal, and only a slow worker is to skip numbers.
  bool TakesAllSteps(Rank rank) const {
    return 5 * view_.tuning.shares[static_cast<size_t>(rank)] >= 4 * ExchangeTuning::kFullShare;
  }

  bool IsLastStep() const { return next_ == c_.plan.total_steps; }

  std::optional<uint64_t> AnnouncedStop() const {
    return meetings_.has_value() ? meetings_->AnnouncedStop() : std::nullopt;
  }

  // Bare steps are done when a worker that skips none has taken them. A straggler that has
  // recovered races through the positions, and would else make all others skip them too.
  uint64_t MarkOfFullShares() const {
    std::vector<uint64_t> marks = gossip_->Values(ProgressGossip::kShared);
    marks[static_cast<size_t>(view_.rank)] = mark_;
    uint64_t furthest = 0;
    for (size_t rank = 0; rank < marks.size(); ++rank) {
      if (!TakesAllSteps(static_cast<Rank>(rank))) continue;
      furthest = std::max(furthest, marks[rank]);
    }
    return std::min(furthest, ReadMark(parts_.declared->epochs, 0));
  }

  // A script that is about to average would wait for the slowest anyway. It waits here, within the
  // epoch, so that a view with new shares gives it more samples instead of aborting its average.
  absl::Status AwaitEndOfEpoch(uint64_t end) {
    if (no_wait_ && meetings_.has_value() && history_.averaged_after_epoch) {
      Reach(end - 1, Place::kEpochEnd);
      absl::Status met = meetings_->AwaitAll(absl::Seconds(view_.spec.exchange.collective_seconds));
      if (absl::IsAborted(met)) return met;
    }
    history_.averaged_after_epoch = false;
    return absl::OkStatus();
  }

  // Often one rank alone evaluates or saves between epochs. Partners do not wait for an idle
  // worker, so they would train on without it. Whoever is missing is the coordinator's business.
  void AwaitEvaluations() {
    const bool asynchronous = no_wait_ || ViewNeedsOf(view_.spec.exchange).asynchronous;
    if (!meetings_.has_value() || !deals_ || asynchronous) return;
    if (meetings_->AwaitAll(absl::Seconds(view_.spec.script.step_timeout_seconds)).ok()) {
      exchange_->stragglers().AllMet();
    }
  }

  absl::StatusOr<ExchangeStats> RunStep() {
    const auto exchanging = [this](auto call) {
      const auto scope = PhaseTimer::Scope::Exchange(*c_.phases);
      return call();
    };
    const uint64_t number = c_.numbers->done();
    Reach(step_, Place::kBeforeUpdate);
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange_->BeginStep(number); }));
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange_->BlockNeeded(0); }));
    // sgp scales the weights around their update. The script never sees that: its update is taken
    // back, and applied again at the right moment.
    const Flat weights = parts_.arena->weights();
    if (view_.size > 1 && view_.spec.exchange.algorithm == "sgp") {
      delta_.assign(weights.begin(), weights.end());
    }
    c_.phases->Enter(Phase::kForward);
    script_.logged().SetEpoch(epoch_);
    GG_RETURN_IF_ERROR(script_.Answer(StepAnswer()));
    if (gradients_) {
      GG_RETURN_IF_ERROR(AwaitScript());
      if (!script_.parked_in("update")) std::ranges::fill(parts_.arena->gradients(), 0.0f);
      Reach(step_, script_.parked_in("update") ? Place::kAfterUpdate : Place::kStepped);
    } else {
      GG_RETURN_IF_ERROR(AwaitEndOfStep());
    }
    for (size_t i = 0; i < delta_.size(); ++i) {
      const float before = delta_[i];
      delta_[i] = std::exchange(weights[i], before) - before;
    }
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange_->GradientReady(0); }));
    return exchanging([&] { return exchange_->EndStep(number); });
  }

  ScriptFrame StepAnswer() {
    ScriptFrame answer{"step",
                       {{"step", step_},
                        {"epoch", epoch_},
                        {"steps_per_epoch", c_.plan.steps_per_epoch},
                        {"total_steps", c_.plan.total_steps},
                        {"rank", view_.rank},
                        {"size", view_.size},
                        {"view", view_.number},
                        {"no_wait", no_wait_},
                        {"resumed", script_.TakeResumed()},
                        {"deal", deals_ && taken_ == 0}}};
    if (!deals_ || taken_ > 0) return answer;
    answer.blob.resize(shard_.size() * sizeof(SampleId));
    auto* at = reinterpret_cast<uint8_t*>(answer.blob.data());
    for (const SampleId position : shard_) PutLittleEndian(at, position, sizeof(SampleId));
    return answer;
  }

  // The exchange's call, once in a step. Where weights travel, the script has updated them already.
  absl::Status Update() {
    const PhaseTimer::Scope scope(*c_.phases, Phase::kOptimizer);
    const Flat weights = parts_.arena->weights();
    for (size_t i = 0; i < delta_.size(); ++i) weights[i] += delta_[i];
    if (script_.parked_in("update")) {
      GG_RETURN_IF_ERROR(script_.Answer({"ok"}));
      return AwaitEndOfStep();
    }
    const auto nonzero = [](float value) { return value != 0; };
    if (gradients_ && !warned_ && std::ranges::any_of(parts_.arena->gradients(), nonzero)) {
      warned_ = true;
      view_.reporter->OnDataWarning(absl::StrCat(
          "the script of rank ", view_.rank, " computed no gradient in step ", step_,
          " while others did, so its replica now differs from theirs: skip steps on all workers ",
          "or on none, or exchange weights"));
    }
    return absl::OkStatus();
  }

  // Lets the script run, and serves its averages.
  absl::Status AwaitScript() {
    for (;;) {
      GG_RETURN_IF_ERROR(script_.Await(c_.may_finish));
      if (!script_.parked_in("average")) return absl::OkStatus();
      GG_RETURN_IF_ERROR(script_.Answer(Average()));
    }
  }

  absl::Status AwaitBetweenSteps() {
    GG_RETURN_IF_ERROR(AwaitScript());
    if (script_.parked_in("update")) return ProtocolViolation("it sent an update that is not due");
    return absl::OkStatus();
  }

  absl::Status AwaitEndOfStep() {
    GG_RETURN_IF_ERROR(AwaitBetweenSteps());
    Reach(step_, Place::kStepped);
    return absl::OkStatus();
  }

  // Without Settle: the script would undo its mixing when it restores its own weights, and an open
  // exchange does not move the mean.
  ScriptFrame Average() {
    if (!meetings_.has_value()) return {"ok"};
    if (!script_.in_loop_body()) {
      history_.averaged_after_epoch = true;
    } else if (deals_ || !IsLastStep()) {  // every worker gets the last of the bare steps once
      AskForLockStep();
      if (no_wait_) {
        return {"alone",
                {{"reason", "the workers were not in lock step; the job now returns to it"}}};
      }
    }
    const PhaseTimer::Scope scope(*c_.phases, Phase::kCommWait);
    const absl::Status averaged = meetings_->Average(
        *parts_.device, *parts_.arena, absl::Seconds(view_.spec.exchange.collective_seconds));
    if (averaged.ok()) return {"ok"};
    return {"alone", {{"reason", std::string(averaged.message())}}};
  }

  // Only in lock step does every script get every step number once.
  void AskForLockStep() {
    if (!MayStopWaiting(view_.spec) || (history_.asked_for_lock_step && !no_wait_)) return;
    history_.asked_for_lock_step = true;
    view_.reporter->OnIncident(
        {.step = step_,
         .partner = view_.rank,
         .worker_id = "",
         .reason = "lock-step",
         .detail = "the script calls job.averaged() inside its training loop, so the job stays in "
                   "lock step and waits for stragglers; call it between epochs to avoid that"});
  }

  absl::Status CheckWeights() const {
    bool due = c_.numbers->done() % kFiniteCheckSteps == 0 || IsLastStep() ||
               taken_ + 1 == share_.own_steps;
    for (uint64_t passed = step_ + 1; passed <= std::max(next_, step_ + 1); ++passed) {
      due = due || CheckpointDue(view_.spec.checkpoint, c_.plan, passed);
    }
    if (!due || AllFinite(parts_.arena->weights())) return absl::OkStatus();
    view_.metrics->Add(CounterId::kNonFinite, 1, "weights");
    return Diverged("weights");
  }

  // Tells the others which steps would outlive this worker. A message holds one fragment of at
  // least the steps before its own, and in lock step it has arrived when the next one leaves.
  // Without lock step only a completed exchange shows that, and every other one is a peer's, which
  // chooses the fragment.
  void NoteShared(const ExchangeStats& stats) {
    const ExchangeSpec& spec = view_.spec.exchange;
    const uint64_t messages = no_wait_ ? stats.exchanges_done : stats.messages_sent;
    if (!gossip_.has_value() || (messages == 0 && spec.algorithm != "none")) return;
    sent_marks_.push_back(mark_);
    if (std::ssize(sent_marks_) <= spec.fragments * (no_wait_ ? 2 : 1)) return;
    gossip_->Raise(ProgressGossip::kShared, sent_marks_.front());
    sent_marks_.pop_front();
  }

  // Returns the samples of the step.
  size_t NoteRead() {
    const size_t first = std::min(taken_ * batch_size_, shard_.size());
    const auto batch = absl::MakeConstSpan(shard_).subspan(first, batch_size_);
    if (view_.witness != nullptr && deals_) {
      std::vector<int64_t> slots(batch.size());
      std::iota(slots.begin(), slots.end(), static_cast<int64_t>(first));
      view_.witness->OnRead(slots, batch);
    }
    ++taken_;
    return batch.size();
  }

  void AddLogged(EpochSummary& summary) {
    for (const auto& [name, mean] : script_.logged().MeansOf(summary.epoch - 1)) {
      summary.logged[name] = mean;
    }
    summary.train_loss = LossIn(summary.logged).value_or(0);
  }

  const ScriptParts parts_;
  ScriptSession& script_;
  ScriptHistory& history_ = script_.history();
  const StepperContext c_;
  const ViewContext& view_;
  const bool deals_;  // there are samples; else the script takes bare steps
  const bool no_wait_;
  const bool gradients_;
  const size_t batch_size_;
  StepMetrics step_metrics_;
  std::optional<ProgressGossip> gossip_;  // these two with other members
  std::optional<ScriptMeetings> meetings_;
  ExchangeStrategy* exchange_ = nullptr;  // these two from the first epoch on
  std::optional<SampleLedger> ledger_;

  uint64_t epoch_ = 0, step_ = 0;
  uint64_t next_ = 0;  // the position after this step; the same one if that repeats
  EpochShare share_;
  std::vector<SampleId> shard_;      // of the epoch
  size_t taken_ = 0;                 // batches of the shard
  uint64_t mark_ = 0;                // this worker's ReadMark
  std::deque<uint64_t> sent_marks_;  // of the steps that its last messages hold
  std::vector<float> delta_;         // sgp: the script's update
  bool took_last_step_ = false, warned_ = false;
};

}  // namespace

bool ExchangesGradients(const ExchangeSpec& spec) {
  return spec.algorithm == "allreduce" ||
         (spec.algorithm == "gossip-grad" && spec.payload == "gradients");
}

std::unique_ptr<Stepper> MakeScriptStepper(const ScriptParts& parts,
                                           const StepperContext& context) {
  return std::make_unique<ScriptStepper>(parts, context);
}

}  // namespace gg
