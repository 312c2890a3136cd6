// SPDX-License-Identifier: Apache-2.0
//
// What counts how much when workers meet again that have trained apart: their standings alone, through many views.
#include "worker/elastic/standing.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace gg {
namespace {

constexpr int64_t kBatch = 10;

// The coordinator's line of views, and workers that are not always in them.
class Cluster {
 public:
  explicit Cluster(int workers) {
    for (int w = 0; w < workers; ++w) {
      own_[w] = {.has_model = {true}, .batches = {kBatch}};
      entered_[w] = 1;
    }
  }

  // Each does so many steps, in which it meets only the others of `group`.
  void Train(const std::vector<int>& group, uint64_t steps) {
    for (const int w : group) own_[w].Learn(steps * kBatch, static_cast<double>(group.size()) - 1);
  }

  // The next view begins; who is not in it and does not come back is gone, or cut off. Returns what its members found.
  Standing Meet(const std::vector<int>& members, bool comes_about = true) {
    const uint64_t view = ++newest_;
    const int size = static_cast<int>(members.size());
    Standing all;
    for (Rank r = 0; r < size; ++r) {
      const int worker = members[static_cast<size_t>(r)];
      Standing& own = own_.try_emplace(worker, Standing::OfNewcomer(kBatch)).first->second;
      if (entered_.contains(worker)) own.Leave(entered_[worker]);
      if (r == 0) all = own.At(r, size);
      all.Merge(own.At(r, size));
    }
    for (const int w : members) {
      if (comes_about) own_[w].GoOnWith(all);
      entered_[w] = view;
    }
    return all;
  }

 private:
  std::map<int, Standing> own_;
  std::map<int, uint64_t> entered_;  // the last view of each
  uint64_t newest_ = 1;
};

TEST(Parting, WhoHasAlwaysBeenTogetherHasNotParted) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 5);
  EXPECT_FALSE(cluster.Meet({0, 1}).PartedAt().has_value());
  cluster.Train({0, 1}, 5);
  EXPECT_FALSE(cluster.Meet({0, 1, 7}).PartedAt().has_value()) << "a newcomer";
  cluster.Train({0, 1, 7}, 5);
  EXPECT_FALSE(cluster.Meet({1, 7}).PartedAt().has_value());
}

TEST(Parting, EachReplicaCountsByWhatItReadWhereNobodyWasLost) {
  Cluster cluster(4);
  cluster.Train({0, 1, 2, 3}, 100);
  cluster.Meet({0, 1, 2});  // 3 is cut off
  cluster.Train({0, 1, 2}, 20);
  cluster.Train({3}, 30);
  const Standing all = cluster.Meet({0, 1, 2, 3});
  ASSERT_EQ(all.PartedAt(), (Learnt{1000, 4000}));
  for (const Rank r : {0, 1, 2}) EXPECT_EQ(all.SamplesSinceParting(r), 200);
  EXPECT_EQ(all.SamplesSinceParting(3), 300);
}

TEST(Parting, TheLastOfAGroupCountsForAllThatItHasRead) {
  Cluster cluster(8);
  cluster.Train({0, 1, 2, 3, 4, 5, 6, 7}, 100);
  cluster.Meet({0, 1, 2, 3, 4, 5, 6});
  cluster.Train({0, 1, 2, 3, 4, 5, 6}, 20);
  cluster.Meet({0, 1, 2});
  cluster.Train({0, 1, 2}, 5);
  cluster.Train({7}, 40);
  const Standing all = cluster.Meet({2, 7});
  EXPECT_EQ(all.SamplesSinceParting(0), 7 * 200 + 3 * 50);
  EXPECT_EQ(all.SamplesSinceParting(1), 400);
}

TEST(Parting, WhoJoinedLateCarriesWhatTheOthersHadLearnt) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 100);
  cluster.Meet({0, 1});
  cluster.Train({0, 1}, 20);
  const Standing with_newcomer = cluster.Meet({0, 1, 5});
  EXPECT_EQ(with_newcomer.SamplesSinceParting(2), 0) << "it has no model yet";
  cluster.Train({0, 1, 5}, 10);
  cluster.Train({2}, 30);
  const Standing all = cluster.Meet({5, 2});  // nobody else is left
  EXPECT_EQ(all.SamplesSinceParting(0), 2 * 200 + 3 * 100);
  EXPECT_EQ(all.SamplesSinceParting(1), 300);
}

TEST(Parting, ANewcomerTakesNoShareOfAGroup) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 100);
  cluster.Meet({0, 1});
  cluster.Train({0, 1}, 20);
  cluster.Train({2}, 10);
  const Standing all = cluster.Meet({0, 1, 2, 5});
  EXPECT_EQ(all.SamplesSinceParting(0), 200);
  EXPECT_EQ(all.SamplesSinceParting(2), 100);
  EXPECT_EQ(all.SamplesSinceParting(3), 0);
}

TEST(Parting, WhoWasCutOffTogetherSharesWhatTheyRead) {
  Cluster cluster(6);
  cluster.Train({0, 1, 2, 3, 4, 5}, 100);
  cluster.Meet({0, 1, 2});
  cluster.Train({0, 1, 2}, 10);
  cluster.Train({3, 4, 5}, 10);
  const Standing all =
      cluster.Meet({0, 1, 2, 3, 4});  // 5 has died meanwhile, without a coordinator
  EXPECT_EQ(all.SamplesSinceParting(0), 100);
  EXPECT_EQ(all.SamplesSinceParting(3), 150) << "of 300, for two";
}

TEST(Parting, AGroupThatFellApartCountsByWhatEachReadItself) {
  Cluster cluster(4);
  cluster.Train({0, 1, 2, 3}, 100);
  cluster.Meet({0, 1});
  cluster.Train({0, 1}, 50);
  cluster.Train({2}, 50);
  cluster.Train({3}, 50);  // in the same old view, and alone as well
  const Standing all = cluster.Meet({0, 1, 2, 3});
  for (Rank r = 0; r < 4; ++r) EXPECT_EQ(all.SamplesSinceParting(r), 500);
}

TEST(Parting, TheNextOneCountsFromThereOn) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 10);
  cluster.Meet({0, 1});
  cluster.Train({0, 1}, 500);
  cluster.Train({2}, 100);
  cluster.Meet({0, 1, 2});
  EXPECT_FALSE(cluster.Meet({0, 1, 2}).PartedAt().has_value()) << "they are together again";
  cluster.Train({0, 1, 2}, 10);
  cluster.Meet({1, 2});
  cluster.Train({1, 2}, 30);
  cluster.Train({0}, 70);
  const Standing all = cluster.Meet({0, 1, 2});
  EXPECT_EQ(all.SamplesSinceParting(0), 700);
  EXPECT_EQ(all.SamplesSinceParting(1), 300);
}

TEST(Parting, WhatWasNotMergedInAViewThatBrokeIsMergedInTheNext) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 10);
  cluster.Meet({0, 1});
  cluster.Train({0, 1}, 20);
  cluster.Train({2}, 30);
  cluster.Meet({0, 1, 2}, /*comes_about=*/false);
  const Standing all = cluster.Meet({0, 2});
  EXPECT_EQ(all.SamplesSinceParting(0), 400);
  EXPECT_EQ(all.SamplesSinceParting(1), 300);
}

TEST(Parting, AfterMoreViewsThanAnybodyKnowsTheOldestKnownOneCounts) {
  Cluster cluster(3);
  cluster.Train({0, 1, 2}, 10);
  const int views = 2 * static_cast<int>(Standing::kViewsKnown);
  for (int view = 0; view < views; ++view) {
    cluster.Meet({0, 1});
    cluster.Train({0, 1}, 1);
  }
  cluster.Train({2}, 1);
  const Standing all = cluster.Meet({0, 1, 2});
  ASSERT_TRUE(all.PartedAt().has_value());
  EXPECT_GE(all.SamplesSinceParting(0), (Standing::kViewsKnown - 1) * kBatch);
  EXPECT_LE(all.SamplesSinceParting(0), views * kBatch);
}

}  // namespace
}  // namespace gg
