// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/fingerprint.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>

namespace gg {
namespace {

TEST(ModelFingerprint, ChangesWithNamesShapesWeightsAndLoss) {
  auto device = MakeDevice("reference", {});
  ASSERT_TRUE(device.ok());
  const auto make = [&](const std::string& name, std::vector<int64_t> shape) {
    BlockInfo block;
    block.name = "fc";
    block.tensors.push_back({name, std::move(shape), 0, 0});
    auto arena = ParamArena::Create(**device, {block});
    EXPECT_TRUE(arena.ok()) << arena.status();
    return *std::move(arena);
  };
  const auto fingerprint = [](const std::unique_ptr<ParamArena>& arena, const ModelSpec& model) {
    return ModelFingerprint(*arena, arena->weights(), model);
  };
  auto base = make("fc.weight", {2, 3});
  const ModelSpec spec;
  const uint64_t expected = fingerprint(base, spec);
  EXPECT_EQ(fingerprint(make("fc.weight", {2, 3}), spec), expected);
  EXPECT_NE(fingerprint(make("fc.bias", {2, 3}), spec), expected);
  EXPECT_NE(fingerprint(make("fc.weight", {3, 2}), spec), expected);
  ModelSpec other;
  other.loss = "mean-squared-error";
  EXPECT_NE(fingerprint(base, other), expected);
  other = spec;
  other.label_smoothing = 0.1;
  EXPECT_NE(fingerprint(base, other), expected);
  base->weights()[0] = 1;
  EXPECT_NE(fingerprint(base, spec), expected);
}

}  // namespace
}  // namespace gg
