// SPDX-License-Identifier: Apache-2.0
// What the outcomes of the runs of a comparison come to.
#include "ggctl/compare/comparison.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "ggctl/compare/compare_text.h"
#include "tests/unit/ggctl/two_methods.h"

namespace gg {
namespace {

TEST(SpreadTest, MeanAndSampleDeviation) {
  EXPECT_EQ(SpreadOf({}).count, 0);
  EXPECT_DOUBLE_EQ(SpreadOf({3}).mean, 3);
  EXPECT_DOUBLE_EQ(SpreadOf({3}).deviation, 0);
  const SeedSpread spread = SpreadOf({2, 4, 9});
  EXPECT_DOUBLE_EQ(spread.mean, 5);
  EXPECT_DOUBLE_EQ(spread.deviation, std::sqrt(13.0));
  EXPECT_EQ(SpreadPercent({2, 0.8812, 0.002}, 2), "88.12+-0.20%");
  EXPECT_EQ(SpreadPercent({1, 0.8812, 0}, 2), "88.12%");
  EXPECT_EQ(SpreadPercent({}, 2), "");
}

TEST(ComparisonTest, SummariesCountTheRunsThatSucceeded) {
  const Comparison comparison = TwoMethods();
  const ItemSummary first = Summarize(comparison, 0);
  EXPECT_EQ(first.succeeded, 2);
  EXPECT_DOUBLE_EQ(first.accuracy.mean, 0.91);
  EXPECT_DOUBLE_EQ(first.target_epochs.mean, 2);
  EXPECT_DOUBLE_EQ(first.target_seconds.mean, 4.01);
  const ItemSummary second = Summarize(comparison, 1);
  EXPECT_EQ(second.runs, 2);
  EXPECT_EQ(second.succeeded, 1);
  EXPECT_EQ(second.accuracy.count, 1);
  EXPECT_EQ(second.loss.count, 1);
  EXPECT_DOUBLE_EQ(first.loss.mean, 0.3);
}

TEST(ComparisonTest, ATargetThatWasNotReachedIsNotKnown) {
  Comparison comparison = TwoMethods();
  comparison.target = 1.5;
  EXPECT_EQ(Summarize(comparison, 0).target_epochs.count, 0);
  EXPECT_EQ(FirstAt(comparison.runs[0].outcome, 1.5), nullptr);
  comparison.target = 0;  // an epoch that was not evaluated has reached nothing
  EXPECT_EQ(FirstAt(comparison.runs[0].outcome, 0)->epoch(), 2u);
}

TEST(ComparisonTest, CurvesAreMeansOverTheSeedsThatSucceeded) {
  const auto seconds = [](const gossipgrad::v1::EpochPoint& p) { return p.train_seconds(); };
  const auto loss = [](const gossipgrad::v1::EpochPoint& p) { return p.train_loss(); };
  const ItemCurves curves = CurvesOf(TwoMethods(), 0, seconds, loss);
  EXPECT_EQ(curves.each.size(), 2u);
  ASSERT_EQ(curves.mean.size(), 3u);
  EXPECT_DOUBLE_EQ(curves.mean[0].first, 2.01);
  EXPECT_DOUBLE_EQ(curves.mean[2].second, 1.0 / 3);
  EXPECT_EQ(CurvesOf(TwoMethods(), 1, seconds, loss).each.size(), 1u);
}

}  // namespace
}  // namespace gg
