// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/fresh/layout.h"

#include <algorithm>
#include <utility>

#include "worker/exchange/messaging/fragment_codec.h"

namespace gg::fresh {
namespace {

// Each bucket costs six messages a step. With so many, little coding is left outside the transfers.
constexpr size_t kMaxBuckets = 16;
// Keeps the longest message, of weights in 32 bits, below 4 GiB.
constexpr size_t kMaxBucketFloats = 500'000'000;

size_t CeilDiv(size_t value, size_t divisor) {
  return (value + divisor - 1) / divisor;
}

// Hands out the parts of a message, behind its header.
class Cursor {
 public:
  explicit Cursor(size_t blocks) : blocks_(blocks) {}

  size_t Take(size_t bytes) { return std::exchange(end_, end_ + CeilDiv(bytes, 64) * 64); }
  Section TakeSection(int bits) {
    const size_t scales = Take(bits > 0 ? 2 * blocks_ : 0);
    return {scales, Take(blocks_ * kBlock * static_cast<size_t>(bits) / 8)};
  }
  size_t end() const { return end_; }

 private:
  const size_t blocks_;
  size_t end_ = MessageSlots::kHeaderFloats * sizeof(float);
};

}  // namespace

Format FormatOf(absl::string_view encoding, bool has_first_moments, bool has_second_moments) {
  // A first moment needs fewer bits if it is divided by the root of the second.
  Format format = {.weights = 8, .first = has_second_moments ? 4 : 8, .second = 4, .update = 4};
  if (encoding == "fp32") {
    format = {.weights = 32, .first = 32, .second = 32, .update = 32};
  } else if (encoding != "int8") {
    format = {.weights = 16, .first = 16, .second = 16, .update = 4};
  }
  if (!has_first_moments) format.first = 0;
  if (!has_second_moments) format.second = 0;
  return format;
}

std::vector<Fragment> SplitBlock(const ParamArena& arena, int64_t bucket_bytes) {
  const size_t floats = arena.size();
  const size_t wanted = floats * sizeof(float) / std::max<size_t>(1, bucket_bytes);
  const size_t count = std::max(std::min(wanted, kMaxBuckets), CeilDiv(floats, kMaxBucketFloats));
  const size_t length = CeilDiv(floats, count);
  std::vector<Fragment> buckets;
  size_t begin = 0;
  for (const TensorInfo& tensor : arena.block(0).tensors) {
    while (begin + length < tensor.offset + tensor.count) {
      const size_t within = std::max(begin + length, tensor.offset) - tensor.offset;
      const size_t cut = tensor.offset + CeilDiv(within, kBlock) * kBlock;
      if (cut >= tensor.offset + tensor.count) break;
      buckets.push_back({begin, cut - begin});
      begin = cut;
    }
  }
  buckets.push_back({begin, floats - begin});
  return buckets;
}

Layout LayOut(const ParamArena& arena, Fragment range, Format format, size_t note_bytes) {
  Layout layout = {.range = range, .format = format, .note_bytes = note_bytes};
  for (BlockIndex block = 0; block < arena.block_count(); ++block) {
    for (const TensorInfo& tensor : arena.block(block).tensors) {
      const size_t begin = std::max(tensor.offset, range.offset);
      const size_t end = std::min(tensor.offset + tensor.count, range.offset + range.count);
      if (begin >= end) continue;
      layout.pieces.push_back({begin - range.offset, end - begin, layout.blocks});
      layout.blocks += CeilDiv(end - begin, kBlock);
    }
  }

  Cursor weights(layout.blocks);
  layout.notes = weights.Take(note_bytes);
  layout.widths = weights.Take(layout.blocks);
  layout.weights = weights.TakeSection(32);
  layout.max_weights_bytes = weights.end();

  Cursor moments(layout.blocks);
  layout.first = moments.TakeSection(format.first);
  layout.second = moments.TakeSection(format.second);
  layout.second_steps = moments.Take(format.second > 0 ? 2 * layout.blocks : 0);
  layout.moments_bytes = moments.end();

  Cursor update(layout.blocks);
  layout.update = update.TakeSection(format.update);
  layout.update_bytes = update.end();
  return layout;
}

}  // namespace gg::fresh
