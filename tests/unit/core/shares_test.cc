// SPDX-License-Identifier: Apache-2.0
#include "core/shares.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/rng.h"

namespace gg {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;

TEST(SamplesOfStep, SlowWorkersGetSmallerBatches) {
  EXPECT_THAT(SamplesOfStep({.least_batch = 1}, {4, 4, 4}, {100, 49, 26}), ElementsAre(4, 2, 1));
  EXPECT_THAT(SamplesOfStep({.least_batch = 1}, {64, 64}, {1024, 256}), ElementsAre(64, 16));
  EXPECT_THAT(SamplesOfStep({.least_batch = 2}, {8, 8}, {1024, 1}), ElementsAre(8, 2));
  EXPECT_THAT(SamplesOfStep({.least_batch = 1, .processes = 4}, {32, 32}, {100, 27}),
              ElementsAre(32, 8));
}

TEST(SamplesOfStep, PartsAreRoundedUpFromTheSlowestLeastBatch) {
  EXPECT_THAT(SamplesOfStep({.least_batch = 2}, {2, 9, 9, 9, 9}, {1000, 100, 199, 199, 199}),
              ElementsAre(2, 2, 4, 4, 4));
}

TEST(SamplesOfStep, BatchesStayWithoutSharesOrWithAFixedShape) {
  EXPECT_THAT(SamplesOfStep({.least_batch = 1}, {8, 32}, {}), ElementsAre(8, 32));
  EXPECT_THAT(SamplesOfStep({}, {8, 8}, {1024, 256}), ElementsAre(8, 8));
}

TEST(SamplesOfStep, AGlobalBatchIsDividedBySpeed) {
  const ShareRule rule = {.global_batch = 56, .least_batch = 1};
  EXPECT_THAT(SamplesOfStep(rule, {8, 8, 8}, {4, 2, 1}), ElementsAre(32, 16, 8));
  EXPECT_THAT(SamplesOfStep(rule, {8, 8, 8}, {}), ElementsAre(19, 19, 18));
  EXPECT_THAT(SamplesOfStep(rule, {8, 64}, {3, 1}), ElementsAre(42, 14));
  EXPECT_THAT(SamplesOfStep(rule, {8}, {}), ElementsAre(56));
}

TEST(SamplesOfStep, BatchesAreWholeIfThatCostsLittleOrTheirShapeIsFixed) {
  EXPECT_THAT(SamplesOfStep({.global_batch = 192, .least_batch = 1}, {64, 64}, {1000, 510}),
              ElementsAre(128, 64));
  EXPECT_THAT(SamplesOfStep({.global_batch = 32}, {8, 8}, {9, 1}), ElementsAre(24, 8));
}

TEST(SamplesOfStep, EveryProcessGetsASampleEvenBeyondTheGlobalBatch) {
  EXPECT_THAT(SamplesOfStep({.global_batch = 4, .least_batch = 1, .processes = 2}, {8, 8, 8}, {}),
              ElementsAre(2, 2, 2));
}

// Random workers. All counts are multiples of the number of processes.
struct RandomPool {
  explicit RandomPool(uint64_t seed) : rng(seed, "shares") {
    rule.processes = UpTo(3);
    rule.least_batch = rule.processes * UpTo(2);
    const bool has_equal_batches = UpTo(2) == 1;
    for (int64_t left = UpTo(12); left > 0; --left) {
      batches.push_back(has_equal_batches && !batches.empty() ? batches[0]
                                                              : rule.processes * (1 + UpTo(31)));
      shares.push_back(100 + UpTo(924));
    }
  }

  int64_t UpTo(uint64_t most) { return 1 + static_cast<int64_t>(rng.Below(most)); }
  int64_t size() const { return std::ssize(batches); }

  double Time(const std::vector<int64_t>& samples) const {
    double longest = 0;
    for (int64_t rank = 0; rank < size(); ++rank)
      longest = std::max(longest, TimeOf(rank, samples[rank]));
    return longest;
  }
  double TimeOf(int64_t rank, int64_t samples) const {
    return static_cast<double>(samples) / static_cast<double>(shares[rank]);
  }

  // Gives one more sample for each process to the worker that ends it first. With `is_bounded`, that
  // is one whose batch is not full. Returns whether there was one.
  bool Grow(std::vector<int64_t>& samples, bool is_bounded) const {
    int64_t best = -1;
    const auto end_of = [&](int64_t rank) { return TimeOf(rank, samples[rank] + rule.processes); };
    for (int64_t rank = 0; rank < size(); ++rank) {
      if (is_bounded && samples[rank] == batches[rank]) continue;
      if (best < 0 || end_of(rank) < end_of(best)) best = rank;
    }
    if (best >= 0) samples[best] += rule.processes;
    return best >= 0;
  }

  std::string Describe() const {
    return absl::StrCat("global ", rule.global_batch, ", least ", rule.least_batch, ", processes ",
                        rule.processes, ", batches ", absl::StrJoin(batches, " "), ", shares ",
                        absl::StrJoin(shares, " "));
  }

  Rng rng;
  ShareRule rule;
  std::vector<int64_t> batches, shares;
};

constexpr uint64_t kRandomPools = 2000;

int64_t Total(const std::vector<int64_t>& samples) {
  return std::reduce(samples.begin(), samples.end());
}

TEST(SamplesOfStep, AnyGlobalBatchIsKeptAndEndsNearlySoonest) {
  for (uint64_t seed = 0; seed < kRandomPools; ++seed) {
    RandomPool pool(seed);
    ShareRule& rule = pool.rule;
    rule.global_batch = pool.size() * rule.least_batch + rule.processes * (pool.UpTo(600) - 1);
    SCOPED_TRACE(pool.Describe());
    const std::vector<int64_t> samples = SamplesOfStep(rule, pool.batches, pool.shares);
    ASSERT_EQ(Total(samples), rule.global_batch);
    for (const int64_t part : samples) {
      ASSERT_GE(part, rule.least_batch);
      ASSERT_EQ(part % rule.processes, 0);
    }
    std::vector<int64_t> best(pool.size(), rule.least_batch);
    while (Total(best) < rule.global_batch) pool.Grow(best, /*is_bounded=*/false);
    ASSERT_LE(pool.Time(samples), 1.0301 * pool.Time(best));

    rule.least_batch = 0;
    ASSERT_EQ(Total(SamplesOfStep(rule, pool.batches, pool.shares)), rule.global_batch);
  }
}

TEST(SamplesOfStep, SmallerBatchesFitTheirMachinesAndReachNearlyTheBestPace) {
  for (uint64_t seed = 0; seed < kRandomPools; ++seed) {
    const RandomPool pool(seed);
    SCOPED_TRACE(pool.Describe());
    const std::vector<int64_t> samples = SamplesOfStep(pool.rule, pool.batches, pool.shares);
    ASSERT_EQ(std::ssize(samples), pool.size());
    for (int64_t rank = 0; rank < pool.size(); ++rank) {
      ASSERT_GE(samples[rank], pool.rule.least_batch);
      ASSERT_LE(samples[rank], pool.batches[rank]);
      ASSERT_EQ(samples[rank] % pool.rule.processes, 0);
    }
    // Only steps in which some worker has its full batch compete, since smaller ones waste devices.
    const auto pace = [&](const std::vector<int64_t>& parts) {
      const bool has_full_batch =
          std::ranges::mismatch(parts, pool.batches, std::less()).in1 != parts.end();
      return has_full_batch ? static_cast<double>(Total(parts)) / pool.Time(parts) : 0;
    };
    std::vector<int64_t> parts(pool.size(), pool.rule.least_batch);
    double best = pace(parts);
    while (pool.Grow(parts, /*is_bounded=*/true)) best = std::max(best, pace(parts));
    ASSERT_GE(pace(samples), 0.93 * best);
  }
}

TEST(SamplesOfStep, EqualWorkersGetEqualParts) {
  for (uint64_t seed = 0; seed < kRandomPools; ++seed) {
    RandomPool pool(seed);
    const int64_t batch = pool.batches[0];
    std::ranges::fill(pool.batches, batch);
    pool.shares.assign(pool.size(), pool.UpTo(1024));
    SCOPED_TRACE(pool.Describe());
    ASSERT_THAT(SamplesOfStep(pool.rule, pool.batches, pool.shares), Each(batch));
    const int64_t part = batch * pool.UpTo(50);
    pool.rule.global_batch = part * pool.size();
    ASSERT_THAT(SamplesOfStep(pool.rule, pool.batches, pool.shares), Each(part));
    ASSERT_THAT(SamplesOfStep(pool.rule, pool.batches, {}), Each(part));
  }
}

}  // namespace
}  // namespace gg
