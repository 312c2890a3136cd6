// SPDX-License-Identifier: Apache-2.0
#include "model/safetensors/weights.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/builder.h"
#include "model/initial.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/safetensors/safetensors.h"

namespace gg::model {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

Graph Net(int64_t width) {
  Builder net("net", {3});
  const ValueId fc = net.Add<Linear>("fc", LinearOptions{.out_features = width}, {net.input()});
  net.AddHead({.value = net.Add<BatchNorm>("bn", BatchNormOptions{}, {fc})});
  return std::move(net).Build().value();
}

std::string Stored(int64_t width, uint64_t seed = 1) {
  Graph graph = Net(width);
  EXPECT_TRUE(GiveInitialValues(seed, &graph).ok());
  return StoreWeights(graph, {}).value();
}

TEST(Weights, ComeBackByName) {
  Graph graph = Net(2), drawn = Net(2);
  ASSERT_TRUE(GiveInitialValues(7, &drawn).ok());
  ASSERT_TRUE(AssignWeights(Stored(2, 7), &graph).ok());
  for (size_t i = 0; i < graph.parameters.size(); ++i) {
    EXPECT_EQ(*graph.parameters[i].values, *drawn.parameters[i].values);
  }
  EXPECT_THAT(*graph.buffers[0].values, ElementsAre(0, 0));
  EXPECT_THAT(*graph.buffers[1].values, ElementsAre(1, 1));
}

TEST(Weights, CountsOfBatchesAreNoWeights) {
  Graph graph = Net(2);
  ASSERT_TRUE(GiveInitialValues(1, &graph).ok());
  std::vector<TensorToStore> tensors;
  for (const Parameter& p : graph.parameters) tensors.push_back({p.name, p.shape, *p.values});
  for (const Buffer& b : graph.buffers) tensors.push_back({b.name, b.shape, *b.values});
  const std::vector<float> count = {3};
  tensors.push_back({"bn.num_batches_tracked", {}, count});
  EXPECT_TRUE(AssignWeights(WriteSafetensors(tensors, {}).value(), &graph).ok());
}

TEST(Weights, DifferencesAreListedAndNothingIsAssigned) {
  const std::vector<float> six(6), one(1);
  const std::string file = WriteSafetensors(std::vector<TensorToStore>{{"fc.weight", {3, 2}, six},
                                                                       {"fc.bias", {1}, one},
                                                                       {"fc.scale", {1}, one}},
                                            {})
                               .value();
  Graph graph = Net(2);
  const auto status = AssignWeights(file, &graph);
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(status.message(),
            "its tensors are not those of net: missing: bn.weight, bn.bias, bn.running_mean, "
            "bn.running_var; unexpected: fc.scale; with a different shape: fc.weight is 3x2, the "
            "model has 2x3, fc.bias is 1, the model has 2");
  for (const Parameter& p : graph.parameters) EXPECT_EQ(p.values, nullptr) << p.name;
}

TEST(Weights, LongListsAreCut) {
  const std::vector<float> one(1);
  std::vector<TensorToStore> tensors;
  for (int i = 100; i < 200; ++i) tensors.push_back({absl::StrCat("w", i), {1}, one});
  Graph graph = Net(2);
  EXPECT_THAT(AssignWeights(WriteSafetensors(tensors, {}).value(), &graph).message(),
              AllOf(HasSubstr("w119 and 80 more"), testing::Not(HasSubstr("w120"))));
}

TEST(Weights, OfTypesThatAreNotReadAreRefusedWithoutATrace) {
  std::string file = Stored(2);
  const size_t at = file.find("\"F32\"");
  file.replace(at, 5, "\"I32\"");
  Graph graph = Net(2);
  EXPECT_THAT(AssignWeights(file, &graph).message(), HasSubstr("is of type I32"));
  for (const Parameter& p : graph.parameters) EXPECT_EQ(p.values, nullptr) << p.name;
}

TEST(Weights, WithoutValuesAreNotStored) {
  const auto status = StoreWeights(Net(2), {}).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(status.message(), HasSubstr("fc.weight has no values"));
}

TEST(Weights, CarryClassNamesAsJson) {
  Graph graph = Net(2);
  ASSERT_TRUE(GiveInitialValues(1, &graph).ok());
  EXPECT_TRUE(ReadSafetensorsHeader(Stored(2)).value().metadata.empty());
  graph.class_names = {"\"a\\\n", "\xc3\xa9\xff"};
  const std::string file = StoreWeights(graph, {{"model", "net"}}).value();
  EXPECT_THAT(
      ReadSafetensorsHeader(file).value().metadata,
      ElementsAre(testing::Pair("class_names", "[\"\\u0022a\\u005c\\u000a\",\"\xc3\xa9?\"]"),
                  testing::Pair("model", "net")));
  EXPECT_TRUE(AssignWeights(file, &graph).ok());
}

}  // namespace
}  // namespace gg::model
