// SPDX-License-Identifier: Apache-2.0
//
// Everything around a StepLoop: parts that write down what is called and let time pass.
// Thread-safety: none, a test runs on one thread.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_STEP_WORLD_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_STEP_WORLD_H_

#include <cstdlib>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/support/fake_clock.h"
#include "worker/engine/step_loop.h"

namespace gg {

inline absl::Duration Ms(int n) {
  return absl::Milliseconds(n);
}

class FakeReporter : public Reporter {
 public:
  void OnProgress(const TrainProgress&) override {}
  void OnEpoch(const EpochSummary&) override {}
  void OnIncident(const PartnerIncident&) override {}
  void OnBadRecord(uint64_t, const std::string&) override {}
  void OnRingTrouble(uint64_t step, const absl::Status& why) override {
    troubles.push_back(absl::StrCat(step, ": ", why.message()));
  }
  std::vector<std::string> troubles;
};

// All parts of a step in one object: they write down what is called and let time pass.
class FakeWorld : public BatchSource,
                  public SampleRing,
                  public Network,
                  public ExchangeStrategy,
                  public StragglerControl {
 public:
  explicit FakeWorld(FakeClock& fake_clock) : clock(fake_clock) {}

  void ScaleLoss(const float*) override {}
  std::string PlanText() const override { return "no plan"; }
  absl::StatusOr<model::Graph> Snapshot() const override { return model::Graph(); }

  // BatchSource
  void StartNext(uint64_t step) override { Called(absl::StrCat("StartNext", step), Ms(1)); }
  absl::StatusOr<Batch> Next(uint64_t step, absl::Duration) override {
    Called(absl::StrCat("Next", step), Ms(2));
    return Batch{x, labels, slots};
  }
  int QueueDepth() override {
    return !calls.empty() && absl::StartsWith(calls.back(), "StartNext") ? 1 : 0;
  }

  // SampleRing
  absl::Status Begin(absl::Span<const int64_t> used) override {
    Called(absl::StrCat("Begin[", absl::StrJoin(used, ","), "]"), Ms(3));
    return absl::OkStatus();
  }
  absl::Status Commit() override {
    Called("Commit", Ms(4));
    return commit_status;
  }
  absl::Status Drain(absl::Duration) override {
    Called("Drain", Ms(6));
    return drain_status;
  }
  TradeStats stats() const override { return trade_stats; }

  // Network of two blocks
  ParamArena& arena() override { std::abort(); }  // the loop has no business there
  Stream& stream() override { std::abort(); }
  int64_t batch_size() const override { return 2; }
  absl::StatusOr<LossResult> Forward(uint64_t, ConstFlat, Targets,
                                     gg::BlockNeeded needed) override {
    for (const BlockIndex b : {1, 0}) {
      if (absl::Status s = needed(b); !s.ok()) return s;
      Called(absl::StrCat("forward", b), Ms(10));
    }
    return LossResult{loss_sum, 1};
  }
  absl::Status Backward(gg::GradientReady ready) override {
    for (const BlockIndex b : {0, 1}) {
      Called(absl::StrCat("backward", b), Ms(20));
      if (absl::Status s = ready(b); !s.ok()) return s;
    }
    return absl::OkStatus();
  }
  absl::StatusOr<LossResult> Evaluate(ConstFlat, Targets) override { return LossResult{}; }

  // ExchangeStrategy
  absl::Status BeginStep(uint64_t step) override {
    Called(absl::StrCat("BeginStep", step), Ms(1));
    return absl::OkStatus();
  }
  absl::Status BlockNeeded(BlockIndex b) override {
    Called(absl::StrCat("needed", b), Ms(100));
    return absl::OkStatus();
  }
  absl::Status GradientReady(BlockIndex b) override {
    Called(absl::StrCat("ready", b), Ms(30));
    const PhaseTimer::Scope scope(*phases, Phase::kOptimizer);
    Called(absl::StrCat("update", b), Ms(7));
    return absl::OkStatus();
  }
  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    Called(absl::StrCat("EndStep", step), Ms(5));
    return exchange_stats;
  }
  absl::StatusOr<ExchangeStats> Settle() override { return ExchangeStats{}; }
  StragglerControl& stragglers() override { return *this; }
  void MarkIdle() override { Called("StandAside", absl::ZeroDuration()); }
  void AllMet() override { Called("AllMet", absl::ZeroDuration()); }
  absl::StatusOr<double> AverageReplicas(absl::Time) override { return 0.0; }
  void Abort(absl::Status) override {}

  StepLoop MakeLoop(PhaseTimer& timer, MetricSink& metrics, uint64_t total,
                    uint64_t steps_per_epoch = 100, GradientClip* clip = nullptr,
                    LossScaler* scaler = nullptr) {
    phases = &timer;
    StepLoopParts parts;
    parts.source = this;
    parts.ring = this;
    parts.network = this;
    parts.clip = clip;
    parts.scaler = scaler;
    parts.exchange = this;
    parts.phases = &timer;
    parts.clock = &clock;
    parts.metrics = &metrics;
    parts.reporter = &reporter;
    parts.is_leaving = [this] { return is_leaving; };
    parts.total_steps = total;
    parts.steps_per_epoch = steps_per_epoch;
    return StepLoop(parts);
  }

  FakeClock& clock;
  PhaseTimer* phases = nullptr;
  bool is_leaving = false;
  std::vector<float> x = {1, 2};
  std::vector<int32_t> labels = {0, 1};
  std::vector<int64_t> slots = {5, 9};
  double loss_sum = 3;
  absl::Status commit_status, drain_status;
  TradeStats trade_stats;
  FakeReporter reporter;
  ExchangeStats exchange_stats;
  std::vector<std::string> calls;

 private:
  void Called(std::string what, absl::Duration takes) {
    calls.push_back(std::move(what));
    clock.Advance(takes);
  }
};

class PhaseSink : public MetricSink {
 public:
  void Add(CounterId id, double amount, LabelValues labels) override {
    if (id == CounterId::kStepPhaseSeconds) phases[std::string(labels.values().at(0))] += amount;
    if (id == CounterId::kNonFinite) ++nonfinite;
    if (id == CounterId::kRingWaitSeconds) ring_wait += amount;
  }
  void Set(GaugeId id, double value, LabelValues) override {
    if (id == GaugeId::kDataQueueDepth) depths.push_back(value);
    if (id == GaugeId::kLossScale) loss_scales.push_back(value);
  }
  void Observe(HistogramId id, double value, LabelValues) override {
    if (id == HistogramId::kStepDuration) durations.push_back(value);
  }
  std::map<std::string, double> phases;
  std::vector<double> durations, depths, loss_scales;
  int nonfinite = 0;
  double ring_wait = 0;
};

struct StepFixture {
  FakeClock clock;
  PhaseTimer timer{clock};
  FakeWorld world{clock};
  PhaseSink sink;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_STEP_WORLD_H_
