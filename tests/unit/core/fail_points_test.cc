// SPDX-License-Identifier: Apache-2.0
#include "core/fail_points.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "core/clock.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class FailPoints : public ::testing::Test {
 protected:
  ~FailPoints() override { EXPECT_TRUE(ArmFailPoints("").ok()); }

  static std::vector<int> FailuresOf100(const std::string& text) {
    EXPECT_TRUE(ArmFailPoints(text).ok());
    std::vector<int> failures;
    for (int i = 0; i < 100; ++i) {
      if (!FailAt(FailPoint::kStoreCommit).ok()) failures.push_back(i);
    }
    return failures;
  }
};

TEST_F(FailPoints, NothingFailsUntilItIsArmed) {
  EXPECT_TRUE(FailAt(FailPoint::kFileWrite).ok());
  EXPECT_EQ(ShiftAt(FailPoint::kClock), absl::ZeroDuration());
}

TEST_F(FailPoints, EveryPlaceHasItsName) {
  const std::vector<std::pair<FailPoint, std::string>> places = {
      {FailPoint::kBatch, "batch"},
      {FailPoint::kClock, "clock"},
      {FailPoint::kEvaluate, "evaluate"},
      {FailPoint::kFileSync, "file.sync"},
      {FailPoint::kFileWrite, "file.write"},
      {FailPoint::kMessageCheck, "message.check"},
      {FailPoint::kMessageRead, "message.read"},
      {FailPoint::kSample, "sample"},
      {FailPoint::kStep, "step"},
      {FailPoint::kStoreCommit, "store.commit"}};
  for (const auto& [point, name] : places) {
    ASSERT_TRUE(ArmFailPoints(name + "=return").ok());
    for (const auto& [other, ignored] : places) EXPECT_EQ(FailAt(other).ok(), other != point);
    EXPECT_THAT(FailAt(point).ToString(), HasSubstr("UNAVAILABLE: fail point " + name));
  }
}

TEST_F(FailPoints, FailsSoOftenAndWithThatCode) {
  EXPECT_EQ(FailuresOf100("store.commit=3*return(resource_exhausted)").size(), 3u);
  ASSERT_TRUE(ArmFailPoints("store.commit=return(resource_exhausted)").ok());
  EXPECT_EQ(FailAt(FailPoint::kStoreCommit).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(FailuresOf100("store.commit=off").empty());
  EXPECT_THAT(FailuresOf100("store.commit=2*off->1*return->off->return"), ElementsAre(2));
}

TEST_F(FailPoints, AShareFailsAndTheSeedSaysWhen) {
  const std::vector<int> some = FailuresOf100("store.commit=20%return; seed=5");
  EXPECT_GT(some.size(), 5u);
  EXPECT_LT(some.size(), 40u);
  EXPECT_EQ(FailuresOf100("seed=5;store.commit=20%return"), some);
  EXPECT_NE(FailuresOf100("seed=6;store.commit=20%return"), some);
  EXPECT_EQ(FailuresOf100("store.commit=50%4*return").size(), 4u);
}

TEST_F(FailPoints, SleepsAndShifts) {
  ASSERT_TRUE(ArmFailPoints("step=1*sleep(20);clock=shift(-90)").ok());
  const absl::Time begun = RealClock().Now();
  EXPECT_TRUE(FailAt(FailPoint::kStep).ok());
  EXPECT_GE(RealClock().Now() - begun, absl::Milliseconds(20));
  EXPECT_EQ(ShiftAt(FailPoint::kClock), absl::Seconds(-90));
}

TEST_F(FailPoints, WhatIsUnclearChangesNothing) {
  ASSERT_TRUE(ArmFailPoints("store.commit=return").ok());
  for (const auto& [text, why] : std::vector<std::pair<std::string, std::string>>{
           {"store=return", "there is no fail point \"store\", but batch, clock"},
           {"step=explode", "must be [P%][N*]ACTION"},
           {"step=", "must be [P%][N*]ACTION"},
           {"step=x%return", "must be [P%][N*]ACTION"},
           {"step=2*sleep(long)", "must be [P%][N*]ACTION"},
           {"step=return(full", "must be [P%][N*]ACTION"},
           {"step=return(full)", "\"full\" is not a status code"}}) {
    const absl::Status refused = ArmFailPoints(text);
    EXPECT_EQ(refused.code(), absl::StatusCode::kInvalidArgument) << text;
    EXPECT_THAT(std::string(refused.message()), HasSubstr(why));
  }
  EXPECT_FALSE(FailAt(FailPoint::kStoreCommit).ok());
}

}  // namespace
}  // namespace gg
