// SPDX-License-Identifier: Apache-2.0
#include "model/fit.h"

#include <utility>

#include "gmock/gmock.h"
#include "model/builder.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/zoo/zoo.h"

namespace gg::model {
namespace {

using testing::HasSubstr;

TEST(Fit, SamplesHaveTheNetworksSizeOrAsManyValuesInAnotherForm) {
  Graph graph;
  graph.input_shape = {3, 4, 5};
  EXPECT_TRUE(CheckSample(graph, {3, 4, 5}).ok());
  EXPECT_TRUE(CheckSample(graph, {60}).ok());
  const absl::Status turned = CheckSample(graph, {3, 5, 4});
  EXPECT_EQ(turned.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(turned.message(), HasSubstr("the model takes samples of 3x4x5, the data are 3x5x4"));
  EXPECT_FALSE(CheckSample(graph, {61}).ok());
}

TEST(Fit, AHeadHasAValueForEachClass) {
  EXPECT_TRUE(CheckClasses({8, 10}, 8, 10).ok());
  EXPECT_TRUE(CheckClasses({8, 10, 1, 1}, 8, 10).ok());
  const absl::Status more = CheckClasses({8, 1000}, 8, 10);
  EXPECT_EQ(more.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(more.message(),
              HasSubstr("gives 1000 values for each sample, the data have 10 classes"));
}

TEST(Fit, OneValueOfAChannelHasNoVariance) {
  const auto least = [](const char* name) {
    return LeastBatch(MakeZooModel(name, {.input = {1, 28, 28}}).value()).value();
  };
  EXPECT_EQ(least("lenet"), 1);
  EXPECT_EQ(least("lenet-bn"), 2) << "bn3 normalises vectors";
  Builder net("images", {2, 3, 3});
  const ValueId normal = net.Add<BatchNorm>("bn", BatchNormOptions{}, {net.input()});
  net.AddHead({.value = net.Add<Linear>("fc", LinearOptions{.out_features = 2}, {normal})});
  EXPECT_EQ(LeastBatch(std::move(net).Build().value()).value(), 1) << "nine values of a channel";
}

}  // namespace
}  // namespace gg::model
