// SPDX-License-Identifier: Apache-2.0
//
// How the coordinator finds stragglers, and shares the samples out among the workers.
#include "coordinator/state/tuning/shares.h"
#include "core/checkpoint_id.h"
#include "gmock/gmock.h"
#include "tests/unit/coordinator/state/tuning_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Ge;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Le;
using ::testing::SizeIs;

TEST_F(TuningTest, AHealthyJobStaysInLockStepThroughAPauseOfAll) {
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

TEST_F(TuningTest, ASlowWorkerGetsItsShareAndThenTheFullOneAgain) {
  total_steps_ = 10000;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), ElementsAre(HasSubstr("worker w4")));
  EXPECT_THAT(Notes("NoWait"), ElementsAre(AllOf(HasSubstr("w4"), HasSubstr("bit-reproducible"))));
  EXPECT_THAT(tuning().shares, ElementsAre(Ge(61), Ge(61), Ge(61), AllOf(Ge(12), Le(14))));
  ASSERT_THAT(sent_, SizeIs(4));
  for (const command::NewView& view : sent_) EXPECT_EQ(*view.tuning, tuning());
  Train(20);
  EXPECT_EQ(views_, 1);
  workers_[3].step_seconds = 0.02;
  Train(10);
  EXPECT_THAT(tuning().shares, Each(Ge(60)));
  EXPECT_LE(views_, 3);
  EXPECT_THAT(Notes("StragglerRecovered"), SizeIs(1));
  EXPECT_EQ(job().interruptions, 0);
}

TEST_F(TuningTest, AScriptThatNeedsLockStepGetsItForGood) {
  StartWithStraggler();
  ASSERT_TRUE(tuning().no_wait());
  for (int i = 0; i < 2; ++i) {
    input::WorkerIncident incident;
    incident.from = From(workers_[0]);
    incident.about = About();
    incident.reason = "lock-step";
    incident.detail = "it averages";
    Feed(incident);
    EXPECT_FALSE(tuning().no_wait());  // at once, since a script that waits reports no progress
    Train(10);
    EXPECT_FALSE(tuning().no_wait());
  }
  EXPECT_EQ(views_, 2);
  EXPECT_THAT(Notes("LockStepNeeded"), ElementsAre("it averages"));
}

TEST_F(TuningTest, APauseEndsNoWaitOnlyIfMembersAreCheckpointsApart) {
  spec_.checkpoint.folder = "/checkpoints";
  StartWithStraggler();
  Feed(input::PauseJob{"job", ""});
  for (const uint64_t number : {1u, 2u}) {
    EXPECT_TRUE(tuning().no_wait());
    Feed(input::WorkerCheckpointed{
        From(workers_[0]),
        About(),
        {.name = NameOf(CheckpointId{number, job().view}), .workers = 4, .error = ""}});
    Train(10);
  }
  EXPECT_FALSE(tuning().no_wait());
  EXPECT_THAT(Notes("LockStep"), ElementsAre(HasSubstr("to pause")));
}

TEST_F(TuningTest, TheCalmTimeBeforeLockStepDoubles) {
  StartWithStraggler();
  for (const double calm : {60, 120}) {
    workers_[3].step_seconds = 0.02;
    Train(calm);
    EXPECT_TRUE(tuning().no_wait());
    Train(15);
    EXPECT_EQ(tuning(), ExchangeTuning());
    workers_[3].step_seconds = 0.1;
    Train(4);
  }
  EXPECT_THAT(Notes("LockStep"), SizeIs(2));
}

TEST_F(TuningTest, AWorkerThatFreezesNowAndThenSettles) {
  total_steps_ = 4000;  // the smallest tolerance of drift
  Start();
  Train(6);
  for (int i = 0; i < 12; ++i) {
    const int before = views_;
    Freeze(1, 2);
    EXPECT_EQ(views_, before);
    Train(3);
    ASSERT_THAT(tuning().shares, SizeIs(4));
    EXPECT_NEAR(tuning().shares[1], 0.6 * 64, 4);
  }
  EXPECT_LE(views_, 2);
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_THAT(Notes("StragglerRecovered"), IsEmpty());
}

TEST_F(TuningTest, RebalancingDoesNotFloodTheEvents) {
  total_steps_ = 20000;
  StartWithStraggler();
  for (int i = 0; i < 14; ++i) {
    workers_[3].step_seconds = i % 2 == 0 ? 0.02 : 0.1;
    Train(16);
  }
  EXPECT_GT(views_, 12);
  EXPECT_THAT(Notes("Rebalanced"), SizeIs(10));
}

TEST_F(TuningTest, ADeterministicJobOnlyNamesItsStraggler) {
  spec_.train.deterministic = true;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, EvictionWaitsTenSecondsInLockStep) {
  spec_.workers.stragglers = "evict";
  spec_.workers.min_left = 1;
  StartWithStraggler();
  Train(6);
  EXPECT_EQ(views_, 0);
  Train(1.5);
  EXPECT_THAT(Notes("WorkerEvicted"), SizeIs(1));
  EXPECT_EQ(tuning(), ExchangeTuning());
}

TEST_F(TuningTest, NoViewIsMadeInTheLastMoments) {
  total_steps_ = 526;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, NoViewIsMadeWhileAWorkerJoins) {
  Start();
  Train(10);
  Register({"joiner", 99});
  workers_[3].step_seconds *= 5;
  Train(5);
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, SharesFollowTheirWorkers) {
  StartWithStraggler();
  const int64_t slow = tuning().shares[3];
  Feed(input::WorkerLeaving{From(workers_[0]), ""});
  EXPECT_THAT(tuning().shares, ElementsAre(Ge(61), Ge(61), AllOf(Ge(slow), Le(slow + 1))));
  AddWorker();
  Prepare(workers_.back());
  EXPECT_THAT(sent_.back().tuning->shares, ElementsAre(Ge(61), Ge(61), Le(slow + 1), Ge(61)));

  const WorkerInfo straggler = job().members[2].worker;
  EXPECT_EQ(CarriedTuning(job(), {&straggler}), ViewTuning());
  EXPECT_THAT(SharesOf({1, 1000}), ElementsAre(1, 64));
}

TEST_F(TuningTest, ARestartedCoordinatorSendsTheSameTuning) {
  StartWithStraggler();
  const ExchangeTuning before = tuning();
  const ClusterOptions options = state_.options;
  state_ = ClusterState();
  state_.options = options;
  for (const Event& event : stored_) Apply(event, &state_);
  Feed(input::Recovered{});
  sent_.clear();
  Register(workers_[0], job().view - 1);
  ASSERT_THAT(sent_, SizeIs(1));
  EXPECT_EQ(*sent_[0].tuning, before);
  Apply(event::JobPutBack{"j", now_, "all are gone", "", /*restarts=*/true}, &state_);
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
