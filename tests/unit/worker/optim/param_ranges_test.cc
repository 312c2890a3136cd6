// SPDX-License-Identifier: Apache-2.0
#include "worker/optim/param_ranges.h"

#include "core/spec/param_patterns.h"
#include "gmock/gmock.h"
#include "tests/unit/worker/optim/fixture.h"

namespace gg {
namespace {

using testing::HasSubstr;

class ParamRangesTest : public OptimizerTest {};

TEST_F(ParamRangesTest, TogetherTheyAreTheArena) {
  const auto arena = MakeArena();
  const auto ranges = RangesOfParameters({.weight_decay = 0.5}, *arena).value();
  ASSERT_EQ(ranges.size(), 5u);
  size_t at = 0;
  for (const ParamRange& range : ranges) {
    EXPECT_EQ(range.offset, at);
    EXPECT_EQ(range.weight_decay, 0.5);
    EXPECT_EQ(range.rate_factor, 1);
    at += range.count;
  }
  EXPECT_EQ(at, arena->size());
  EXPECT_EQ(Joined(ranges).size(), 1u) << "treated alike, updated at once";
}

TEST_F(ParamRangesTest, FixedParametersHaveNoRate) {
  const auto arena =
      ParamArena::Create(*device_, {{.name = "bn",
                                     .tensors = {{.name = "bn.weight:fixed", .shape = {3}},
                                                 {.name = "bn.bias", .shape = {3}}}}})
          .value();
  const auto ranges = RangesOfParameters({.rate_factors = {{"*", 3}}}, *arena).value();
  EXPECT_EQ(ranges[0].rate_factor, 0);
  EXPECT_EQ(ranges[1].rate_factor, 3);
}

TEST_F(ParamRangesTest, TheLongestPatternCounts) {
  const auto arena = MakeArena();
  const auto ranges = RangesOfParameters({.weight_decay = 0.5,
                                          .weight_decays = {{"*.bias", 0}, {"fc1.bias", 2}},
                                          .rate_factors = {{"*", 3}, {"bn*", 4}}},
                                         *arena)
                          .value();
  std::vector<double> decays, factors;
  for (const ParamRange& range : ranges) {
    decays.push_back(range.weight_decay);
    factors.push_back(range.rate_factor);
  }
  EXPECT_THAT(decays, testing::ElementsAre(0.5, 0, 0.5, 0.5, 2));
  EXPECT_THAT(factors, testing::ElementsAre(3, 3, 4, 3, 3));
  EXPECT_EQ(Joined(ranges).size(), 5u);
}

TEST_F(ParamRangesTest, APatternWithoutAMatchNamesTheParameters) {
  const absl::Status status = Refusal({.weight_decays = {{"*.biass", 0}}});
  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_EQ(status.message(),
            "spec.optimizer.weight_decays: \"*.biass\" matches no parameter; the parameters are "
            "fc2.weight, fc2.bias, bn1.gamma, fc1.weight, fc1.bias");
}

TEST(ValuesByPattern, RunningStatisticsMayBeFrozenThoughTheyAreNoParameters) {
  const std::vector<absl::string_view> names = {"w"};
  EXPECT_EQ(ValuesByPattern({{"*.running_mean", 0}}, 1, names).value(), std::vector<double>{1});
  EXPECT_FALSE(ValuesByPattern({{"*.running_mean", 1}}, 1, names).ok());
}

TEST(ValuesByPattern, OfHundredsOfParametersTheFirstAreNamed) {
  const std::vector<absl::string_view> names(200, "w");
  EXPECT_EQ(ValuesByPattern({{"b", 0}}, 1, names).status().message(),
            "\"b\" matches no parameter; the parameters are w, w, w, w, w, w, w, w, w, w, w, w and "
            "188 more");
}

TEST_F(ParamRangesTest, ARivalOfEqualLengthIsRefusedUnlessItSaysTheSame) {
  const absl::Status status = Refusal({.rate_factors = {{"fc1.b*", 2}, {"*.bias", 3}}});
  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_THAT(status.message(),
              HasSubstr("spec.optimizer.rate_factors: \"*.bias\" and \"fc1.b*\""));
  EXPECT_THAT(status.message(), HasSubstr("fc1.bias"));
  EXPECT_TRUE(Refusal({.rate_factors = {{"fc1.b*", 2}, {"*.bias", 2}}}).ok());
  EXPECT_TRUE(Refusal({.rate_factors = {{"fc1.b*", 2}, {"*.bias", 3}, {"fc1.bias", 1}}}).ok())
      << "a longer one decides";
}

}  // namespace
}  // namespace gg
