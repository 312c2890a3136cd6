// SPDX-License-Identifier: Apache-2.0
#include "worker/train/progress_meter.h"

#include <gtest/gtest.h>

#include "tests/support/sim_clock.h"
#include "worker/train/step_numbers.h"

namespace gg {
namespace {

class NoReports final : public Reporter {
 public:
  void OnProgress(const TrainProgress&) override {}
  void OnEpoch(const EpochSummary&) override {}
  void OnIncident(const PartnerIncident&) override {}
  void OnRingTrouble(uint64_t, const absl::Status&) override {}
  void OnBadRecord(uint64_t, const std::string&) override {}
};

TEST(PhaseTimer, EvaluationCountsAcrossViewsSinceTheLastRestore) {
  SimClock clock;
  PhaseTimer restored(clock, {.wall = absl::Hours(1)});
  restored.AddWaitBetweenSteps(absl::Seconds(3));
  restored.AddEvaluation(absl::Seconds(1));
  EXPECT_DOUBLE_EQ(restored.evaluation_ratio(), 0.25);
  PhaseTimer next(clock, restored.totals());
  next.AddEvaluation(absl::Seconds(2));
  EXPECT_DOUBLE_EQ(next.evaluation_ratio(), 0.5);
}

TEST(ProgressMeter, APauseDuringAWaitIsTheWorkersOwnTime) {
  SimClock clock(absl::Hours(1));
  NoReports reporter;
  absl::Duration paused, core_wait;
  ProgressMeter meter(
      clock, reporter, 100, 10, 1, [&] { return paused; }, [&] { return core_wait; });
  PhaseTimer phases(clock);
  const auto step = [&](uint64_t position) {
    phases.Enter(Phase::kForward);
    clock.Compute(absl::Milliseconds(100));
    phases.Enter(Phase::kCommWait);
    clock.Compute(absl::Milliseconds(900));
    phases.Enter(Phase::kOther);
    meter.AfterStep(position, 0, 1, 1, {}, -1, phases);
  };
  const auto run = [&] {
    phases.Start();
    meter.Begin(phases);
    step(1);
    EXPECT_EQ(meter.last().measured_steps, 0u);
    step(6);  // positions that are skipped are no samples
    EXPECT_EQ(meter.last().measured_steps, 1u);
    EXPECT_NEAR(meter.last().step_seconds, 0.1, 1e-9);
    EXPECT_NEAR(meter.last().samples_per_second, 10, 1e-9);
    paused += absl::Milliseconds(800);
    core_wait += absl::Milliseconds(850);  // the pause, and 50 ms of busy cores
    step(7);
    EXPECT_NEAR(meter.last().step_uncontended_seconds, 0.75, 1e-9);
    EXPECT_NEAR(meter.last().step_seconds, 0.8, 1e-9);
    EXPECT_NEAR(meter.last().step_wait_seconds, 0.2, 1e-9);
    phases.Stop();
    phases.AddWaitBetweenSteps(absl::Seconds(6));
    phases.Start();
    step(8);
    EXPECT_NEAR(meter.last().step_wait_seconds, 0.9, 1e-9);
    EXPECT_NEAR(meter.last().comm_wait_ratio, (4 * 0.9 + 6) / (4 + 6), 1e-9);
    for (uint64_t position = 9; position < 29; ++position) step(position);
    EXPECT_NEAR(meter.last().samples_per_second, 24 * 10.0 / (24 + 6), 0.3);
  };
  ASSERT_TRUE(clock.Run({run}).ok());
}

TEST(ProgressMeter, AWaitThatHidesTheLoaderIsTheWorkersOwnTime) {
  SimClock clock(absl::Hours(1));
  NoReports reporter;
  ProgressMeter meter(clock, reporter, 100, 10, 1);
  PhaseTimer phases(clock);
  const auto run = [&] {
    phases.Start();
    phases.AddLoading(absl::Seconds(9));  // in an earlier view
    meter.Begin(phases);
    uint64_t position = 0;
    for (const auto& [loading, own] : {std::pair(0.05, 0.1), {0.6, 0.6}, {2.0, 1.0}}) {
      phases.Enter(Phase::kForward);
      clock.Compute(absl::Milliseconds(100));
      phases.Enter(Phase::kCommWait);
      clock.Compute(absl::Milliseconds(900));
      phases.Enter(Phase::kOther);
      phases.AddLoading(absl::Seconds(loading));
      meter.AfterStep(++position, 0, 1, 1, {}, -1, phases);
      EXPECT_NEAR(meter.last().step_seconds, own, 1e-9);
      EXPECT_NEAR(meter.last().step_data_seconds, own - 0.1, 1e-9);
      EXPECT_NEAR(meter.last().step_wait_seconds, 1 - own, 1e-9);
    }
  };
  ASSERT_TRUE(clock.Run({run}).ok());
}

TEST(StepNumbers, KnowsTheLastStepsHoweverManyHaveSkipped) {
  StepNumbers numbers;
  for (uint64_t step = 1; step <= 1000; ++step) {
    numbers.Done();
    numbers.GoOnAt(5 * step);
  }
  EXPECT_EQ(numbers.PositionOf(999), 4995u);
  EXPECT_LT(numbers.PositionOf(0), 4995u);
}

}  // namespace
}  // namespace gg
