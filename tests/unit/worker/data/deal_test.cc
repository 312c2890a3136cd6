// SPDX-License-Identifier: Apache-2.0
#include "worker/samples/deal.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <set>

#include "core/rng.h"

namespace gg {
namespace {

TEST(SampleSet, HoldsWhatIsInsertedAndNothingBeyondItsTotal) {
  SampleSet set(70);
  for (const SampleId id : {0u, 63u, 64u, 69u, 69u, 70u, 1000000u}) set.Insert(id);
  EXPECT_EQ(set.count(), 4);
  EXPECT_TRUE(set.Contains(69));
  EXPECT_FALSE(set.Contains(70));
  EXPECT_FALSE(set.Contains(1));
  const std::vector<SampleId> missing = set.Missing();
  EXPECT_EQ(missing.size(), 66u);
  EXPECT_TRUE(std::is_sorted(missing.begin(), missing.end()));
  EXPECT_EQ(std::count(missing.begin(), missing.end(), 64u), 0);
}

TEST(SampleSet, IsReadAsItWasWrittenAndRefusesOtherBytes) {
  Rng rng(1, "test/sample-set");
  for (int64_t total = 0; total < 140; ++total) {
    SampleSet set(total);
    for (int64_t i = 0; i < total / 2; ++i) {
      set.Insert(static_cast<SampleId>(rng.Below(static_cast<uint64_t>(total))));
    }
    std::vector<uint8_t> bytes(SampleSet::WireBytes(total));
    set.Write(absl::MakeSpan(bytes));
    const auto read = SampleSet::Read(total, bytes);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, set);
    bytes.push_back(0);
    EXPECT_FALSE(SampleSet::Read(total, bytes).ok());
    bytes.pop_back();
    if (total % 8 == 0) continue;
    bytes.back() |= 0x80;
    EXPECT_FALSE(SampleSet::Read(total, bytes).ok()) << "a sample beyond the last of " << total;
  }
}

std::vector<SampleId> SomeOf(int64_t total, Rng& rng) {
  std::vector<SampleId> some;
  for (int64_t id = 0; id < total; ++id) {
    if (rng.Below(3) > 0) some.push_back(static_cast<SampleId>(id));
  }
  return some;
}

TEST(Deal, GivesEverySampleToOneWorkerInProportionToItsBatches) {
  Rng rng(1, "test/deal");
  for (int round = 0; round < 1000; ++round) {
    const auto size = static_cast<int>(1 + rng.Below(9));
    const auto total = static_cast<int64_t>(rng.Below(round % 2 == 0 ? 12 : 500));
    std::vector<int64_t> batches;
    for (int r = 0; r < size; ++r) {
      batches.push_back(static_cast<int64_t>(round % 3 == 0 ? 4 : 1 + rng.Below(9)));
    }
    const std::vector<SampleId> samples = SomeOf(total, rng);
    const auto count = static_cast<int64_t>(samples.size());
    const int64_t steps = StepsFor(count, batches);
    const DealKey key = {.seed = 5, .turn = 2, .epoch = static_cast<uint64_t>(round)};
    std::vector<SampleId> dealt;
    for (Rank r = 0; r < size; ++r) {
      std::vector<SampleId> part = Deal(samples, batches, r, key);
      const int64_t batch = batches[static_cast<size_t>(r)];
      ASSERT_LE(static_cast<int64_t>(part.size()), steps * batch);
      dealt.insert(dealt.end(), part.begin(), part.end());
      // Filled up it keeps its own, and has none twice.
      const std::vector<SampleId> own = part;
      FillUp(part, total, steps * batch, r, key);
      ASSERT_EQ(static_cast<int64_t>(part.size()), std::min(steps * batch, total));
      ASSERT_TRUE(std::equal(own.begin(), own.end(), part.begin()));
      ASSERT_EQ(std::set<SampleId>(part.begin(), part.end()).size(), part.size());
    }
    std::sort(dealt.begin(), dealt.end());
    ASSERT_EQ(dealt, samples);
  }
}

TEST(Deal, IsDrawnAnewForEveryViewAndEpoch) {
  std::vector<SampleId> samples(100);
  std::iota(samples.begin(), samples.end(), SampleId{0});
  const std::vector<int64_t> batches = {1, 1};
  const auto part = [&](uint64_t view, uint64_t epoch) {
    return Deal(samples, batches, 0, {.seed = 1, .turn = view, .epoch = epoch});
  };
  EXPECT_EQ(part(2, 3), part(2, 3));
  EXPECT_NE(part(2, 3), part(3, 3));
  EXPECT_NE(part(2, 3), part(2, 4));
}

}  // namespace
}  // namespace gg
