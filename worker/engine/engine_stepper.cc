// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/engine_stepper.h"

#include <unistd.h>

#include <algorithm>
#include <bit>
#include <numeric>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/apportion.h"
#include "core/memory_limit.h"
#include "core/spec/data_paths.h"
#include "core/spec/target_scaling.h"
#include "core/status.h"
#include "platform/affinity.h"
#include "worker/engine/evaluate.h"
#include "worker/engine/open_epochs.h"
#include "worker/engine/sample_feed.h"
#include "worker/engine/state/replica_copy.h"
#include "worker/engine/step_loop.h"
#include "worker/engine/updater.h"
#include "worker/hybrid/hybrid_exchange.h"

namespace gg {
namespace {

std::string DescribeShape(const SampleShape& shape) {
  return absl::StrCat(shape.channels, " x ", shape.height, " x ", shape.width);
}

// A CPU spends far longer on a sample than decoding it takes; a GPU does not.
int DecodeThreads(const DataSpec& data, const Device& device) {
  constexpr int kComputeThreadsPerDecoder = 8, kMaxGpuDecoders = 8;
  if (data.threads > 0) return static_cast<int>(data.threads);
  if (device.uses_host_memory())
    return std::max(1, device.compute_threads() / kComputeThreadsPerDecoder);
  // This thread may be pinned, but the decoders get the CPUs of the process's first thread.
  return std::min(UsableCpus(getpid()), kMaxGpuDecoders);
}

uint64_t ShardMemoryBytes(const DataSpec& data) {
  if (data.memory_mib > 0) return static_cast<uint64_t>(data.memory_mib) << 20;
  return static_cast<uint64_t>(std::min(MemoryLimit() / 8, int64_t{1} << 30));
}

// Returns the samples of a step, relative to those that the job asks for. Proportional batches are
// its own choice, and the exchange weights them.
double Fullness(const JobSpec& spec, const std::vector<int64_t>& samples) {
  if (spec.exchange.proportional_batches) return 1;
  return static_cast<double>(std::reduce(samples.begin(), samples.end())) /
         static_cast<double>(spec.train.batch_size * std::ssize(samples));
}

// Returns this worker's samples of a step, relative to the mean of all workers.
double GradientWeight(const ViewContext& view) {
  if (view.spec.exchange.proportional_batches) return 1;
  return static_cast<double>(view.samples[static_cast<size_t>(view.rank)] * view.size) /
         static_cast<double>(std::reduce(view.samples.begin(), view.samples.end()));
}

// The squares of a weighted gradient's noise grow with the weight. A second moment that is neither
// mixed nor made of the mean gradient needs a correction that grows alike.
double WorkersToMatchIn(const ViewContext& view) {
  const double workers = WorkersToMatch(view.exchange, view.size);
  if (view.exchange.fresh_workers > 0 || view.exchange.mix_steps <= 0) return workers;
  return std::max(workers * GradientWeight(view), std::min(workers, 2.0));
}

// A slow worker also evaluates less, so that the others do not wait for it.
ShardRange TestSlice(const ViewContext& view, int64_t total) {
  return total < view.size ? InitialShard(total, view.size, view.rank)
                           : ProportionalShard(total, view.samples, view.rank);
}

// All workers trade equally many samples, which each must own and have just used.
int64_t SamplesPerTrade(const std::vector<int64_t>& samples, int64_t total) {
  return std::min(std::ranges::min(samples), std::ranges::min(Apportion(total, samples)));
}

class EngineStepper final : public Stepper {
 public:
  EngineStepper(EngineParts parts, const StepperContext& context)
      : parts_(std::move(parts)),
        c_(context),
        view_(*c_.view),
        rings_(view_.spec.data.exchange != "none" && view_.size > 1),
        earlier_trades_(c_.state->ring),
        load_{.spec = parts_.data.value_or(view_.spec.data),
              .seed = view_.spec.train.seed,
              .threads = DecodeThreads(view_.spec.data, *parts_.device),
              .bad_records = parts_.bad_records != nullptr
                                 ? parts_.bad_records
                                 : std::make_shared<BadRecords>(view_.spec.data),
              .on_thread_start = parts_.on_thread_start},
        scorer_({.device = parts_.device,
                 .network = parts_.network,
                 .test = parts_.test.get(),
                 .load = load_,
                 .slice = TestSlice(view_, parts_.test->size()),
                 .may_continue = c_.may_continue,
                 .has_labels = view_.spec.model.loss == "binary-cross-entropy"}) {}

  absl::Status Build() {
    const uint64_t updates = view_.standing.has_value() ? view_.standing->updates : 0;
    GG_ASSIGN_OR_RETURN(updater_,
                        Updater::Create({.spec = view_.spec,
                                         .plan = c_.plan,
                                         .size = view_.size,
                                         .device = parts_.device,
                                         .network = parts_.network,
                                         .stream = c_.update_stream,
                                         .metrics = view_.metrics,
                                         .phases = c_.phases,
                                         .numbers = c_.numbers,
                                         .keep_state = updates > 0,
                                         .updates = updates,
                                         .loss_scale = c_.state->loss_scale,
                                         .workers_to_match = WorkersToMatchIn(view_),
                                         .gradient_weight = GradientWeight(view_),
                                         .fullness = Fullness(view_.spec, view_.samples)}));
    if (view_.witness != nullptr) view_.witness->OnShared(view_.samples);
    GG_ASSIGN_OR_RETURN(feed_, SampleFeed::Create(FeedOptions()));
    loop_.emplace(
        StepLoopParts{.network = parts_.network,
                      .scaler = updater_->scaler(),
                      .clip = updater_->clip(),
                      .phases = c_.phases,
                      .clock = view_.clock,
                      .metrics = view_.metrics,
                      .reporter = view_.reporter,
                      .is_leaving = c_.is_leaving,
                      .total_steps = c_.plan.total_steps,
                      .steps_per_epoch = c_.plan.steps_per_epoch,
                      .ring_deadline = absl::Seconds(view_.spec.exchange.deadline_seconds)});
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStrategy(
      ExchangeContext exchange) override {
    updater_->Serve(exchange);
    if (!view_.exchange.algorithm->splits_layers) return MakeExchange(std::move(exchange));
    if (!parts_.device->uses_host_memory()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "spec.exchange.algorithm: hybrid splits layers only on CPUs, not on device ",
          std::string(parts_.device->name()), ": use allreduce-layerwise or reduce-scatter"));
    }
    HybridLayout layout =
        ChooseHybridLayout(*parts_.network, view_.size, view_.spec.exchange.group_size);
    if (view_.size > 1) groups_ = layout.note;
    if (layout.split.empty()) return MakeExchange(std::move(exchange));
    return MakeHybridExchange(std::move(exchange), std::move(layout), *parts_.network, *c_.phases);
  }

  absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch, ExchangeStrategy& exchange) override {
    ReportGroups();
    GG_ASSIGN_OR_RETURN(const uint64_t steps, feed_->Begin(epoch));
    const uint64_t begin = (epoch + 1) * c_.plan.steps_per_epoch - steps;
    if (steps == 0 || begin >= c_.plan.total_steps) return EpochShare{steps};
    read_ = &c_.state->standing.read.try_emplace(epoch, parts_.train->size()).first->second;
    loop_->Use(feed_->source(), feed_->ring(), exchange);
    loop_->BeginEpoch(begin);
    return EpochShare{steps};
  }

  absl::StatusOr<StepOutcome> Step(uint64_t step) override {
    GG_ASSIGN_OR_RETURN(const StepResult done, loop_->Step(step));
    feed_->CountMemory();
    ReportBadRecords(step);
    for (const SampleId id : done.samples) read_->Insert(id);
    NoteUnshared(step, done);
    if (view_.witness != nullptr) view_.witness->OnRead(done.slots, done.samples);
    GG_RETURN_IF_ERROR(updater_->AfterStep(step));
    const TradeStats ring = AllTrades();
    return StepOutcome{.loss = done.loss * MeanTargetVariance(load_.spec),
                       .learning_rate = updater_->RateAt(step),
                       .exchange = done.exchange,
                       .ring_bytes = static_cast<double>(ring.bytes_sent) /
                                     static_cast<double>(std::max<uint64_t>(1, ring.trades_begun))};
  }

  absl::Status EndEpoch(uint64_t step) override {
    return loop_->EndEpoch(step, c_.state->evaluation);
  }

  absl::Status Evaluate(ConstFlat model, EpochSummary& summary) override {
    Score score;
    GG_RETURN_IF_ERROR(scorer_.WithWeights(model, [&]() -> absl::Status {
      GG_ASSIGN_OR_RETURN(score, ScoreOwnPart());
      return KeepIfBest(summary.epoch, score);
    }));
    summary.evaluated = true;
    summary.test_correct = static_cast<uint64_t>(score.correct);
    summary.test_samples = static_cast<uint64_t>(score.samples);
    summary.test_loss_sum = score.loss_sum;
    ShowAccuracy(score);
    return absl::OkStatus();
  }

  void CloseEpoch(uint64_t epoch) override {
    const bool known_whole =
        !rings_ || (feed_->whole() && !loop_->ring_over() && !loop_->ring_late());
    c_.state->standing.epoch = epoch + 1 - open_.Ended(known_whole, view_.clock->Now());
  }

  absl::Status EndTraining() override {
    GG_ASSIGN_OR_RETURN(own_score_, scorer_.ScoreAll());
    return loop_->Tolerate(Annotate(feed_->Drain(kFinalTimeout), "draining the sample ring"),
                           c_.plan.total_steps);
  }

  absl::Status Finish(bool averaged, TrainingResult& result) override {
    GG_RETURN_IF_ERROR(c_.update_stream->Synchronize());
    GG_RETURN_IF_ERROR(RestoreFrozen());
    // A single replica is its own average, and its slice is the whole set.
    Score score = view_.size == 1 ? own_score_ : Score();
    if (averaged || (parts_.best != nullptr && view_.size > 1)) {
      GG_ASSIGN_OR_RETURN(score, ScoreOwnPart());
    }
    if (parts_.best != nullptr) GG_RETURN_IF_ERROR(ReturnToBest(score));
    if (score.samples > 0) GG_RETURN_IF_ERROR(ScoreStartingModel(score.assessment));
    result.assessment = score.assessment;
    ShowAccuracy(score.samples > 0 ? score : own_score_);
    result.classes = static_cast<uint64_t>(parts_.train->classes);
    if (view_.rank == 0) result.class_names = parts_.train->class_names;
    result.average_top5_correct = static_cast<uint64_t>(score.top5);
    result.average_correct = static_cast<uint64_t>(score.correct);
    result.average_samples = static_cast<uint64_t>(score.samples);
    result.average_loss_sum = score.loss_sum;
    result.replica_accuracy = own_score_.accuracy();
    if (parts_.on_finished) parts_.on_finished();
    return absl::OkStatus();
  }

  absl::Status CheckWeights() override { return updater_->CheckWeights(); }

  void UpdateState() override {
    const uint64_t done = c_.numbers->done();
    ReportBadRecords(done > 0 ? c_.numbers->PositionOf(done) : c_.state->step);
    c_.state->ring = AllTrades();
    c_.state->loss_scale = updater_->loss_scale();
  }

  void StopWaiting() override { feed_->GoAlone(); }

 private:
  // A worker chooses its best epoch alone, so it then needs the whole test set.
  absl::StatusOr<Score> ScoreOwnPart() {
    return parts_.best != nullptr ? scorer_.ScoreAll() : scorer_.ScoreSlice();
  }

  absl::Status RestoreFrozen() {
    if (view_.size == 1 || parts_.frozen == nullptr) return absl::OkStatus();
    return parts_.frozen->Restore(*parts_.device, *parts_.network);
  }

  // `score` is that of the network's present weights.
  absl::Status KeepIfBest(uint64_t epoch, const Score& score) {
    BestEpoch* const best = parts_.best;
    if (best == nullptr || (best->epoch > 0 && !IsBetter(score.figures(), best->score.figures()))) {
      return absl::OkStatus();
    }
    GG_ASSIGN_OR_RETURN(best->model, parts_.network->Snapshot());
    best->epoch = epoch;
    best->score = score;
    return absl::OkStatus();
  }

  // Replaces the final weights and their `score` if an epoch has had better ones.
  absl::Status ReturnToBest(Score& score) {
    const BestEpoch& best = *parts_.best;
    uint64_t epoch = (c_.plan.total_steps + c_.plan.steps_per_epoch - 1) / c_.plan.steps_per_epoch;
    if (best.epoch > 0 && IsBetter(best.score.figures(), score.figures())) {
      GG_RETURN_IF_ERROR(PutModel(best.model, *parts_.device, *parts_.network));
      GG_RETURN_IF_ERROR(RestoreFrozen());
      score = best.score;
      epoch = best.epoch;
    }
    score.assessment.kept_epoch = epoch;
    return absl::OkStatus();
  }

  // This comes last, so that it covers the final model's samples, whoever has come or gone.
  absl::Status ScoreStartingModel(Assessment& assessment) {
    const auto start = parts_.starting_model ? parts_.starting_model() : nullptr;
    if (start == nullptr) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const model::Graph trained, parts_.network->Snapshot());
    const auto score = [&]() -> absl::StatusOr<Score> {
      GG_RETURN_IF_ERROR(PutModel(*start, *parts_.device, *parts_.network));
      return ScoreOwnPart();
    }();
    GG_RETURN_IF_ERROR(PutModel(trained, *parts_.device, *parts_.network));
    GG_RETURN_IF_ERROR(score.status());
    assessment.start_samples = static_cast<uint64_t>(score->samples);
    assessment.start_correct = static_cast<uint64_t>(score->correct);
    assessment.start_loss_sum = score->loss_sum;
    return absl::OkStatus();
  }

  // An update has spread after log2(p) exchanges of each fragment, and one that may be in flight.
  // Asynchronous methods may leave every other choice of the fragment to a peer.
  void NoteUnshared(uint64_t step, const StepResult& done) {
    if (view_.size == 1) {
      c_.state->unshared = {};  // whoever joins gets this replica
      return;
    }
    const auto hops = static_cast<uint64_t>(std::bit_width(static_cast<unsigned>(view_.size - 1)));
    const auto per_hop =
        static_cast<uint64_t>(view_.exchange.fragments * (view_.exchange.asynchronous ? 2 : 1));
    c_.state->unshared.AddStep(step / c_.plan.steps_per_epoch, done.samples,
                               done.exchange.exchanges_done > 0, (hops + 1) * per_hop);
  }

  TradeStats AllTrades() const {
    TradeStats all = earlier_trades_;
    all += feed_->trades();
    return all;
  }

  SampleFeedOptions FeedOptions() const {
    const JobSpec& spec = view_.spec;
    SampleFeedOptions options;
    options.data = parts_.train;
    options.batches = view_.samples;
    options.source = {.batch_size = view_.samples[static_cast<size_t>(view_.rank)],
                      .steps_per_epoch = static_cast<int64_t>(c_.plan.steps_per_epoch),
                      .seed = spec.train.seed,
                      .rank = view_.rank,
                      .load = load_};
    options.memory_bytes = ShardMemoryBytes(spec.data);
    options.source.allocate =
        [&device = *parts_.device](size_t floats) -> absl::StatusOr<std::shared_ptr<float[]>> {
      GG_ASSIGN_OR_RETURN(const std::shared_ptr<Buffer> buffer,
                          device.AllocateShared(floats * sizeof(float)));
      return std::shared_ptr<float[]>(buffer, buffer->floats().data());
    };
    options.ring = {.samples_per_trade = SamplesPerTrade(view_.samples, parts_.train->size()),
                    .deadline = absl::Seconds(spec.exchange.deadline_seconds),
                    .per_epoch = spec.data.exchange == "epoch"};
    options.witness = view_.witness;
    if (view_.witness != nullptr) {
      options.ring.on_traded = [this](SampleId given, SampleId taken) {
        view_.witness->OnTraded(given, taken);
      };
    }
    options.ring_group = rings_ ? view_.group : nullptr;
    options.clock = view_.clock;
    options.metrics = view_.metrics;
    options.turn = c_.turn;
    if (view_.standing.has_value()) options.read = view_.standing->read;
    return options;
  }

  // Those that the loaders have skipped since the last call.
  void ReportBadRecords(uint64_t step) {
    for (const std::string& record : load_.bad_records->TakeNew()) {
      view_.metrics->Add(CounterId::kBadRecords, 1);
      view_.reporter->OnBadRecord(step, record);
    }
  }

  // Once for all checkpoint intervals and views that have the same.
  void ReportGroups() {
    if (std::exchange(c_.state->groups, groups_) == groups_ || groups_.empty()) return;
    if (view_.rank > 0) return;
    view_.reporter->OnIncident({.step = c_.state->step,
                                .partner = view_.rank,
                                .worker_id = "",
                                .reason = IncidentKind::kGroups,
                                .detail = groups_});
  }

  void ShowAccuracy(const Score& score) {
    if (!c_.plan.regression) view_.metrics->Set(GaugeId::kTestAccuracy, score.accuracy());
  }

  const EngineParts parts_;
  const StepperContext c_;
  const ViewContext& view_;
  const bool rings_;  // samples travel
  const TradeStats earlier_trades_;
  const SampleLoaderOptions load_;
  Scorer scorer_;
  std::unique_ptr<Updater> updater_;
  std::unique_ptr<SampleFeed> feed_;
  std::optional<StepLoop> loop_;
  std::string groups_;  // HybridLayout::note
  OpenEpochs open_;
  SampleSet* read_ = nullptr;  // of the present epoch
  Score own_score_;            // of this replica on the whole test set
};

}  // namespace

absl::StatusOr<TrainingPlan> PlanEngine(const JobSpec& spec, const Dataset& train,
                                        const Dataset& test, const std::vector<int64_t>& samples) {
  GG_ASSIGN_OR_RETURN(TrainingPlan plan, PlanTraining(spec.train, train.size(), samples));
  if (Fullness(spec, samples) < 1) {
    // max_steps counts steps of full batches, so smaller ones go on to the same place in the data.
    const std::vector<int64_t> batches(samples.size(), spec.train.batch_size);
    GG_ASSIGN_OR_RETURN(const TrainingPlan full, PlanTraining(spec.train, train.size(), batches));
    const uint64_t rest = full.total_steps % full.steps_per_epoch * plan.steps_per_epoch;
    plan.total_steps = plan.BeginOf(full.EpochOf(full.total_steps)) +
                       (rest + full.steps_per_epoch - 1) / full.steps_per_epoch;
  }
  if (test.size() < 1) return absl::InvalidArgumentError("the test set is empty");
  if (train.shape != test.shape) {
    return absl::InvalidArgumentError(
        absl::StrCat("training samples are of shape ", DescribeShape(train.shape),
                     ", test samples of shape ", DescribeShape(test.shape), " in ",
                     DisplayPath(spec.data.path), ": both sets must have the same"));
  }
  plan.regression = train.targets > 0;
  return plan;
}

absl::StatusOr<std::unique_ptr<Stepper>> MakeEngineStepper(EngineParts parts,
                                                           const StepperContext& context) {
  auto stepper = std::make_unique<EngineStepper>(std::move(parts), context);
  GG_RETURN_IF_ERROR(stepper->Build());
  return stepper;
}

}  // namespace gg
