// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/share_ledger.h"

#include <limits>

#include "gtest/gtest.h"

namespace gg {
namespace {

constexpr uint64_t kPatience = 4;

TEST(ShareLedger, NothingIsMissingWhileAllCome) {
  ShareLedger ledger(2);
  double sum = 0;
  for (uint64_t round = 0; round < 1000; ++round) {
    const double weight = 1.0 / static_cast<double>(3 + round % 7);
    sum += weight;
    EXPECT_TRUE(ledger.Came(round, weight, sum, round));
    EXPECT_EQ(ledger.GiveUp(round, 0), 0);
  }
}

TEST(ShareLedger, WhatIsLostIsGivenUpOnceAndLate) {
  ShareLedger ledger(4);
  EXPECT_TRUE(ledger.Came(1, 0.5, 0.5, 1));
  EXPECT_TRUE(ledger.Came(7, 0.25, 1.5, 7));  // 0.75 of rounds 2 .. 6
  EXPECT_EQ(ledger.GiveUp(10, kPatience), 0);
  EXPECT_EQ(ledger.GiveUp(11, kPatience), 0.75);
  EXPECT_EQ(ledger.GiveUp(12, 0), 0);
  EXPECT_TRUE(ledger.Came(13, 0.25, 1.75, 13));
  EXPECT_EQ(ledger.GiveUp(20, 0), 0);
}

TEST(ShareLedger, AnOvertakenPushClosesItsGapOrComesTooLate) {
  ShareLedger ledger(4);
  EXPECT_TRUE(ledger.Came(3, 0.125, 0.875, 3));  // 0.5 and 0.25 of rounds 0 .. 2
  EXPECT_TRUE(ledger.Came(5, 0.125, 1.125, 5));  // 0.125 of round 4
  EXPECT_TRUE(ledger.Came(1, 0.25, 0.75, 5));
  EXPECT_TRUE(ledger.Came(4, 0.125, 1, 6));
  EXPECT_EQ(ledger.GiveUp(7, kPatience), 0.5);
  EXPECT_FALSE(ledger.Came(0, 0.5, 0.5, 7)) << "our model stands for it already";
  EXPECT_TRUE(ledger.Came(8, 0.5, 1.625, 8));
  EXPECT_EQ(ledger.GiveUp(20, 0), 0);
}

TEST(ShareLedger, WhatThePeerTakesBackIsNotMissing) {
  ShareLedger ledger(4);
  EXPECT_TRUE(ledger.Came(1, 0.25, 0.75, 1));  // 0.5 did not leave, which the peer did not know yet
  EXPECT_TRUE(ledger.Came(2, 0.5, 0.75, 2));
  EXPECT_EQ(ledger.GiveUp(20, 0), 0);
  // Had it been given up by then, the next loss would make up for it.
  ShareLedger late(4);
  EXPECT_TRUE(late.Came(1, 0.25, 0.75, 1));
  EXPECT_EQ(late.GiveUp(1, 0), 0.5);
  EXPECT_TRUE(late.Came(2, 0.5, 0.75, 2));
  EXPECT_TRUE(late.Came(4, 0.25, 1.5, 4));  // 0.5 of round 3 is lost
  EXPECT_EQ(late.GiveUp(20, 0), 0);
}

TEST(ShareLedger, NonsenseLeavesNothingBehind) {
  ShareLedger ledger(2);
  EXPECT_TRUE(ledger.Came(0, 0.5, 0.5, 0));
  uint64_t round = 1;
  for (const double sum : {1e9, -1e9, std::numeric_limits<double>::quiet_NaN()}) {
    EXPECT_TRUE(ledger.Came(round, 0.25, sum, round));
    EXPECT_EQ(ledger.GiveUp(++round, 0), 0) << sum;
  }
  EXPECT_TRUE(ledger.Came(round, 0.25, 1.5, round));
  EXPECT_EQ(ledger.GiveUp(round, 0), 0);
}

}  // namespace
}  // namespace gg
