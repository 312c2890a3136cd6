// SPDX-License-Identifier: Apache-2.0
#include "worker/train/checkpoint_clock.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace gg {
namespace {

// Returns the seconds at which a job takes its checkpoints.
std::vector<int> CheckpointTimes(int job_seconds, uint64_t parameters, absl::Duration cost) {
  CheckpointClock clock(0.02, parameters, absl::UnixEpoch());
  std::vector<int> times;
  for (int second = 0; second < job_seconds; ++second) {
    const absl::Time now = absl::FromUnixSeconds(second);
    if (!clock.IsDue(now, absl::Seconds(job_seconds - second))) continue;
    clock.OnCheckpoint(now);
    clock.SetCost(cost);
    times.push_back(second);
  }
  return times;
}

TEST(CheckpointClock, CheapOnesComeEarlyAndThenEveryMinute) {
  const std::vector<int> times = CheckpointTimes(3600, 1000, absl::Milliseconds(1));
  ASSERT_GT(times.size(), 60u);
  EXPECT_EQ(times.front(), 5);
  EXPECT_EQ(times.back() - times[times.size() - 2], 60);
}

TEST(CheckpointClock, DearOnesKeepToTheirShare) {
  EXPECT_THAT(CheckpointTimes(3600, 1'000'000'000, absl::Seconds(20)),
              testing::ElementsAre(5, 1005, 2005));
}

TEST(CheckpointClock, AJobTooShortToRepayOneTakesNone) {
  EXPECT_THAT(CheckpointTimes(9, 1000, absl::Milliseconds(1)), testing::IsEmpty());
  EXPECT_THAT(CheckpointTimes(400, 1'000'000'000, absl::Seconds(20)), testing::IsEmpty());
}

}  // namespace
}  // namespace gg
