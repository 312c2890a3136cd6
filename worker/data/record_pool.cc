// SPDX-License-Identifier: Apache-2.0
#include "worker/data/record_pool.h"

#include <algorithm>
#include <cstring>
#include <limits>

namespace gg {
namespace {

constexpr size_t kLinkBytes = sizeof(uint32_t);
constexpr size_t kSlabBytes = size_t{1} << 18;

uint32_t LinkOf(const uint8_t* block) {
  uint32_t next = 0;
  std::memcpy(&next, block, kLinkBytes);
  return next;
}

void SetLink(uint8_t* block, uint32_t next) {
  std::memcpy(block, &next, kLinkBytes);
}

}  // namespace

RecordPool::RecordPool(size_t block_bytes, uint64_t budget_bytes)
    : block_bytes_(block_bytes),
      stride_(kLinkBytes + block_bytes),
      max_blocks_(static_cast<uint32_t>(
          std::min<uint64_t>(budget_bytes / stride_, std::numeric_limits<uint32_t>::max()))),
      blocks_per_slab_(static_cast<uint32_t>(std::max<size_t>(1, kSlabBytes / stride_))) {}

uint8_t* RecordPool::Block(uint32_t block) {
  return slabs_[block / blocks_per_slab_].data() + block % blocks_per_slab_ * stride_;
}

const uint8_t* RecordPool::Block(uint32_t block) const {
  return slabs_[block / blocks_per_slab_].data() + block % blocks_per_slab_ * stride_;
}

uint32_t RecordPool::TakeBlock() {
  if (free_blocks_ > 0) {
    --free_blocks_;
    const uint32_t block = first_free_;
    first_free_ = LinkOf(Block(block));
    return block;
  }
  if (blocks_ % blocks_per_slab_ == 0) {
    slabs_.emplace_back(std::min(blocks_per_slab_, max_blocks_ - blocks_) * stride_);
  }
  return blocks_++;
}

RecordPool::Record RecordPool::Put(absl::Span<const uint8_t> bytes) {
  const size_t needed = (bytes.size() + block_bytes_ - 1) / block_bytes_;
  if (needed > free_blocks_ + (max_blocks_ - blocks_)) return {};
  Record record{.bytes = static_cast<uint32_t>(bytes.size())};
  uint8_t* previous = nullptr;
  for (size_t at = 0; at < bytes.size(); at += block_bytes_) {
    const uint32_t block = TakeBlock();
    if (previous == nullptr) {
      record.first_block = block;
    } else {
      SetLink(previous, block);
    }
    previous = Block(block);
    std::memcpy(previous + kLinkBytes, &bytes[at], std::min(block_bytes_, bytes.size() - at));
  }
  return record;
}

void RecordPool::Get(Record record, uint8_t* out) const {
  uint32_t block = record.first_block;
  for (size_t at = 0; at < record.bytes; at += block_bytes_) {
    const uint8_t* const from = Block(block);
    std::memcpy(out + at, from + kLinkBytes, std::min(block_bytes_, record.bytes - at));
    block = LinkOf(from);
  }
}

void RecordPool::Free(Record record) {
  uint32_t block = record.first_block;
  for (size_t at = 0; at < record.bytes; at += block_bytes_) {
    const uint32_t next = LinkOf(Block(block));
    SetLink(Block(block), first_free_);
    first_free_ = block;
    ++free_blocks_;
    block = next;
  }
}

}  // namespace gg
