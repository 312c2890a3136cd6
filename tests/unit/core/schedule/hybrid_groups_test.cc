// SPDX-License-Identifier: Apache-2.0
#include "core/schedule/hybrid_groups.h"

#include <gtest/gtest.h>

namespace gg {
namespace {

HybridModel OneSquareLayer(int64_t width, int64_t rows) {
  return {.layers = {{.inputs = width, .outputs = width, .rows = rows, .bias = false}},
          .parameters = width * width};
}

TEST(HybridGroups, TheBestSizeIsTheRootOfOutputsOverRows) {
  EXPECT_EQ(BestHybridGroups(OneSquareLayer(4096, 4), 64).size, 32);
  EXPECT_EQ(BestHybridGroups(OneSquareLayer(4096, 64), 64).size, 8);
}

TEST(HybridGroups, BothEndPointsAreCompared) {
  EXPECT_EQ(BestHybridGroups(OneSquareLayer(4096, 4), 7).size, 7);
  const HybridGroups plain = BestHybridGroups(OneSquareLayer(64, 64), 8);
  EXPECT_EQ(plain.size, 1);
  EXPECT_FALSE(plain.split[0]);
  EXPECT_EQ(plain.bytes(), 4 * 2 * 64 * 64 * 7 / 8);
}

TEST(HybridGroups, BytesAreThoseOfActivationsSlicesAndTheRest) {
  HybridModel model = OneSquareLayer(100, 3);
  model.parameters += 50;
  const HybridGroups groups = HybridGroupsOf(model, 4, 2);
  EXPECT_EQ(groups.activation_bytes, 4 * 2 * (3 * 100 + 3 * 50));
  EXPECT_EQ(groups.slice_bytes, 4 * 5000);
  EXPECT_EQ(groups.whole_bytes, 4 * 75);
}

}  // namespace
}  // namespace gg
