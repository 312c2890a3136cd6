// SPDX-License-Identifier: Apache-2.0
#include "worker/script/script_stepper.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/hex.h"
#include "core/spec/averages.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"
#include "core/status.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/finite.h"
#include "worker/script/collectives/repeated_calls.h"
#include "worker/script/replica/bucketed_allreduce.h"
#include "worker/script/replica/coded_buckets.h"
#include "worker/script/replica/script_codec.h"
#include "worker/script/replica/script_fresh.h"
#include "worker/script/round_end.h"
#include "worker/train/checkpoint_due.h"
#include "worker/train/explosion.h"
#include "worker/train/step_metrics.h"

namespace gg {
namespace {

// Steps between two looks at the weights; partners reject a diverged replica meanwhile.
constexpr uint64_t kFiniteCheckSteps = 16;
// A step that takes so many times as long as the one before it holds an evaluation or a save.
constexpr int kPauseFactor = 10;
constexpr absl::Duration kMinPause = absl::Milliseconds(100);
// Below this many exchanges, a share of skipped ones says nothing unless it is all of them.
constexpr uint64_t kMinExchangesJudged = 10;

// The script notes in which of the last 32 steps each weight had a gradient.
constexpr size_t kNoteBytesPerWeight = 4;

std::string NotesIn(const ScriptFrame& request) {
  return BytesFromHex(TextIn(request.keys, "notes"));
}

std::optional<double> LossIn(const NamedNumbers& numbers) {
  const auto found = numbers.find("loss");
  return found == numbers.end() ? std::nullopt : std::optional(found->second);
}

absl::Status Diverged(absl::string_view what, absl::string_view how = "are not finite") {
  return DivergedError(absl::StrCat("the ", what, " ", how, ": training has diverged; ",
                                    "lower the script's learning rate, or clip its gradients"));
}

// Drives the exchange around the script's steps.
class ScriptStepper final : public Stepper {
 public:
  ScriptStepper(const ScriptParts& parts, const StepperContext& context)
      : shared_(parts, context),
        gradients_(view_.exchange.payload == Payload::kGradients),
        step_metrics_(*view_.metrics, *context_.phases) {
    if (shared_.declared.rounds) round_end_.emplace(shared_, reader_, collectives_, stop_);
  }

  ~ScriptStepper() override {
    if (codec_ != nullptr) codec_->Close();
  }

  absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStrategy(
      ExchangeContext exchange) override {
    exchange.update = [this](BlockIndex, uint64_t) { return Update(); };
    const ExchangeSpec& spec = view_.spec.exchange;
    const bool is_coded = CodedBits(exchange.spec.encoding) > 0;
    if (shared_.alone()) return MakeExchange(std::move(exchange));
    const bool is_fresh = PlanOf(spec).fresh_workers > 0;
    const bool uses_slots = shared_.parts.all_encode || (sends_momentum() && !is_fresh);
    if (is_fresh) {
      exchange.fresh_replica = FreshReplica(exchange.seed);
      exchange.note_bytes = kNoteBytesPerWeight * shared_.declared.weights.size();
    }
    // A mirror is copied back only between steps.
    const bool script_mixes = sends_signs() ? shared_.parts.all_keep_signs : uses_slots;
    exchange.mixes_on_request = (GossipsThroughSlots(spec) || sends_signs()) &&
                                (script_mixes || !shared_.declared.mirrored);
    if (!uses_slots && !is_coded) return MakeExchange(std::move(exchange));
    if (shared_.equal_replicas()) {
      const size_t floats = shared_.declared.scratch_offset;
      GG_ASSIGN_OR_RETURN(
          auto made,
          is_coded ? MakeCodedBuckets(std::move(exchange), floats, shared_.parts.exact_gradients)
                   : BucketedAllReduce::Create(std::move(exchange), floats));
      buckets_ = made.get();
      return made;
    }
    if (GossipsThroughSlots(spec)) {
      exchange.make_codec = [this, seed = exchange.seed](const std::vector<Parcel>& parcels,
                                                         const std::string& encoding) {
        return MakeCodec(parcels, encoding, seed);
      };
    }
    return MakeExchange(std::move(exchange));
  }

  absl::Status EnterView() override { return CompleteInterruptedCalls(shared_); }

  absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch, ExchangeStrategy& exchange) override {
    GG_RETURN_IF_ERROR(
        shared_.interrupted);  // after the last epoch, which is reported all the same
    if (std::exchange(shared_.exchange, &exchange) == nullptr) Enter();
    GG_ASSIGN_OR_RETURN(const EpochShare share, reader_.BeginEpoch(epoch));
    if (round_end_.has_value() && share.steps == 0) GG_RETURN_IF_ERROR(round_end_->Run());
    return share;
  }

  absl::StatusOr<StepOutcome> Step(uint64_t position) override {
    if (round_end_.has_value()) GG_RETURN_IF_ERROR(round_end_->LeaveMissedEnd());
    if (script_.request().keys.contains("leaving")) {
      return WithCause(absl::AbortedError("the script has left its loop after SIGTERM"),
                       ErrorCause::kLeaving);
    }
    const absl::Time begin = view_.clock->Now();
    const absl::Duration computed = context_.phases->total(Phase::kForward);
    reader_.BeginStep(position);
    const absl::StatusOr<ExchangeStats> stats = RunStep();
    shared_.mixing = nullptr;
    context_.phases->Enter(Phase::kOther);
    if (!stats.ok()) {
      if (script_.parked_in(ScriptRequest::kUpdate) && IsAbandoned(stats.status())) {
        if (!shared_.alone()) shared_.meetings->Abort(stats.status());
        GG_RETURN_IF_ERROR(script_.Answer({"abandoned"}));
        GG_RETURN_IF_ERROR(AwaitEndOfStep());
      }
      return IsDiverged(stats.status()) ? Diverged("weights or gradients") : stats.status();
    }
    context_.phases->DivideExchange(stats->waited, stats->mixed);
    DiscountPause(context_.phases->total(Phase::kForward) - computed);
    context_.phases->Move(
        Phase::kForward, Phase::kData,
        std::min(script_.data_time(), context_.phases->total(Phase::kForward) - computed));
    context_.phases->AddLoading(script_.loading_time());
    if (IsCheckDue()) GG_RETURN_IF_ERROR(CheckWeights());
    const size_t samples = reader_.EndStep(*stats);
    GG_RETURN_IF_ERROR(shared_.interrupted);
    stop_.Reach(reader_.next());
    const std::optional<double> loss = LossIn(script_.logged().newest());
    step_metrics_.Count(samples, loss, view_.clock->Now() - begin);
    return StepOutcome{loss.value_or(0), script_.learning_rate(), *stats,
                       samples,          /*ring_bytes=*/0,        &script_.logged().newest()};
  }

  absl::Status EndEpoch(uint64_t /*step*/) override {
    shared_.MarkIdle();
    if (!round_end_.has_value()) reader_.Pass(reader_.epoch());
    return absl::OkStatus();
  }

  absl::Status Evaluate(ConstFlat /*model*/, EpochSummary& summary) override {
    if (round_end_.has_value()) {
      if (!EndsEarly()) GG_RETURN_IF_ERROR(round_end_->Run());
    } else if (summary.step < context_.plan.total_steps &&
               script_.parked_in(ScriptRequest::kNext) && !script_.finishing()) {
      // The last epoch ends with `done`: until the final average, a lost member may leave it steps.
      GG_RETURN_IF_ERROR(EndScriptsEpoch(summary.step));
    }
    AddLogged(summary);
    return absl::OkStatus();
  }

  void CloseEpoch(uint64_t epoch) override {
    if (!EndsEarly()) reader_.Pass(epoch);
    UpdateState();
  }

  bool EndsEarly() const override { return stop_.stops(); }
  absl::Status EndTraining() override { return stop_.EndTraining(); }

  absl::Status Finish(bool averaged, TrainingResult& /*result*/) override {
    if (!shared_.alone()) shared_.meetings->EndTraining();
    WarnIfMixedLittle();
    // Some members may be done already, so a failure cannot wait for another view.
    if (const absl::Status taken = averaged ? collectives_.Broadcast("final") : absl::OkStatus();
        !taken.ok() && view_.rank != 0) {
      shared_.Warn(absl::StrCat("rank ", view_.rank,
                                " keeps its own buffers and tracked objects: ", taken.message()));
    }
    if (view_.spec.model.output.empty()) return absl::OkStatus();
    return shared_.parts.replica->KeepOutput(view_.rank == 0);
  }

  absl::Status Release(TrainingResult& result) override {
    std::vector<EpochSummary>& epochs = context_.state->epochs;
    const auto last =
        std::ranges::max_element(epochs.rbegin(), epochs.rend(), {}, &EpochSummary::epoch);
    if (last != epochs.rend()) script_.logged().SetEpoch(last->epoch - 1);
    // Now, since the script's own evaluation may fail. The job writes it again, and reports errors.
    if (view_.rank == 0 && shared_.parts.replica->has_output()) {
      shared_.parts.replica->WriteOutput(view_.spec.model.output).IgnoreError();
    }
    GG_RETURN_IF_ERROR(collectives_.Release());
    if (last != epochs.rend()) {
      AddLogged(*last);
      view_.reporter->OnEpoch(*last);
    }
    result.logged = script_.logged().newest();
    return absl::OkStatus();
  }

  bool TakesOtherShares() const override {
    return script_.resizes() != ScriptSession::Resizes::kNever;
  }
  uint64_t HeldUntil() const override {
    return script_.resizes() == ScriptSession::Resizes::kBetweenLoops ? reader_.end_of_epoch() : 0;
  }

  void UpdateState() override { reader_.UpdateState(); }
  void StopWaiting() override { shared_.StopWaiting(); }

 private:
  using Place = ScriptView::Place;

  bool sends_signs() const { return view_.exchange.algorithm->sends_signs; }
  bool sends_momentum() const { return view_.exchange.payload == Payload::kWeightsAndMomentum; }

  std::shared_ptr<fresh::Replica> FreshReplica(uint64_t seed) {
    const ScriptParts& parts = shared_.parts;
    if (shared_.declared.mirrored) {
      return MakeScriptFresh(*parts.device, script_, shared_.declared, seed);
    }
    const Flat first = shared_.declared.has_first_moments ? parts.arena->gradients() : Flat();
    return fresh::MakeHostReplica(*parts.device, *context_.update_stream,
                                  {parts.arena->weights(), first, parts.second_moments});
  }

  absl::StatusOr<std::shared_ptr<MessageCodec>> MakeCodec(const std::vector<Parcel>& parcels,
                                                          const std::string& encoding,
                                                          uint64_t seed) {
    const ExchangeSpec& spec = view_.spec.exchange;
    const ScriptCodec::Options options = {
        .seed = seed, .encoding = encoding, .is_awaited = spec.period <= 1};
    GG_ASSIGN_OR_RETURN(codec_,
                        ScriptCodec::Create(*shared_.parts.device, script_, parcels, options));
    return codec_;
  }

  // Whether the job may continue after it, so that the script must get to the end of its step.
  bool IsAbandoned(const absl::Status& why) const {
    return context_.may_finish().ok() && !absl::IsFailedPrecondition(why);
  }

  void Enter() {
    if (shared_.alone()) return;
    shared_.gossip->Start();
    if (shared_.parts.forgoes_momentum && !shared_.declared.momentum_obstacle.empty()) {
      shared_.Warn(
          absl::StrCat("the workers exchange only their weights, which takes more bytes "
                       "for the same quality: ",
                       shared_.declared.momentum_obstacle));
    }
    if (AwaitsHandover()) {
      const PhaseTimer::Scope scope(*context_.phases, Phase::kCommWait);
      // Whoever is missing is the coordinator's business.
      shared_.meetings->AwaitAll(shared_.step_timeout()).IgnoreError();
    }
  }

  // The same on all members. In lock step a joining worker has as many steps as the others, so they
  // would gain nothing by running ahead, and would mix with a model that is stale by that much.
  bool AwaitsHandover() const {
    return view_.standing.has_value() && std::ranges::count(view_.standing->has_model, false) > 0 &&
           (view_.standing->updates == 0 || shared_.in_lock_step());
  }

  absl::Status EndScriptsEpoch(uint64_t end) {
    shared_.MarkIdle();
    shared_.history.of_calls.has_ended_epoch = true;
    shared_.Reach(end, Place::kEvaluation);
    GG_RETURN_IF_ERROR(script_.Answer(
        {"epoch_end", {{"epoch", reader_.epoch()}, {"rank", view_.rank}, {"size", view_.size}}}));
    GG_RETURN_IF_ERROR(collectives_.AwaitNext());
    if (!shared_.interrupted.ok()) return absl::OkStatus();
    shared_.Reach(end, Place::kEvaluated);
    // Often one rank alone evaluates or saves between epochs. Partners do not wait for an idle
    // worker, so they would train on without it. Whoever is missing is the coordinator's business.
    if (!shared_.alone() && shared_.declared.steps == 0 && shared_.in_lock_step() &&
        shared_.meetings->AwaitAll(shared_.step_timeout()).ok()) {
      shared_.exchange->stragglers().AllMet();
    }
    return absl::OkStatus();
  }

  absl::StatusOr<ExchangeStats> RunStep() {
    const auto exchanging = [this](auto call) {
      const auto scope = PhaseTimer::Scope::Exchange(*context_.phases);
      return call();
    };
    ExchangeStrategy& exchange = *shared_.exchange;
    const uint64_t number = context_.numbers->done(), step = reader_.step();
    shared_.Reach(step, Place::kBeforeUpdate);
    GG_RETURN_IF_ERROR(collectives_.Feed(
        step, shared_.in_lock_step() || (shared_.declared.rounds && !shared_.history.in_round)));
    shared_.mixing = exchange.step_mixing();
    if (shared_.mixing != nullptr) shared_.mixing->SetNotes(NotesIn(script_.request()));
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange.BeginStep(number); }));
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange.BlockNeeded(0); }));
    // sgp scales the weights around their update. The script never sees that: its update is taken
    // back, and applied again at the right moment.
    const Flat weights = shared_.parts.arena->weights();
    if (view_.size > 1 && view_.exchange.algorithm->push_sum) {
      GG_RETURN_IF_ERROR(MakeCurrent(*shared_.parts.device, weights));
      delta_.assign(weights.begin(), weights.end());
    }
    context_.phases->Enter(Phase::kForward);
    script_.logged().SetEpoch(reader_.epoch());
    shared_.history.in_round = true;
    ScriptFrame answer = StepAnswer();
    GG_RETURN_IF_ERROR(script_.Answer(answer));
    shared_.history.of_calls.NoteStep(std::move(answer.keys));
    if (gradients_) {
      GG_RETURN_IF_ERROR(AwaitGradients());
      // A member that has passed the call must not complete a mean that this script never applies.
      if (view_.exchange.waits_for_all) GG_RETURN_IF_ERROR(shared_.interrupted);
      if (!script_.parked_in(ScriptRequest::kUpdate))
        std::ranges::fill(shared_.parts.arena->gradients(), 0.0f);
      shared_.Reach(
          step, script_.parked_in(ScriptRequest::kUpdate) ? Place::kAfterUpdate : Place::kStepped);
    } else {
      GG_RETURN_IF_ERROR(AwaitEndOfStep());
    }
    // The script has not updated its weights, so they must stay as they are.
    if (StepMixing* const mixing = std::exchange(shared_.mixing, nullptr)) {
      GG_RETURN_IF_ERROR(exchanging([&] { return mixing->AfterUpdate(/*mixes=*/false); }));
    }
    GG_RETURN_IF_ERROR(MakeCurrent(*shared_.parts.device, {}, weights.first(delta_.size())));
    for (size_t i = 0; i < delta_.size(); ++i) {
      const float before = delta_[i];
      delta_[i] = std::exchange(weights[i], before) - before;
    }
    GG_RETURN_IF_ERROR(exchanging([&] { return exchange.GradientReady(0); }));
    return exchanging([&] { return exchange.EndStep(number); });
  }

  absl::Status AwaitGradients() {
    for (;;) {
      GG_RETURN_IF_ERROR(collectives_.Await());
      if (!script_.parked_in(ScriptRequest::kBucket)) return absl::OkStatus();
      nlohmann::json keys = script_.request().keys;
      const nlohmann::json &ready = keys["ready"], &needed = keys["needed"];
      if (buckets_ == nullptr || !ready.is_number_unsigned() || !needed.is_number_unsigned())
        return ProtocolViolation("it sent a bucket that is not due");
      if (needed > 0) {
        shared_.Reach(reader_.step(), Place::kAfterUpdate);
        const auto scope = PhaseTimer::Scope::Exchange(*context_.phases);
        buckets_->Advance(ready.get<size_t>(), needed.get<size_t>());
      }
      GG_RETURN_IF_ERROR(script_.Answer({"ok", {{"done", buckets_->done()}}}));
      buckets_->Advance(ready.get<size_t>(), 0);
    }
  }

  ScriptFrame StepAnswer() {
    const uint64_t begin = context_.plan.BeginOf(reader_.epoch());
    ScriptFrame step{"step",
                     {{"step", reader_.step()},
                      {"highest_step", shared_.history.of_calls.highest_step},
                      {"epoch", reader_.epoch()},
                      {"within", {reader_.step() - begin, reader_.end_of_epoch() - begin}},
                      {"steps_per_epoch", context_.plan.steps_per_epoch},
                      {"total_steps", context_.plan.total_steps},
                      {"rank", view_.rank},
                      {"size", view_.size},
                      {"view", view_.number},
                      {"unmixed_workers", WorkersToMatch(view_.exchange.mix_steps, view_.size)},
                      {"matched_workers", WorkersToMatch(view_.exchange, view_.size)},
                      {"mixes", shared_.mixing != nullptr},
                      {"signs", sends_signs()},
                      {"fresh", view_.exchange.fresh_workers > 0 && !shared_.alone()},
                      {"bucket", buckets_ == nullptr ? 0 : buckets_->bucket_floats()}}};
    reader_.Describe(step);
    return step;
  }

  // The exchange's call, once in a step. Where weights travel, the script has updated them already.
  absl::Status Update() {
    const PhaseTimer::Scope scope(*context_.phases, Phase::kOptimizer);
    const Flat weights = shared_.parts.arena->weights();
    for (size_t i = 0; i < delta_.size(); ++i) weights[i] += delta_[i];
    if (script_.parked_in(ScriptRequest::kUpdate)) {
      GG_RETURN_IF_ERROR(script_.Answer({"ok", nlohmann::json::object(), NoiseBytes()}));
      return AwaitEndOfStep();
    }
    const auto nonzero = [](float value) { return value != 0; };
    if (gradients_ && !warned_ && shared_.interrupted.ok() &&
        std::ranges::any_of(shared_.parts.arena->gradients(), nonzero)) {
      warned_ = true;
      view_.reporter->OnDataWarning(absl::StrCat(
          "the script of rank ", view_.rank, " computed no gradient in step ", reader_.step(),
          " while others did, so its replica now differs from theirs: skip steps on all workers ",
          "or on none, or exchange weights"));
    }
    return absl::OkStatus();
  }

  std::string NoiseBytes() const {
    if (buckets_ == nullptr) return "";
    const std::vector<CodedSquares> squares = buckets_->Squares();
    const auto* bytes = reinterpret_cast<const char*>(squares.data());
    return {bytes, bytes + squares.size() * sizeof(CodedSquares)};
  }

  absl::Status AwaitEndOfStep() {
    GG_RETURN_IF_ERROR(collectives_.AwaitNext());
    shared_.Reach(reader_.step(), Place::kStepped);
    return absl::OkStatus();
  }

  // A worker that has become slow stays so, and counts as that from its second slow step on.
  void DiscountPause(absl::Duration step) {
    const absl::Duration before = std::exchange(shared_.last_step, step);
    if (step <= kMinPause || step / kPauseFactor <= before) return;
    context_.phases->Discount(Phase::kForward, step - before);
    context_.phases->AddEvaluation(step - before);
  }

  bool IsCheckDue() const {
    return context_.numbers->done() % kFiniteCheckSteps == 0 || reader_.last_of_epoch() ||
           script_.finishing() ||
           CheckpointDue(view_.spec.checkpoint, context_.plan, reader_.next());
  }

  absl::Status CheckWeights() override {
    // Only the script can read mirrored weights, and it knows what its tensors began with.
    std::string how = "are not finite";
    const ConstFlat weights = shared_.parts.arena->weights();
    if (!shared_.declared.mirrored && AllWithinMaxPeak(weights)) return absl::OkStatus();
    if (shared_.declared.mirrored || AllFinite(weights)) {
      GG_ASSIGN_OR_RETURN(how, shared_.parts.replica->Divergence());
      if (how.empty()) return absl::OkStatus();
    }
    view_.metrics->Add(CounterId::kNonFinite, 1, "weights");
    return Diverged("weights", how);
  }

  void WarnIfMixedLittle() const {
    for (const FieldError& never : AveragesThatNeverCome(
             view_.spec.exchange, view_.size, static_cast<int64_t>(context_.plan.total_steps))) {
      // The tuner's event has explained its own choice.
      if (view_.tuning.fragments == 0 && view_.tuning.period == 0) shared_.Warn(ToString(never));
    }
    const uint64_t done = context_.state->exchange.exchanges_done;
    const uint64_t all = done + context_.state->exchange.exchanges_skipped;
    if (4 * done >= all || (done > 0 && all < kMinExchangesJudged)) return;
    shared_.Warn(
        "a worker completed under a quarter of its exchanges, so the result is a mean of models "
        "that trained mostly apart: raise spec.exchange.deadline_seconds, or use local-sgd");
  }

  void AddLogged(EpochSummary& summary) {
    for (const auto& [name, mean] : script_.logged().MeansOf(summary.epoch - 1)) {
      summary.logged[name] = mean;
    }
    summary.train_loss = LossIn(summary.logged).value_or(0);
  }

  ScriptView shared_;
  ScriptSession& script_ = shared_.script;
  const StepperContext& context_ = shared_.context;
  const ViewContext& view_ = shared_.view;
  const bool gradients_;
  StepMetrics step_metrics_;
  ShardReader reader_{shared_};
  ScriptCollectives collectives_{shared_};
  EarlyStop stop_{shared_};
  std::optional<RoundEnd> round_end_;  // if the script has rounds
  std::shared_ptr<ScriptCodec> codec_;
  BucketedAllReduce* buckets_ = nullptr;  // the exchange, if it is that
  std::vector<float> delta_;              // sgp: the script's update
  bool warned_ = false;
};

}  // namespace

bool GossipsThroughSlots(const ExchangeSpec& spec) {
  return PlanOf(spec).may_stream && spec.outer_optimizer == "none";
}

std::unique_ptr<Stepper> MakeScriptStepper(const ScriptParts& parts,
                                           const StepperContext& context) {
  return std::make_unique<ScriptStepper>(parts, context);
}

}  // namespace gg
