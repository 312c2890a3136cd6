// SPDX-License-Identifier: Apache-2.0
#include "worker/wire/widening.h"

#include <algorithm>
#include <bit>
#include <limits>

#include "kernels/clones.h"

namespace gg {
namespace {

constexpr float kMaxWeightStep = 1.0f / 32;
constexpr float kMinWeightSteps = 16;  // between the least and the greatest weight of a block
constexpr float kMaxFp16 = 65504;
constexpr float kLeastFp16 = 0x1p-24f;

size_t BlocksOf(size_t values) {
  return (values + kWideBlock - 1) / kWideBlock;
}

size_t BitmapBytes(size_t values) {
  return (BlocksOf(values) + 7) / 8;
}

// Orders bits as their floats are ordered, and is its own inverse. Integers vectorize.
inline int32_t Ordered(int32_t bits) {
  return bits ^ ((bits >> 31) & 0x7FFFFFFF);
}

GG_VECTOR_CLONES bool Carries(Encoding encoding, BlockKind kind, const float* values,
                              size_t count) {
  if (kind == BlockKind::kExact) return false;
  int32_t low = std::numeric_limits<int32_t>::max(), high = std::numeric_limits<int32_t>::min();
  for (size_t i = 0; i < count; ++i) {
    const int32_t ordered = Ordered(std::bit_cast<int32_t>(values[i]));
    low = std::min(low, ordered);
    high = std::max(high, ordered);
  }
  const int32_t top = std::max(Ordered(low) & 0x7FFFFFFF, Ordered(high) & 0x7FFFFFFF);
  if (top == 0) return true;
  const auto largest = std::bit_cast<float>(top);
  const auto binade = std::bit_cast<float>(top & 0x7F800000);
  // The spacing of encoded values near the largest one, and near zero.
  float step = binade / 128, least = 0;
  if (encoding == Encoding::kInt8) {
    step = least = std::max(binade / (largest > binade / 64 * 127 ? 32.0f : 64.0f), 0x1p-104f);
  } else if (encoding == Encoding::kFp16) {
    if (largest > kMaxFp16) return false;
    least = kLeastFp16;
    step = std::max(binade / 1024, least);
  }
  if (kind == BlockKind::kWeights) {
    const float range = std::bit_cast<float>(Ordered(high)) - std::bit_cast<float>(Ordered(low));
    if (step > kMaxWeightStep || range < kMinWeightSteps * step) return false;
  }
  int nonzero = 0, lost = 0;
  for (size_t i = 0; i < count; ++i) {
    const int32_t magnitude = std::bit_cast<int32_t>(values[i]) & 0x7FFFFFFF;
    nonzero += magnitude != 0 ? 1 : 0;
    lost += magnitude != 0 && magnitude < std::bit_cast<int32_t>(least) ? 1 : 0;
  }
  // Gradients have heavier tails than weights, and their noise averages out over the steps.
  return lost * (kind == BlockKind::kWeights ? 4 : 2) < nonzero;
}

// Calls run(format, first value, values, first byte, bytes) for each run of equally wide blocks.
template <typename Run>
size_t ForEachRun(const WireFormat& narrow, ConstBytes bitmap, size_t values, Run run) {
  const auto wide = [&](size_t block) { return (bitmap[block / 8] >> (block % 8) & 1) != 0; };
  size_t at = BitmapBytes(values);
  for (size_t begin = 0, end = 0; begin < BlocksOf(values); begin = end) {
    while (end < BlocksOf(values) && wide(end) == wide(begin)) ++end;
    const WireFormat format = wide(begin) ? WireFormat() : narrow;
    const size_t count = std::min(values, end * kWideBlock) - begin * kWideBlock;
    const size_t bytes = WireBytes(format, count);
    run(format, begin * kWideBlock, count, at, bytes);
    at += bytes;
  }
  return at;
}

}  // namespace

size_t MaxWidenedBytes(size_t values) {
  return BitmapBytes(values) + values * sizeof(float);
}

size_t EncodeWidened(const WireFormat& format, ConstFlat values, const BlockKinds& kinds,
                     Dither dither, Bytes wire) {
  std::fill_n(wire.data(), BitmapBytes(values.size()), 0);
  for (size_t b = 0; b < BlocksOf(values.size()); ++b) {
    const ConstFlat block = values.subspan(b * kWideBlock, kWideBlock);
    if (Carries(format.encoding, kinds[b], block.data(), block.size())) continue;
    wire[b / 8] |= static_cast<uint8_t>(1 << (b % 8));
  }
  return ForEachRun(format, wire, values.size(),
                    [&](const WireFormat& as, size_t first, size_t count, size_t at, size_t bytes) {
                      dither.place = static_cast<uint32_t>(first);
                      Encode(as, values.subspan(first, count), dither, wire.subspan(at, bytes));
                    });
}

size_t DecodeWidened(const WireFormat& format, ConstBytes wire, Flat values) {
  return ForEachRun(
      format, wire, values.size(),
      [&](const WireFormat& as, size_t first, size_t count, size_t at, size_t bytes) {
        // The sizes agree, and only topk has invalid bytes.
        Decode(as, wire.subspan(at, bytes), values.subspan(first, count)).IgnoreError();
      });
}

}  // namespace gg
