// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/arrivals.h"

#include "gtest/gtest.h"

namespace gg {
namespace {

constexpr absl::Duration kStep = absl::Milliseconds(100), kEnough = absl::Milliseconds(600);

class ArrivalsTest : public testing::Test {
 protected:
  ArrivalsTest() {
    for (int i = 0; i < 9; ++i) arrivals_.Stepped(kStep);
  }
  // One meeting in each of so many rounds.
  void Meet(Rank peer, int times, absl::Duration waited) {
    for (int i = 0; i < times; ++i) arrivals_.Came(peer, ++round_, waited);
  }
  Arrivals arrivals_{3, kEnough};
  uint64_t round_ = 0;
};

TEST_F(ArrivalsTest, WhoIsLateAtEveryMeetingIsSlow) {
  Meet(1, 5, 4 * kStep);
  EXPECT_FALSE(arrivals_.Slow(1));
  EXPECT_TRUE(arrivals_.Came(1, ++round_, 4 * kStep)) << "told once";
  EXPECT_TRUE(arrivals_.Slow(1));
  EXPECT_FALSE(arrivals_.Came(1, ++round_, 4 * kStep));
  EXPECT_FALSE(arrivals_.Slow(2)) << "another peer";
}

TEST_F(ArrivalsTest, OneMessageInTimeClearsAPeer) {
  Meet(1, 4, 4 * kStep);
  Meet(1, 1, absl::ZeroDuration());
  Meet(1, 5, 4 * kStep);
  EXPECT_FALSE(arrivals_.Slow(1));
  Meet(1, 1, absl::ZeroDuration());
  EXPECT_TRUE(arrivals_.Slow(1));
}

TEST_F(ArrivalsTest, ASlowPeerHasToBeInTimeSomeTimesInARow) {
  Meet(1, 6, 4 * kStep);
  for (int i = 0; i < 10; ++i) {
    Meet(1, 2, absl::ZeroDuration());
    arrivals_.Missed(1);
  }
  EXPECT_TRUE(arrivals_.Slow(1));
  Meet(1, 4, absl::ZeroDuration());
  EXPECT_FALSE(arrivals_.Slow(1));
}

TEST_F(ArrivalsTest, WhoSaysThatItIsLateIsSlowThoughItComesInTime) {
  arrivals_.SaysLate(1, true);
  Meet(1, 10, absl::ZeroDuration());
  EXPECT_TRUE(arrivals_.Slow(1));
  EXPECT_TRUE(arrivals_.AnySlow());
  arrivals_.SaysLate(1, false);
  EXPECT_FALSE(arrivals_.AnySlow());
}

TEST_F(ArrivalsTest, ALittleLatenessIsNeverSlow) {
  Meet(1, 1000, 1.9 * kStep);
  EXPECT_FALSE(arrivals_.Slow(1));
}

TEST_F(ArrivalsTest, AsManyStepsAreNotEnoughWhereTheyAreShort) {
  for (int i = 0; i < 9; ++i) arrivals_.Stepped(kStep / 100);
  Meet(1, 10, kStep / 10);
  EXPECT_FALSE(arrivals_.Slow(1));
  Meet(1, 100, kStep / 10);
  EXPECT_TRUE(arrivals_.Slow(1));
}

TEST_F(ArrivalsTest, TheUnitsOfARoundAreOneMeeting) {
  for (int unit = 0; unit < 50; ++unit) arrivals_.Came(1, 1, kStep);
  arrivals_.Came(1, 2, absl::ZeroDuration());
  EXPECT_FALSE(arrivals_.Slow(1));
}

TEST_F(ArrivalsTest, OneLongStepDoesNotChangeTheMeasure) {
  arrivals_.Stepped(1000 * kStep);
  Meet(1, 6, 4 * kStep);
  EXPECT_TRUE(arrivals_.Slow(1));
}

TEST(Arrivals, NobodyIsSlowBeforeTheOwnPaceIsKnown) {
  Arrivals arrivals(2, kEnough);
  arrivals.Stepped(kStep);
  for (uint64_t round = 1; round < 20; ++round) arrivals.Came(1, round, absl::Hours(1));
  EXPECT_FALSE(arrivals.Slow(1));
}

TEST_F(ArrivalsTest, WhoIsSlowIsGivenAChanceNowAndThen) {
  EXPECT_LT(arrivals_.Patience(Arrivals::kProbeEvery + 1), kStep / 100);
  EXPECT_EQ(arrivals_.Patience(Arrivals::kProbeEvery), 2 * kStep);
}

}  // namespace
}  // namespace gg
