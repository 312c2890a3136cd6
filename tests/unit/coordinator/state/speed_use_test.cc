// SPDX-License-Identifier: Apache-2.0
// The use of the machines' summed speed, from jobs made by hand.
#include "coordinator/state/tuning/speed_use.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/job.h"
#include "coordinator/state/lifecycle/ending.h"
#include "coordinator/state/lifecycle/results.h"
#include "coordinator/state/tuning/shares.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

class SpeedUseTest : public ::testing::Test {
 protected:
  static constexpr double kNear = 1e-6;

  // The members, with these samples per second, take a step in each second.
  void Train(const std::vector<double>& speeds, const std::vector<int64_t>& samples,
             int seconds = 10) {
    job_.state = JobState::kRunning;
    job_.members.resize(speeds.size());
    job_.view_size = static_cast<Rank>(speeds.size());
    now_ += absl::Seconds(seconds);
    for (size_t rank = 0; rank < speeds.size(); ++rank) {
      JobMember& member = job_.members[rank];
      member.worker.worker_id = absl::StrCat("w", rank);
      member.phase = MemberPhase::kRunning;
      member.progress.step += seconds;
      member.progress.sharing = sharing_;
      member.progress.sharing.samples = samples[rank];
      member.pace.speed.samples_per_second = speeds[rank];
      const double own = static_cast<double>(samples[rank]) / speeds[rank];
      member.pace.reports.insert(member.pace.reports.end(), seconds,
                                 {.steps = 1, .own_seconds = own, .wait_seconds = 1 - own});
    }
  }
  void TrainUnequally() { Train({128, 32}, {32, 32}); }
  SpeedUse Recent() const { return RecentSpeedUse(job_, now_).value(); }
  SpeedUse Total() {
    job_.progress = Summarise(job_, now_);
    return job_.progress.total_speed_use.value();
  }
  std::string Cause() const { return Recent().limits.at(0).cause; }

  Job job_;
  SharingReport sharing_ = {.batch = 32, .global_batch = 64, .least_batch = 1, .processes = 1};
  absl::Time now_ = absl::FromUnixSeconds(1000);
};

TEST_F(SpeedUseTest, EqualSharesUseThePaceOfTheSlowest) {
  TrainUnequally();
  const SpeedUse use = Recent();
  EXPECT_NEAR(use.used_ratio, 64.0 / 160, kNear);
  EXPECT_EQ(use.machines, (std::vector<SpeedUse::Machine>{{"w0", 5, 32, 128, 1, 0.25},
                                                          {"w1", 5, 32, 32, 0.25, 1}}));
  ASSERT_EQ(use.limits.size(), 1u);
  EXPECT_EQ(use.limits[0].cause, "compute");
  EXPECT_EQ(use.limits[0].worker_id, "w1");
  EXPECT_NEAR(use.limits[0].lost_ratio, 0.6, kNear);
}

TEST_F(SpeedUseTest, SharesBySpeedUseAllOfIt) {
  Train({48, 16}, {48, 16});
  EXPECT_NEAR(Recent().used_ratio, 1, kNear);
  EXPECT_THAT(Recent().limits, ::testing::IsEmpty());
}

TEST_F(SpeedUseTest, AWorkerThatWaitsForItsDataIsNamed) {
  TrainUnequally();
  for (StepTotals& report : job_.members[1].pace.reports) report.data_seconds = 0.75;
  EXPECT_EQ(Cause(), "data");
  EXPECT_THAT(Recent().limits[0].message, ::testing::HasSubstr("worker w1 waits for its data"));
}

TEST_F(SpeedUseTest, TheCauseIsWhatKeepsTheSharesFromFitting) {
  const auto cause_with = [&](SharingReport sharing) {
    sharing.processes = 1;
    sharing_ = sharing;
    TrainUnequally();
    return Cause();
  };
  EXPECT_EQ(cause_with({.batch = 32}), "fixed-batch");
  EXPECT_EQ(cause_with({.batch = 32, .global_batch = 64}), "fixed-batch");
  EXPECT_EQ(cause_with({.batch = 4, .global_batch = 64}), "compute");
  EXPECT_EQ(cause_with({.batch = 32, .least_batch = 32}), "small-batch");
  EXPECT_EQ(cause_with({.batch = 32, .draws_own_batches = true}), "own-batches");
  EXPECT_EQ(cause_with({.batch = 32, .least_batch = 1, .held_until = 1000}), "loop-length");
  EXPECT_EQ(cause_with({.batch = 0}), "loop-length");
  job_.spec.exchange.adaptive_deadline = false;
  EXPECT_EQ(Cause(), "shares-off");
  EXPECT_THAT(Recent().limits[0].message, ::testing::HasSubstr("adaptive_deadline is false"));
}

TEST_F(SpeedUseTest, SharesAreOrderedWhenTheFirstMemberNearsTheEndOfItsLoop) {
  sharing_.held_until = 20;
  TrainUnequally();
  for (JobMember& member : job_.members) member.prepared.emplace().steps_per_epoch = 20;
  const auto is_held_at = [&](uint64_t fast, uint64_t slow) {
    job_.members[0].progress.step = fast;
    job_.members[1].progress.step = slow;
    return AreSharesHeld(job_);
  };
  EXPECT_TRUE(is_held_at(17, 15));
  EXPECT_FALSE(is_held_at(18, 16));
  EXPECT_FALSE(is_held_at(19, 17));
  EXPECT_TRUE(is_held_at(20, 18));
}

TEST_F(SpeedUseTest, TheLinkIsBlamedOnlyIfItExplainsTheWaiting) {
  Train({64, 64}, {32, 32});
  const auto cause_with = [&](double bytes_per_second) {
    for (JobMember& member : job_.members) {
      member.prepared.emplace().parameter_count = 1'000'000;
      member.pace.link_bytes_per_second = bytes_per_second;
      member.pace.link_round_trip_seconds = 1e-4;
    }
    return Cause();
  };
  EXPECT_EQ(Cause(), "exchange");
  EXPECT_EQ(cause_with(1e10), "exchange");
  EXPECT_EQ(cause_with(4e6), "link");
  EXPECT_NEAR(Recent().limits[0].lost_ratio, 0.5, kNear);
}

TEST_F(SpeedUseTest, AMachineThatIsSetAsideIsUnusedUntilItFailsToReturn) {
  Train({32, 32}, {32, 32});
  JobMember& former = job_.gone.emplace_back();
  former.worker.worker_id = "slow";
  former.pace.speed.samples_per_second = 16;
  job_.resting["slow"] = {.until = now_ + absl::Seconds(30), .set_aside_for = absl::Seconds(30)};
  EXPECT_NEAR(Recent().used_ratio, 0.8, kNear);
  EXPECT_EQ(Recent().machines.back(), (SpeedUse::Machine{"slow", 5, 0, 16, 0.5, 0}));
  EXPECT_EQ(Cause(), "set-aside");
  now_ += absl::Seconds(31);
  EXPECT_NEAR(Recent().used_ratio, 1, kNear);
}

TEST_F(SpeedUseTest, TheTotalWeighsEachSpanByWhatItCouldHaveTrained) {
  TrainUnequally();
  EXPECT_NEAR(Total().used_ratio, 0.4, kNear);
  Train({48, 16}, {48, 16}, 30);
  const SpeedUse total = Total();
  EXPECT_NEAR(total.seconds, 40, kNear);
  EXPECT_NEAR(total.used_ratio, 40 * 64.0 / (10 * 160 + 30 * 64), kNear);
  EXPECT_NEAR(total.used_ratio + total.limits.at(0).lost_ratio, 1, kNear);
  EXPECT_NEAR(total.machines.at(0).samples, (10 * 32 + 30 * 48) / 40.0, kNear);
}

TEST_F(SpeedUseTest, EvaluationCountsOnceByItsLatestMean) {
  for (const double ratio : {0.5, 0.2}) {
    Train({32, 32}, {32, 32});
    for (JobMember& member : job_.members) member.progress.evaluation_ratio = ratio;
    const SpeedUse total = Total();
    EXPECT_NEAR(total.used_ratio, 1 - ratio, kNear);
    EXPECT_NEAR(total.machines.at(0).used_ratio, 1 - ratio, kNear);
    ASSERT_EQ(total.limits.size(), 1u);
    EXPECT_EQ(total.limits[0].cause, "evaluation");
  }
}

TEST_F(SpeedUseTest, TheTotalOutlastsAPauseWhichDoesNotCountAndBecomesTheResult) {
  TrainUnequally();
  Total();
  job_.progress = AtRest(job_.progress);
  EXPECT_FALSE(job_.progress.speed_use.has_value());
  job_.members.assign(2, JobMember());
  now_ += absl::Hours(1);
  EXPECT_NEAR(TotalSpeedUse(job_, now_).value().used_ratio, 0.4, kNear);
  Train({80, 80}, {80, 80});

  event::JobEnded ended;
  ended.time = now_;
  ended.result.emplace();
  Seal(job_, {}, &ended);
  EXPECT_NEAR(ended.result->speed_use.value().used_ratio, 0.7, kNear);
  EXPECT_NEAR(ended.result->speed_use->seconds, 20, kNear);
  EXPECT_FALSE(ended.progress.speed_use.has_value());
}

TEST_F(SpeedUseTest, ALargeJobKeepsItsSlowestMachines) {
  std::vector<double> speeds(200, 128);
  speeds.back() = 32;
  sharing_.global_batch = 200 * 32;
  Train(speeds, std::vector<int64_t>(200, 32));
  for (const SpeedUse& use : {Recent(), Total()}) {
    ASSERT_EQ(use.machines.size(), 64u);
    EXPECT_EQ(use.machines[0].worker_id, "w199");
    EXPECT_NEAR(use.used_ratio, 200 * 32.0 / (199 * 128 + 32), kNear);
  }
}

TEST_F(SpeedUseTest, NothingIsKnownWithoutMeasurementsOrOfADdpProgram) {
  job_.members.resize(2);
  EXPECT_FALSE(TotalSpeedUse(job_, now_).has_value());
  TrainUnequally();
  job_.spec.script.ddp = true;
  EXPECT_FALSE(RecentSpeedUse(job_, now_).has_value());
  EXPECT_FALSE(TotalSpeedUse(job_, now_).has_value());
}

}  // namespace
}  // namespace gg
