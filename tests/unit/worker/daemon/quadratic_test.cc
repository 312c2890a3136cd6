// SPDX-License-Identifier: Apache-2.0
//
// A workload that owes nothing to the built-in engine, through the real job machinery: the weights
// find the mean of points, one point a sample.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "core/status.h"
#include "tests/support/spilled_text.h"
#include "tests/unit/worker/daemon/job_worker.h"
#include "worker/samples/deal.h"

namespace gg {
namespace {

constexpr int64_t kPoints = 120, kPointsPerStep = 4, kQuadraticEpochs = 40;
constexpr uint64_t kStepOfKill = 23;

// Their mean is (0, 2).
float Coordinate(SampleId id, size_t axis) {
  return axis == 0 ? (id % 2 == 0 ? 1.0f : -1.0f) : static_cast<float>(id % 5);
}

// What one worker's replica shows to the test, after its job has ended.
struct Trace {
  std::string name;                             // its extra state
  std::map<uint64_t, std::set<SampleId>> read;  // by epoch
  std::vector<float> weights;
  std::atomic<bool> held = false;  // at kStepOfKill of the first view
};

class QuadraticStepper final : public Stepper {
 public:
  QuadraticStepper(ParamArena& arena, StepperContext context, Trace& trace)
      : arena_(arena), c_(std::move(context)), trace_(trace) {}

  absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStrategy(
      ExchangeContext exchange) override {
    exchange.update = [this](BlockIndex, uint64_t) {
      for (size_t i = 0; i < 2; ++i) arena_.weights()[i] -= Rate() * arena_.gradients()[i];
      return absl::OkStatus();
    };
    return MakeExchange(std::move(exchange));
  }

  absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch, ExchangeStrategy& exchange) override {
    exchange_ = &exchange;
    epoch_ = epoch;
    const ViewContext& view = *c_.view;
    std::vector<SampleId> unread = SampleSet(kPoints).Missing();
    if (view.standing.has_value() && view.standing->read.contains(epoch))
      unread = view.standing->read.at(epoch).Missing();
    const int64_t steps = StepsFor(static_cast<int64_t>(unread.size()), view.batches);
    part_ = Deal(std::move(unread), view.batches, view.rank, {1, c_.turn, epoch});
    return EpochShare{static_cast<uint64_t>(steps)};
  }

  absl::StatusOr<StepOutcome> Step(uint64_t step) override {
    // All wait here, so that the kill meets a job that is under way.
    trace_.held = c_.turn == 0 && step == kStepOfKill;
    while (trace_.held && !released_) {
      GG_RETURN_IF_ERROR(c_.may_continue());
      absl::SleepFor(absl::Milliseconds(1));
    }
    GG_RETURN_IF_ERROR(exchange_->BeginStep(c_.numbers->done()));
    GG_RETURN_IF_ERROR(exchange_->BlockNeeded(0));
    const Flat gradient = arena_.gradients();
    std::fill(gradient.begin(), gradient.end(), 0.0f);
    std::vector<SampleId> batch;
    for (; !part_.empty() && batch.size() < kPointsPerStep; part_.pop_back()) {
      batch.push_back(part_.back());
      for (size_t i = 0; i < 2; ++i)
        gradient[i] += (arena_.weights()[i] - Coordinate(batch.back(), i)) / kPointsPerStep;
    }
    GG_RETURN_IF_ERROR(exchange_->GradientReady(0));
    GG_ASSIGN_OR_RETURN(const ExchangeStats stats, exchange_->EndStep(c_.numbers->done()));
    for (const SampleId id : batch) {
      c_.state->standing.read.try_emplace(epoch_, kPoints).first->second.Insert(id);
      trace_.read[epoch_].insert(id);
    }
    return StepOutcome{.learning_rate = Rate(), .exchange = stats};
  }

  absl::Status Evaluate(ConstFlat, EpochSummary&) override { return absl::OkStatus(); }
  void CloseEpoch(uint64_t epoch) override { c_.state->standing.epoch = epoch + 1; }
  absl::Status Finish(bool, TrainingResult&) override {
    trace_.weights = {arena_.weights()[0], arena_.weights()[1]};
    return absl::OkStatus();
  }
  void StopWaiting() override { released_ = true; }

 private:
  float Rate() const { return 0.2f / static_cast<float>(1 + epoch_); }

  ParamArena& arena_;
  const StepperContext c_;
  Trace& trace_;
  ExchangeStrategy* exchange_ = nullptr;
  uint64_t epoch_ = 0;
  std::vector<SampleId> part_;
  std::atomic<bool> released_ = false;
};

class Quadratic final : public Workload {
 public:
  Quadratic(const WorkloadRequest& request, Trace& trace)
      : spec_(request.spec.train),
        device_(request.device),
        stream_(device_.MakeStream().value()),
        arena_(
            ParamArena::Create(device_, {{.name = "w", .tensors = {{.name = "w", .shape = {2}}}}})
                .value()),
        trace_(trace) {
    arena_->weights()[0] = arena_->weights()[1] = 10;
  }

  Device& device() override { return device_; }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t samples() const override { return kPoints; }
  int64_t batch_size() const override { return kPointsPerStep; }
  ShareRule share_rule() const override { return {}; }
  WorkloadFacts facts() const override { return {}; }
  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& batches) const override {
    return PlanTraining(spec_, kPoints, batches);
  }
  absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) override {
    return std::make_unique<QuadraticStepper>(*arena_, context, trace_);
  }
  ExtraState extra_state() override {
    return {[this](bool) { return Spilled(trace_.name); },
            [this](const SpillFile& state) {
              trace_.name = TextOf(state);
              return absl::OkStatus();
            }};
  }

 private:
  const TrainSpec spec_;
  Device& device_;
  const std::unique_ptr<Stream> stream_;
  const std::unique_ptr<ParamArena> arena_;
  Trace& trace_;
};

class QuadraticJob : public ::testing::TestWithParam<std::string> {};

TEST_P(QuadraticJob, FindsTheMeanThroughAKillAndAJoin) {
  JobSpec spec = SmallJob();
  spec.train.epochs = kQuadraticEpochs;
  spec.exchange.algorithm = GetParam();
  const auto wire = MakeInprocNetwork();
  std::array<Trace, 4> traces;
  std::vector<std::unique_ptr<TestWorker>> workers;
  for (Trace& trace : traces) {
    trace.name = absl::StrCat("w", workers.size());
    workers.push_back(
        std::make_unique<TestWorker>(wire->MakeTransport({}), trace.name, Placement(), RealClock(),
                                     [&trace](const WorkloadRequest& request) {
                                       return std::make_unique<Quadratic>(request, trace);
                                     }));
  }
  const View first{1, {workers[0]->member(), workers[1]->member(), workers[2]->member()}};
  for (Rank rank = 0; rank < 4; ++rank) {
    gossipgrad::v1::Assign assign = Assignment(spec, first, rank < 3 ? rank : -1);
    assign.set_joins(rank == 3);
    workers[static_cast<size_t>(rank)]->orders().Assign(assign);
  }
  for (const auto& worker : workers) ASSERT_TRUE(worker->Next().has_prepared());
  for (size_t i = 0; i < 3; ++i) workers[i]->orders().Begin(BeginOf("job-1", 1));
  const absl::Time deadline = absl::Now() + absl::Minutes(1);
  while (!(traces[0].held && traces[1].held && traces[2].held)) {
    ASSERT_LT(absl::Now(), deadline);
    absl::SleepFor(absl::Milliseconds(1));
  }

  workers.erase(workers.begin() + 1);
  const View second{2, {workers[0]->member(), workers[1]->member(), workers[2]->member()}};
  for (Rank rank = 0; rank < 3; ++rank) {
    gossipgrad::v1::NewView order;
    order.set_job_id("job-1");
    *order.mutable_view() = ToProto(second);
    order.set_rank(rank);
    workers[static_cast<size_t>(rank)]->orders().NewView(order);
  }
  for (const auto& worker : workers) {
    const auto end =
        worker->NextBut([](const auto& m) { return !m.has_finished() && !m.has_failed(); });
    ASSERT_TRUE(end.has_finished()) << end.ShortDebugString();
  }
  workers.clear();

  EXPECT_EQ(traces[3].name, "w0") << "the joining worker has a member's extra state";
  EXPECT_FALSE(traces[3].read.contains(0));
  EXPECT_EQ(traces[3].weights, traces[0].weights);
  EXPECT_NEAR(traces[0].weights.at(0), 0, 0.02);
  EXPECT_NEAR(traces[0].weights.at(1), 2, 0.02);
  for (uint64_t epoch = 0; epoch < kQuadraticEpochs; ++epoch) {
    std::set<SampleId> all;
    for (Trace& trace : traces) all.merge(trace.read[epoch]);
    EXPECT_EQ(all.size(), size_t{kPoints}) << "epoch " << epoch;
  }
}

INSTANTIATE_TEST_SUITE_P(Algorithms, QuadraticJob, ::testing::Values("gossip-grad", "allreduce"));

}  // namespace
}  // namespace gg
