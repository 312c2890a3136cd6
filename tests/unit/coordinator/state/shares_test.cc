// SPDX-License-Identifier: Apache-2.0
//
// How the coordinator shares the steps of a job among unequal machines.
#include "coordinator/state/tuning/shares.h"

#include <tuple>

#include "gmock/gmock.h"
#include "tests/unit/coordinator/state/pool_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

std::vector<double> RentedPool() {
  std::vector<double> speeds;
  for (int i = 0; i < 4; ++i) speeds.insert(speeds.end(), {1, 1.73, 2.58, 4.72});
  return speeds;
}

// The parameters are the seconds of a batch, and whether the job has a global batch.
class AnyLoopTest : public PoolTest, public testing::WithParamInterface<std::tuple<double, bool>> {
 protected:
  void StartLoop(const std::vector<double>& speeds) {
    batch_seconds_ = std::get<0>(GetParam());
    if (std::get<1>(GetParam())) rule_.global_batch = batch_ * std::ssize(speeds);
    StartPool(speeds);
  }
};
INSTANTIATE_TEST_SUITE_P(Loops, AnyLoopTest,
                         testing::Combine(testing::Values(0.1, 0.5, 5.0), testing::Bool()));

TEST_P(AnyLoopTest, ARentedPoolReachesItsSummedSpeedWithOneView) {
  std::vector<double> speeds = RentedPool();
  for (double& speed : speeds) speed /= 4.72;
  StartLoop(speeds);
  EXPECT_LE(StepsToNextView(), 5);
  Steps(2);
  EXPECT_GT(Steps(60), 0.9 * SummedSpeed());
  EXPECT_EQ(views_, 1);
  EXPECT_EQ(Warnings(), 0);
  EXPECT_NEAR(SpeedOf(job().members[3]) / SpeedOf(job().members[0]), 4.72, 0.3);
}

TEST_P(AnyLoopTest, OneFastMachineAmongManySlowOnesIsUsed) {
  std::vector<double> speeds(16, 0.25);
  speeds[5] = 1;
  StartLoop(speeds);
  Steps(10);
  EXPECT_GT(Steps(50), 0.9 * SummedSpeed());
  EXPECT_EQ(views_, 1);
}

TEST_P(AnyLoopTest, SharesFollowAChangeOfSpeedWithinTenSteps) {
  StartLoop({1, 1, 1, 1});
  Steps(100);
  for (const double speed : {0.5, 0.2, 0.6, 1.0}) {
    SCOPED_TRACE(speed);
    machines_[2].speed = speed;
    Steps(10);
    EXPECT_GT(Steps(40), 0.88 * SummedSpeed());
  }
  EXPECT_THAT(tuning().shares, IsEmpty());
  EXPECT_LE(views_, 5);
  EXPECT_EQ(Warnings(), 0);
}

TEST_P(AnyLoopTest, AFixedPartOfTheStepNeitherMakesSharesSwingNorKeepsThem) {
  fixed_seconds_ = std::get<0>(GetParam());
  noise_ = 0.05;
  StartLoop({1, 1, 1, 0.25});
  Steps(250);
  EXPECT_LE(views_, 3);
  const auto own = [&](Rank rank) { return job().members[rank].pace.typical_step; };
  EXPECT_NEAR(own(3) / own(0), 1, 0.2);
  machines_[3].speed = 1;
  Steps(100);
  EXPECT_THAT(tuning().shares, IsEmpty());
  EXPECT_LE(views_, 7);
}

// The parameters are the workers and the noise.
class NoiseTest : public PoolTest, public testing::WithParamInterface<std::tuple<int, double>> {};
INSTANTIATE_TEST_SUITE_P(Pools, NoiseTest,
                         testing::Combine(testing::Values(2, 4, 16), testing::Values(0.03, 0.3)));

TEST_P(NoiseTest, EqualMachinesNeverGetShares) {
  noise_ = std::get<1>(GetParam());
  long_step_chance_ = 0.01;
  batch_seconds_ = 0.2;
  StartPool(std::vector<double>(std::get<0>(GetParam()), 1));
  Steps(300);
  for (Machine& machine : machines_) machine.speed = 0.4;
  Steps(50);
  EXPECT_EQ(views_, 0);
}

TEST_P(NoiseTest, UnequalMachinesKeepTheirShares) {
  noise_ = std::get<1>(GetParam());
  long_step_chance_ = 0.01;
  std::vector<double> speeds = RentedPool();
  speeds.resize(std::get<0>(GetParam()));
  batch_seconds_ = 1;
  StartPool(speeds);
  Steps(300);
  EXPECT_THAT(tuning().shares, Not(IsEmpty()));
  EXPECT_LE(views_, noise_ < 0.1 ? 1 : 4);
}

TEST_F(PoolTest, WorkersThatShareCoresUnfairlyAreEqual) {
  StartPool({1, 1, 1, 1, 1});
  for (size_t favoured = 0; favoured < 5; ++favoured) {
    for (size_t i = 0; i < 5; ++i) machines_[i].contention = i == favoured ? 1.2 : 3;
    Steps(60);
  }
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, AMachineThatAnotherProcessCrowdsOutGetsLess) {
  StartPool({1, 1, 1, 1});
  machines_[1].contention = 4;
  Steps(100);
  EXPECT_NEAR(machines_[1].samples, 8, 1);
  EXPECT_EQ(views_, 1);
}

TEST_F(PoolTest, ABusyMomentAmongShortStepsIsNoise) {
  batch_seconds_ = 0.005;
  StartPool({1, 1, 1, 1});
  for (Machine& machine : machines_) {
    machine.speed = 0.5;
    Run(2);
    machine.speed = 1;
    Run(1);
  }
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, OnlyAGainOfAboutFivePerCentCounts) {
  StartPool({1, 1, 1, 0.96});
  Steps(400);
  EXPECT_EQ(views_, 0);
  machines_[3].speed = 0.85;
  Steps(100);
  EXPECT_EQ(views_, 1);
}

TEST_F(PoolTest, OneOfManyThatHasRecoveredGetsItsShareBack) {
  std::vector<double> speeds(32, 1);
  speeds[0] = 0.3;
  speeds[1] = 0.3;
  StartPool(speeds);
  Steps(20);
  machines_[0].speed = 1;
  Steps(15);
  EXPECT_GE(machines_[0].samples, 30);
  EXPECT_LE(machines_[1].samples, 10);
}

TEST_F(PoolTest, AShareThatGainsNothingIsGivenBackForGood) {
  StartPool({1, 1, 1, 1000});
  machines_[3].fixed_seconds = 0.14;
  Steps(400);
  EXPECT_THAT(tuning().shares, IsEmpty());
  EXPECT_EQ(views_, 2);
  EXPECT_TRUE(IsMember(3));
}

TEST_F(PoolTest, NoBatchShrinksWhileTheExchangeTakesMostOfTheStep) {
  exchange_seconds_ = 1;
  StartPool({1, 1, 0.7, 0.5});
  Steps(50);
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, NoBatchShrinksWhileTheLinkHidesTheComputing) {
  spec_.exchange.overlap = "step";
  SetLink(55);  // 0.25 s
  StartPool({1, 1, 0.7, 0.5});
  Steps(50);
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, SharesKeepTheSettingsForTheLink) {
  spec_.exchange.tune = "auto";
  batch_seconds_ = 0.02;
  SetLink(200);
  StartPool({1, 1, 1, 1});
  Run(5);
  machines_[3].speed = 0.2;
  Run(10);
  EXPECT_THAT(tuning().shares, SizeIs(4));
  EXPECT_EQ(tuning().encoding, "int8");
}

TEST_F(PoolTest, AMachineNearTheStragglerFactorCausesNoWarning) {
  batch_seconds_ = 2;
  StartPool({1, 1, 1, 0.32});
  Steps(2);
  machines_[3].speed = 0.35;
  Steps(20);
  EXPECT_EQ(views_, 1);
  EXPECT_EQ(Warnings(), 0);
}

TEST_F(PoolTest, AWaitForARestartSaysNothingAboutSpeeds) {
  StartPool({1, 1, 0.5, 0.25});
  Steps(20);
  machines_[2].stall = 13;
  machines_[3].stall = 13;
  Steps(30);
  EXPECT_EQ(views_, 1);
}

TEST_F(PoolTest, TheEventNamesSpeedsPartsAndGain) {
  noise_ = 0;
  StartPool({1, 0.25, 1, 0.5});
  Steps(20);
  machines_[1].speed = 1;
  Steps(20);
  machines_[3].speed = 1;
  Steps(40);
  EXPECT_THAT(Notes("Shares"),
              ElementsAre(AllOf(HasSubstr("about 175 % more"), HasSubstr("bit-reproducible"),
                                HasSubstr("8 for w2 at 25 %; 16 for w4 at 50 %; 32 for w1, w3 at")),
                          Not(HasSubstr("bit-reproducible")), HasSubstr("equal shares again")));
  EXPECT_EQ(job().interruptions, 0);
}

TEST_F(PoolTest, SharesThatOftenChangeDoNotFloodTheEvents) {
  StartPool({1, 1, 1, 1});
  for (int i = 0; i < 14; ++i) {
    machines_[3].speed = i % 2 == 0 ? 0.4 : 1;
    Steps(20);
  }
  EXPECT_GE(views_, 14);
  EXPECT_THAT(Notes("Shares"), SizeIs(10));
}

TEST_F(PoolTest, CostlyViewsAreRare) {
  view_seconds_ = 5;
  StartPool({1, 1, 1, 1});
  const absl::Time start = now_;
  for (int i = 0; i < 60; ++i) {
    machines_[3].speed = i % 2 == 0 ? 0.6 : 1;
    Steps(20);
  }
  EXPECT_GT(views_, 2);
  EXPECT_LT(views_ * view_seconds_, 0.2 * absl::ToDoubleSeconds(now_ - start));
}

TEST_F(PoolTest, AScriptThatReliesOnItsLengthGetsSharesAtTheEndOfItsLoop) {
  loop_steps_ = 30;
  batch_seconds_ = 0.5;
  StartPool({1, 1, 1, 0.5});
  EXPECT_THAT(StepsToNextView(), AllOf(testing::Ge(28), testing::Le(29)));
}

TEST_F(PoolTest, NoSharesAreOrderedTooLateForTheEndOfALoop) {
  loop_steps_ = 100;
  StartPool({1, 1, 1, 1});
  // The speed changes ever nearer to the end of a loop.
  for (uint64_t first = 85; first < loop_steps_; ++first) {
    Steps(static_cast<int>(2 * loop_steps_ - step_ % loop_steps_ + first));
    machines_[3].speed = machines_[3].speed == 1 ? 0.4 : 1;
    ASSERT_LT(StepsToNextView(300), 300);
    EXPECT_GE(step_ % loop_steps_, 75U) << first;
  }
}

TEST_F(PoolTest, AJoinerGetsTheMedianShareAndSoonItsOwn) {
  spare_places_ = 1;
  rule_.global_batch = 128;
  batch_seconds_ = 0.5;
  StartPool({1, 1, 0.5, 0.5, 0.25});
  Steps(20);
  AddMachine(2);
  Steps(3);
  EXPECT_NEAR(machines_[5].samples, machines_[2].samples, 2);
  Steps(5);
  EXPECT_GT(Steps(20), 0.9 * SummedSpeed());
}

TEST_F(PoolTest, AMachineThatReturnsGetsItsFormerShare) {
  StartPool({1, 1, 1, 0.25});
  Steps(20);
  Feed(input::WorkerLeaving{From(workers_[3]), "preempted"});
  Steps(40);
  ASSERT_THAT(tuning().shares, IsEmpty());
  workers_[3].session = ++sessions_;
  Register(workers_[3]);
  const int before = views_;
  Steps(40);
  EXPECT_NEAR(machines_[3].samples, 8, 1);
  EXPECT_EQ(views_, before + 1);
}

TEST_F(PoolTest, AWorkerThatStillPreparesToJoinDelaysNoShares) {
  spare_places_ = 1;
  StartPool({1, 1, 1, 1});
  Steps(20);
  Register({"joiner", 99});
  machines_[3].speed = 0.3;
  EXPECT_LE(StepsToNextView(), 10);
  EXPECT_THAT(job().newcomers, SizeIs(1));
}

TEST_F(PoolTest, NoViewIsMadeInTheLastMoments) {
  total_steps_ = 28;
  StartPool({1, 1, 1, 1});
  Steps(20);
  machines_[3].speed = 0.3;
  Steps(8);
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, ADeterministicJobOnlyNamesItsStraggler) {
  spec_.train.deterministic = true;
  StartPool({1, 1, 1, 0.2});
  Steps(30);
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_EQ(views_, 0);
}

TEST_F(PoolTest, ARestartedCoordinatorSendsTheSameShares) {
  StartPool({1, 1, 1, 0.2});
  Steps(20);
  const ExchangeTuning before = tuning();
  ASSERT_THAT(before.shares, SizeIs(4));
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

}  // namespace
}  // namespace gg
