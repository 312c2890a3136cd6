// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/layout.h"

#include <algorithm>
#include <numeric>

#include "core/spec/exchange/signs.h"

namespace gg {
namespace {

constexpr size_t kMaxExactTensor = 1 << 16;  // values

size_t BlocksFor(size_t values) {
  return (values + kSignBlock - 1) / kSignBlock;
}

}  // namespace

SignLayout::SignLayout(const ParamArena& arena, const std::vector<size_t>& cuts) {
  std::vector<const TensorInfo*> tensors;
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& tensor : arena.block(b).tensors) tensors.push_back(&tensor);
  }
  std::ranges::stable_sort(tensors, {}, &TensorInfo::count);
  size_t values = 0;
  for (const TensorInfo* const tensor : tensors) {
    values += tensor->count;
    const bool exact =
        values <= MaxExactValues(arena.parameter_count()) && tensor->count <= kMaxExactTensor;
    for (size_t at = tensor->offset, end = at + tensor->count; at < end;) {
      const auto cut = std::ranges::upper_bound(cuts, at);
      const size_t count = std::min(end, cut == cuts.end() ? end : *cut) - at;
      segments_.push_back({at, count, blocks_});
      for (size_t done = 0; exact && done < count; done += kSignBlock)
        exact_counts_.push_back(static_cast<uint16_t>(std::min(kSignBlock, count - done)));
      blocks_ += BlocksFor(count);
      at += count;
    }
  }
}

SignSlot SignLayout::SlotAt(void* memory) const {
  auto* const blocks = static_cast<SignBlock*>(memory);
  return {blocks, reinterpret_cast<ExactBlock*>(blocks + blocks_)};
}

std::vector<BlockRange> SignLayout::Split(size_t parts) const {
  constexpr size_t kSignBits = kSignBlock + 16, kExactBits = 16;  // of a block; of a value
  const size_t total =
      kExactBits * std::accumulate(exact_counts_.begin(), exact_counts_.end(), size_t{0}) +
      kSignBits * (blocks_ - exact_blocks());
  std::vector<BlockRange> ranges;
  for (size_t block = 0, bits = 0; ranges.size() < parts;) {
    const size_t begin = block;
    for (; bits * parts < total * (ranges.size() + 1); ++block)
      bits += block < exact_blocks() ? kExactBits * exact_counts_[block] : kSignBits;
    ranges.push_back({begin, block});
  }
  return ranges;
}

void SignLayout::ForEach(BlockRange range, absl::FunctionRef<void(const Segment&)> visit) const {
  if (range.begin >= range.end) return;
  auto segment = std::ranges::upper_bound(segments_, range.begin, {}, &Segment::first_block) - 1;
  for (; segment != segments_.end() && segment->first_block < range.end; ++segment) {
    const size_t first = std::max(range.begin, segment->first_block);
    const size_t skipped = (first - segment->first_block) * kSignBlock;
    visit({segment->offset + skipped,
           std::min(segment->count - skipped, (range.end - first) * kSignBlock), first});
  }
}

}  // namespace gg
