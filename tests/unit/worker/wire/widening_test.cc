// SPDX-License-Identifier: Apache-2.0
#include "worker/wire/widening.h"

#include <cmath>
#include <vector>

#include "gtest/gtest.h"

namespace gg {
namespace {

// Three blocks of weights. Value i of the middle one is `middle(i, usual value)`.
void ExpectMiddleBlockWide(Encoding encoding, BlockKind kind, float (*middle)(size_t, float)) {
  std::vector<float> values(3 * kWideBlock), decoded(values.size()), again(values.size());
  for (size_t i = 0; i < values.size(); ++i) {
    values[i] = 0.1f * std::sin(static_cast<float>(i));
    if (i / kWideBlock == 1) values[i] = middle(i, values[i]);
  }
  const WireFormat format{.encoding = encoding};
  const BlockKinds kinds({BlockKind::kWeights, kind, BlockKind::kWeights});
  std::vector<uint8_t> wire(MaxWidenedBytes(values.size()));
  const size_t bytes = 1 + 2 * WireBytes(format, kWideBlock) + 4 * kWideBlock;
  EXPECT_EQ(EncodeWidened(format, values, kinds, {1, 2}, absl::MakeSpan(wire)), bytes);
  EXPECT_EQ(wire[0], 0b010);
  EXPECT_EQ(DecodeWidened(format, wire, absl::MakeSpan(decoded)), bytes);
  for (size_t i = 0; i < values.size(); ++i) {
    EXPECT_NEAR(decoded[i], values[i], i / kWideBlock == 1 ? 0 : 1.0 / 1024) << i;
  }
  EncodeWidened(format, decoded, kinds, {3, 4}, absl::MakeSpan(wire));
  DecodeWidened(format, wire, absl::MakeSpan(again));
  EXPECT_EQ(again, decoded);
}

TEST(Widening, ExactBlocksAndLargeOrCloseWeightsTravelInFp32) {
  for (const Encoding e : {Encoding::kInt8, Encoding::kBf16, Encoding::kFp16}) {
    ExpectMiddleBlockWide(e, BlockKind::kExact, [](size_t, float x) { return x; });
    ExpectMiddleBlockWide(e, BlockKind::kWeights, [](size_t, float x) { return 1e4f * x; });
    ExpectMiddleBlockWide(e, BlockKind::kWeights, [](size_t, float x) { return 1 + x / 100; });
  }
}

TEST(Widening, ValuesOutOfTheRangeOfTheEncodingTravelInFp32) {
  ExpectMiddleBlockWide(Encoding::kInt8, BlockKind::kChanges,
                        [](size_t i, float x) { return i % 8 == 0 ? 1e4f * x : x; });
  ExpectMiddleBlockWide(Encoding::kFp16, BlockKind::kChanges,
                        [](size_t, float x) { return 1e7f * x; });
  ExpectMiddleBlockWide(Encoding::kFp16, BlockKind::kChanges,
                        [](size_t, float x) { return 1e-8f * x; });
}

}  // namespace
}  // namespace gg
