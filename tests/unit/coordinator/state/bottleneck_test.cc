// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cmath>
#include <cstddef>
#include <vector>

#include "coordinator/state/tuning/shares.h"
#include "core/rng.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

class BottleneckTest : public testing::Test {
 protected:
  BottleneckTest() { job_.progress.total_steps = 1000000; }

  // Trains with these own step times, in ms. Returns whether a lasting gain was ever found.
  bool Finds(const std::vector<double>& step_ms, double seconds) {
    job_.members.resize(step_ms.size());
    job_.view_size = static_cast<int>(step_ms.size());
    const double whole = (std::ranges::max(step_ms) + exchange_ms_) / 1000;
    const double steps = std::ceil(0.2 / whole);
    bool found = false;
    for (const absl::Time end = now_ + absl::Seconds(seconds); now_ < end;) {
      now_ += absl::Seconds(steps * whole);
      for (size_t rank = 0; rank < step_ms.size(); ++rank) {
        const double own = steps * step_ms[rank] / 1000;
        const double wait = job_.tuning.exchange.no_wait() ? 0 : steps * whole - own;
        AddSteps({steps, own, 0, wait, std::min(own, steps * max_uncontended_ms_ / 1000)}, 0, now_,
                 &job_.members[rank].pace);
      }
      WatchBottleneck(job_, now_, &job_.watch);
      found |= LastingGain(job_, now_).has_value();
    }
    return found;
  }

  Job job_;
  absl::Time now_ = absl::UnixEpoch();
  double exchange_ms_ = 0, max_uncontended_ms_ = 1e9;
};

TEST_F(BottleneckTest, UnequalWorkersAreFoundAfterThreeSeconds) {
  EXPECT_FALSE(Finds({14, 14, 20, 28}, 2.8));
  EXPECT_TRUE(Finds({14, 14, 20, 28}, 0.8));
  EXPECT_NEAR(LastingGain(job_, now_).value_or(0), 0.6, 0.01);
  job_.progress.total_steps = 50;  // too few to pay
  EXPECT_FALSE(Finds({14, 14, 20, 28}, 1));
}

TEST_F(BottleneckTest, ASmallGainTakesLongerAndIsKeptUntilItHasHalved) {
  EXPECT_FALSE(Finds({20, 20, 20, 23}, 8));
  EXPECT_TRUE(Finds({20, 20, 20, 23}, 4));
  Finds({20, 20, 20, 22}, 1);
  EXPECT_FALSE(Finds({20, 20, 20, 22}, 100));
  EXPECT_FALSE(HaveEqualSpeeds(job_));
  EXPECT_FALSE(Finds({20, 20, 20, 21}, 10));
  EXPECT_TRUE(HaveEqualSpeeds(job_));
}

TEST_F(BottleneckTest, TheGainMustPayForThePartnerThatIsLost) {
  job_.spec.exchange.tune = "auto";
  std::vector<double> step_ms(16, 100);
  step_ms[0] = 125;
  EXPECT_TRUE(Finds(step_ms, 20));
  job_.progress.total_steps = 300;
  EXPECT_FALSE(Finds(step_ms, 20));
}

TEST_F(BottleneckTest, NoiseIsNone) {
  Rng rng(1, "bottleneck-test");
  std::vector<double> step_ms(16);
  for (int i = 0; i < 2000; ++i) {
    for (double& ms : step_ms) ms = static_cast<double>(70 + rng.Below(60));
    ASSERT_FALSE(Finds(step_ms, 0.1));
  }
}

TEST_F(BottleneckTest, WorkersThatAreSlowInTurnAreNone) {
  for (int i = 0; i < 10; ++i) EXPECT_FALSE(Finds({20, 20, 40}, 2) || Finds({40, 20, 20}, 2));
}

TEST_F(BottleneckTest, WorkersThatShareACoreOrDoNotMeasureItAreNone) {
  for (const double ms : {20, 0}) {
    max_uncontended_ms_ = ms;
    EXPECT_FALSE(Finds({20, 40, 40}, 100));
  }
}

TEST_F(BottleneckTest, ASlowLinkLeavesNothingToGain) {
  exchange_ms_ = 200;
  EXPECT_FALSE(Finds({14, 14, 20, 28}, 100));
}

TEST_F(BottleneckTest, SharesThatNoLongerFitHaveOne) {
  job_.tuning.exchange.shares = {64, 64, 45, 32};
  EXPECT_FALSE(Finds({14, 14, 20, 28}, 100));
  EXPECT_TRUE(Finds({14, 14, 14, 14}, 8));
}

}  // namespace
}  // namespace gg
