// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/offers.h"

#include <vector>

#include "absl/types/span.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "worker/checkpoint/writers.h"

namespace gg {
namespace {

CheckpointOffers Of(const std::vector<std::pair<CheckpointId, std::vector<Rank>>>& found,
                    int workers) {
  CheckpointOffers offers;
  for (const auto& [id, replicas] : found) {
    for (const Rank replica : replicas) offers.Add(id, workers, replica);
  }
  return offers;
}

TEST(CheckpointOffers, TheNewestWholeOneIsChosen) {
  CheckpointOffers all = Of({{{3, 1}, {0}}, {{2, 1}, {0}}, {{1, 1}, {0}}}, 2);
  all.Merge(Of({{{2, 1}, {1}}, {{1, 1}, {1}}}, 2));  // its part of the third was being written
  EXPECT_EQ(all.Choice(), (CheckpointId{2, 1}));
}

TEST(CheckpointOffers, OfThoseThatAllLackAReplicaTheNewestIsChosen) {
  EXPECT_EQ(Of({{{3, 1}, {0, 2}}, {{2, 1}, {0, 2}}}, 3).Choice(), (CheckpointId{3, 1}));
  EXPECT_EQ(CheckpointOffers().Choice(), std::nullopt);
}

TEST(CheckpointOffers, WhatALaterViewHasMadeAgainIsNewer) {
  EXPECT_EQ(Of({{{3, 4}, {0}}, {{3, 2}, {0}}}, 1).Choice(), (CheckpointId{3, 4}));
}

TEST(CheckpointOffers, MergeInAnyOrderAndAsOftenAsOneLikes) {
  Rng rng(3, "offers");
  for (int round = 0; round < 100; ++round) {
    std::vector<CheckpointOffers> one(4);
    for (CheckpointOffers& offers : one) {
      for (int i = 0; i < 6; ++i) {
        offers.Add({rng.Below(12), rng.Below(2)}, 4, static_cast<Rank>(rng.Below(4)));
      }
    }
    one[0].SetTrained();
    CheckpointOffers forth, back;
    for (const CheckpointOffers& offers : one) forth.Merge(offers);
    rng.Shuffle(absl::MakeSpan(one));
    for (const CheckpointOffers& offers : one) {
      ASSERT_TRUE(back.MergeWritten(offers.Write()).ok());
      back.Merge(offers);
    }
    ASSERT_EQ(forth, back);
    ASSERT_TRUE(back.trained());
  }
}

TEST(CheckpointOffers, OneReplicaThatStandsForAllIsComplete) {
  CheckpointOffers all = Of({{{2, 1}, {0, 1, 2}}}, 3);
  all.AddAll({3, 2}, 10000);
  CheckpointOffers heard;
  ASSERT_TRUE(heard.MergeWritten(all.Write()).ok());
  EXPECT_EQ(heard.Choice(), (CheckpointId{3, 2}));
  EXPECT_EQ(heard.WorkersOf({3, 2}), 10000);
}

TEST(CheckpointOffers, ALargeViewMissesItsLastReplica) {
  constexpr int kMembers = 10000;
  CheckpointOffers own(kMembers), heard(kMembers);
  own.AddAll({1, 1}, kMembers);
  for (Rank r = 0; r + 1 < kMembers; ++r) own.Add({2, 1}, kMembers, r);
  ASSERT_TRUE(heard.MergeWritten(own.Write()).ok());
  EXPECT_EQ(heard.Choice(), (CheckpointId{1, 1}));
  heard.Add({2, 1}, kMembers, kMembers - 1);
  EXPECT_EQ(heard.Choice(), (CheckpointId{2, 1}));
}

TEST(CheckpointOffers, HaveTheLengthThatReleasedWorkersExpect) {
  for (const int members : {2, 4096}) EXPECT_EQ(CheckpointOffers(members).Write().size(), 4312u);
}

TEST(CheckpointWriters, AreSpreadOverHosts) {
  View view;
  for (const char* host : {"a", "a", "a", "b", "b", "c"})
    view.members.push_back({"w", "", {{"host", host}}});
  EXPECT_EQ(CheckpointWriters(view, 2), (std::vector<Rank>{0, 3}));
  EXPECT_EQ(CheckpointWriters(view, 5), (std::vector<Rank>{0, 1, 3, 4, 5}));
  EXPECT_EQ(CheckpointWriters(view, 9).size(), 6u);
}

TEST(CheckpointOffers, NonsenseIsRefused) {
  std::vector<uint8_t> bytes = CheckpointOffers().Write();
  CheckpointOffers offers;
  EXPECT_TRUE(offers.MergeWritten(bytes).ok());
  bytes[0] ^= 1;
  EXPECT_FALSE(offers.MergeWritten(bytes).ok());
  bytes.pop_back();
  EXPECT_FALSE(offers.MergeWritten(bytes).ok());
}

}  // namespace
}  // namespace gg
