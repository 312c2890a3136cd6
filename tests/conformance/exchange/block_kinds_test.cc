// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/block_kinds.h"

#include <memory>
#include <string>

#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"

namespace gg {
namespace {

TEST(BlockKinds, OnlyBlocksWithinOneParameterMayBeRounded) {
  const std::unique_ptr<Device> device = MakeReferenceDevice();
  const BlockInfo layer{.name = "layer", .tensors = {{"a", {160}}, {"b", {96}}}};
  const auto arena = ParamArena::Create(*device, {layer}, /*buffer_floats=*/64).value();
  const auto letters = [](const BlockKinds& kinds, size_t blocks) {
    std::string text;
    for (size_t b = 0; b < blocks; ++b) text += "cwx"[static_cast<int>(kinds[b])];
    return text;
  };
  const Flat weights = arena->weights();
  EXPECT_EQ(letters(KindsOf(*arena, {weights, arena->gradients(), arena->buffers()}), 9),
            "wwxwccxcx");
  EXPECT_EQ(letters(KindsOf(*arena, {weights}, /*differences=*/true), 4), "ccxc");
  EXPECT_EQ(letters(KindsOf(*arena, {weights.subspan(32)}), 4), "wwwx");
  EXPECT_EQ(letters(KindsOf(*arena, {weights}).From(128), 2), "xw");
}

}  // namespace
}  // namespace gg
