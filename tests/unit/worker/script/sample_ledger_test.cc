// SPDX-License-Identifier: Apache-2.0
#include "worker/script/samples/sample_ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "core/rng.h"

namespace gg {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;

SampleLedger LedgerOf(Standing& own, int64_t samples, std::vector<int64_t> parts) {
  return {own,
          own.read,
          {.samples = samples,
           .length_of = [samples](uint64_t) { return samples; },
           .parts = {.samples = std::move(parts)}}};
}

std::vector<SampleId> ShardOf(const EpochDeal& deal, Rank rank) {
  return deal.Positions(rank, 0, deal.steps());
}

std::vector<size_t> StepSizesOf(const EpochDeal& deal) {
  std::vector<size_t> sizes(deal.steps());
  for (uint64_t step = 0; step < deal.steps(); ++step) sizes[step] = deal.StepOf(0, step).of_all;
  return sizes;
}

SampleSet ReadBelow(SampleId end, int64_t total, const std::vector<SampleId>& except = {}) {
  SampleSet read(total);
  for (SampleId position = 0; position < end; ++position) read.Insert(position);
  for (const SampleId position : except) read.Erase(position);
  return read;
}

TEST(EpochDealTest, EqualPartsAreThoseOfDistributedSampler) {
  const EpochDeal deal(7, nullptr, {.samples = {2, 2, 2}});
  EXPECT_THAT(ShardOf(deal, 0), ElementsAre(0, 3, 6));
  EXPECT_THAT(ShardOf(deal, 2), ElementsAre(2, 5, 1));
  EXPECT_THAT(deal.Distinct(2, 0, 9), ElementsAre(2, 5));
}

TEST(EpochDealTest, ASlowRankGivesUpItsLastPositionsOfEachStep) {
  const EpochDeal deal(16, nullptr, {.samples = {6, 2}});
  EXPECT_THAT(deal.Positions(0, 0, 1), ElementsAre(0, 2, 4, 6, 5, 7));
  EXPECT_THAT(ShardOf(deal, 1), ElementsAre(1, 3, 9, 11));
  EXPECT_EQ(deal.StepOf(1, 1).left, 8);
}

TEST(EpochDealTest, AGlobalBatchMakesUpForALossWithoutAddingSteps) {
  const SampleSet read = ReadBelow(24, 60, {13, 15, 21});
  EXPECT_THAT(StepSizesOf({60, &read, {.samples = {4, 4}, .is_global_batch = true}}),
              ElementsAre(11, 8, 8, 8, 4));
  EXPECT_THAT(StepSizesOf({60, &read, {.samples = {4, 4}}}), ElementsAre(8, 8, 8, 8, 8));
}

TEST(EpochDealTest, ALossAfterTheLastStepTakesOneMore) {
  const SampleSet read = ReadBelow(16, 16, {9, 11, 13});
  EXPECT_THAT(StepSizesOf({16, &read, {.samples = {8}, .is_global_batch = true}}), ElementsAre(3));
}

TEST(EpochDealTest, EveryUnreadPositionIsDealtOnceWhateverWasRead) {
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    SCOPED_TRACE(seed);
    Rng rng(seed, "deal");
    const auto draw = [&rng](int64_t below) { return static_cast<int64_t>(rng.NextU64() % below); };
    PartsOfStep parts{.samples = std::vector<int64_t>(1 + draw(5)),
                      .is_global_batch = draw(2) == 1};
    for (int64_t& part : parts.samples) part = 1 + draw(9);
    const int64_t batch = std::reduce(parts.samples.begin(), parts.samples.end());
    const int64_t length = 1 + draw(200), reached = draw(length + 1), holes = 1 + draw(10);
    SampleSet read(length + draw(3));
    std::vector<int> readers(static_cast<size_t>(length));
    for (SampleId position = 0; position < reached; ++position) {
      if (draw(holes) == 0) continue;
      read.Insert(position);
      readers[position] = 1;
    }

    const EpochDeal deal(length, &read, parts);
    EXPECT_LE(deal.steps(), (length + batch - 1) / batch);
    for (Rank rank = 0; rank < std::ssize(parts.samples); ++rank) {
      for (const SampleId position : deal.Distinct(rank, 0, deal.steps())) ++readers.at(position);
      for (uint64_t step = 0; step < deal.steps(); ++step) {
        const EpochDeal::Step own = deal.StepOf(rank, step);
        EXPECT_EQ(deal.Positions(rank, step, step + 1).size(), own.own);
        EXPECT_GE(own.own, 1);
        EXPECT_LE(own.own, parts.samples[rank] * (parts.is_global_batch ? 2 : 1));
        if (step + 1 < deal.steps()) {
          EXPECT_GE(own.own, parts.samples[rank]);
        }
      }
    }
    ASSERT_THAT(readers, Each(1));
  }
}

TEST(SampleLedgerTest, OnlyWhatALostRankHadNotAnnouncedIsReadAgain) {
  Standing own;
  LedgerOf(own, 12, {2, 2}).Note({ReadMark(1, 1), ReadMark(0, 2)});
  EXPECT_EQ(own.epoch, 0);
  SampleLedger alone = LedgerOf(own, 12, {2});
  EXPECT_THAT(ShardOf(alone.DealOf(0), 0), ElementsAre(9, 11));
  EXPECT_EQ(ShardOf(alone.DealOf(1), 0).size(), 10);
  alone.Note({ReadMark(1, 0)});
  EXPECT_EQ(own.epoch, 1);
  EXPECT_EQ(own.closed, 1);
  EXPECT_FALSE(own.read.contains(0));
}

TEST(SampleLedgerTest, MarksSayWhatUnequalPartsHaveRead) {
  Standing own;
  LedgerOf(own, 12, {3, 1}).Note({ReadMark(0, 2), ReadMark(0, 1)});
  EXPECT_THAT(own.read.at(0).Missing(), ElementsAre(5, 8, 9, 10, 11));
}

}  // namespace
}  // namespace gg
