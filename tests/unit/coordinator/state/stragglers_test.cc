// SPDX-License-Identifier: Apache-2.0
//
// How the coordinator finds stragglers.
#include "gmock/gmock.h"
#include "tests/unit/coordinator/state/tuning_fixture.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(TuningTest, AHealthyJobNamesNobodyAfterAPauseOfAll) {
  Start();
  Train(10);
  for (ModelledWorker& w : workers_) w.frozen = true;
  Train(3);
  for (ModelledWorker& w : workers_) {
    w.frozen = false;
    w.unreported.steps += 1;
    Report(w);
    now_ += absl::Milliseconds(250);
  }
  Train(10);
  EXPECT_THAT(Notes("Straggler"), IsEmpty());
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, AStragglerIsNamedUntilItHasRecovered) {
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), ElementsAre(HasSubstr("worker w4")));
  workers_[3].step_seconds = 0.02;
  Train(10);
  EXPECT_THAT(Notes("StragglerRecovered"), SizeIs(1));
}

TEST_F(TuningTest, EvictionWaitsTenSeconds) {
  spec_.workers.stragglers = "evict";
  spec_.workers.min_left = 1;
  StartWithStraggler();
  Train(6);
  EXPECT_EQ(views_, 0);
  Train(1.5);
  EXPECT_THAT(Notes("WorkerEvicted"), SizeIs(1));
  EXPECT_EQ(tuning(), ExchangeTuning());
}

TEST_F(TuningTest, AStragglerKeepsItsSlownessWhileItIsNamed) {
  Start();
  Train(10);
  Freeze(3, 2.5);
  Train(4);
  ASSERT_EQ(job().members[3].slow_cause, "compute");
  EXPECT_GT(job().members[3].pace.slowness, 1.5);
}

TEST_F(TuningTest, OneLongWaitIsNoSlowness) {
  Start();
  Train(10);
  now_ += absl::Seconds(3);
  workers_[0].unreported = {1, workers_[0].step_seconds, 0, 3};
  Report(workers_[0]);
  EXPECT_NEAR(job().members[0].pace.slowness, 1, 0.2);
}

}  // namespace
}  // namespace gg
