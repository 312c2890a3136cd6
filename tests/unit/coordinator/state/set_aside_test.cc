// SPDX-License-Identifier: Apache-2.0
//
// Which machines the coordinator sets aside, and how they come back.
#include "core/spec/script_rules.h"
#include "gmock/gmock.h"
#include "tests/unit/coordinator/state/pool_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class SetAsideTest : public PoolTest {
 protected:
  void UseScript() {
    spec_.script.command = {"python", "train.py"};
    ApplyScriptDefaults(&spec_);
  }
  // Returns the seconds until the machine leaves the job, or 60.
  double SecondsAsMember(size_t index) {
    const absl::Time start = now_;
    while (IsMember(index) && now_ < start + absl::Seconds(60)) Steps(1);
    return absl::ToDoubleSeconds(now_ - start);
  }
  // The machine stands still for 2 s of every 5.
  void Stall(size_t index, int times) {
    for (int i = 0; i < times && IsMember(index); ++i) {
      machines_[index].stall = 2;
      Steps(1);
      Run(3);
    }
  }
};

TEST_F(SetAsideTest, AMachineWhoseLeastShareTakesTooLongLeavesWithoutAWarning) {
  batch_ = 4;
  StartPool({1, 1, 1, 0.1});
  EXPECT_LT(SecondsAsMember(3), 6);
  EXPECT_THAT(Notes("SetAside"), ElementsAre(AllOf(HasSubstr("worker w4"), HasSubstr("least share"),
                                                   HasSubstr("tried again in"))));
  EXPECT_TRUE(sent_.back().left_in_order);
  EXPECT_THAT(Notes("Shares"), IsEmpty());
  EXPECT_EQ(Warnings(), 0);
  EXPECT_EQ(job().restarts + job().interruptions, 0);
  EXPECT_THAT(state_.workers.at("w4").failed_jobs, IsEmpty());
}

TEST_F(SetAsideTest, NobodyLeavesALoopWhoseLengthTheScriptReliesOn) {
  batch_ = 4;
  loop_steps_ = 1000;
  StartPool({1, 1, 1, 0.1});
  Run(60);
  EXPECT_THAT(Notes("SetAside"), IsEmpty());
}

TEST_F(SetAsideTest, AMachineWhoseTimeDoesNotFallLeavesAfterOneChangeOfShares) {
  batch_seconds_ = 0.02;
  StartPool({1, 1, 1, 1});
  Run(5);
  machines_[3].fixed_seconds = 0.08;
  EXPECT_LT(SecondsAsMember(3), 5);
  EXPECT_THAT(Notes("Shares"), SizeIs(1));
}

TEST_F(SetAsideTest, AMachineIsTriedEverMoreRarelyAndStaysOnceItIsFast) {
  rule_.least_batch = 0;
  StartPool({1, 1, 1, 0.5});
  Run(110);
  EXPECT_THAT(Notes("SetAside"), ElementsAre(HasSubstr("in 10s"), HasSubstr("in 20s"),
                                             HasSubstr("in 40s"), HasSubstr("in 1m20s")));
  machines_[3].speed = 1;
  Run(120);
  EXPECT_TRUE(IsMember(3));
  EXPECT_THAT(Notes("SetAside"), SizeIs(4));
}

TEST_F(SetAsideTest, MachinesThatAreEquallySlowLeaveTogether) {
  rule_.least_batch = 0;
  StartPool({1, 0.25, 1, 0.9, 0.25});
  SecondsAsMember(1);
  EXPECT_EQ(job().view_size, 3);
  EXPECT_TRUE(IsMember(3));
}

TEST_F(SetAsideTest, AMachineStaysWhileItAddsMoreThanItCosts) {
  rule_.least_batch = 0;
  StartPool({1, 1, 1, 0.72});
  Run(60);
  EXPECT_EQ(views_, 0);
}

TEST_F(SetAsideTest, OneFreezeIsNoReasonButTheNextIs) {
  StartPool({1, 1, 1, 1});
  Run(5);
  machines_[2].freezes = true;
  Stall(2, 1);
  Run(30);
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  Stall(2, 1);
  ASSERT_EQ(views_, 0);
  machines_[2].stall = 2;
  EXPECT_LT(SecondsAsMember(2), 1.5);
  EXPECT_FALSE(sent_.back().left_in_order);
  EXPECT_THAT(Notes("SetAside"), ElementsAre(HasSubstr("stands still")));
}

TEST_F(SetAsideTest, AScriptThatStallsBesideALiveWorkerLeavesUnlessItIsTheWriter) {
  UseScript();
  StartPool({1, 1, 1, 1});
  Stall(0, 10);
  EXPECT_EQ(views_, 0);
  Stall(1, 10);
  EXPECT_FALSE(IsMember(1));
  EXPECT_THAT(Notes("Shares"), IsEmpty());
}

TEST_F(SetAsideTest, TheWriterLeavesOnlyForALargeGain) {
  UseScript();
  rule_.least_batch = 0;
  StartPool({0.62, 1, 1, 1});
  Run(30);
  EXPECT_TRUE(IsMember(0));
  machines_[0].speed = 0.3;
  EXPECT_LT(SecondsAsMember(0), 10);
}

TEST_F(SetAsideTest, AWorkerThatDrawsItsOwnBatchesLeavesOnlyAsAStraggler) {
  draws_own_batches_ = true;
  rule_.least_batch = 0;
  batch_ = 1;
  StartPool({1, 1, 1, 0.4});
  Run(30);
  EXPECT_EQ(views_, 0);
  machines_[3].speed = 0.2;
  EXPECT_LT(SecondsAsMember(3), 10);
}

TEST_F(SetAsideTest, NobodyLeavesAJobThatNeedsAll) {
  spec_.workers.min_left = 4;
  rule_.least_batch = 0;
  StartPool({1, 1, 1, 0.1});
  Run(30);
  EXPECT_EQ(views_, 0);
}

TEST_F(SetAsideTest, NobodyLeavesNearTheEnd) {
  total_steps_ = 20;
  rule_.least_batch = 0;
  StartPool({1, 1, 1, 0.1});
  Steps(19);
  EXPECT_EQ(views_, 0);
}

TEST_F(SetAsideTest, ALossBringsTheMachineBackAndDoesNotFailTheJob) {
  spec_.workers.min_left = 3;
  rule_.least_batch = 0;
  StartPool({1, 1, 1, 0.1});
  ASSERT_LT(SecondsAsMember(3), 10);
  Feed(input::WorkerLeaving{From(workers_[1]), "preempted"});
  ASSERT_EQ(job().state, JobState::kRunning);
  Run(5);
  EXPECT_TRUE(IsMember(3));
}

}  // namespace
}  // namespace gg
