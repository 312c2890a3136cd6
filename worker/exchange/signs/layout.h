// SPDX-License-Identifier: Apache-2.0
//
// How sign-mean cuts a model into blocks, and how a message of all blocks lies in memory. Scripts
// read and write the same bytes (worker/script/protocol/README.md#signs).
// Thread-safety: SignLayout is immutable; SignSlot is a view of memory that it does not own.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LAYOUT_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LAYOUT_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "worker/arena/param_arena.h"

namespace gg {

inline constexpr size_t kSignBlock = 256;  // values
inline constexpr size_t kSignPlaneBytes = kSignBlock / 8;
// Value i is bit i / 32 of byte i % 32, so that a loop over the bytes has one shift.
using SignPlane = std::array<uint8_t, kSignPlaneBytes>;

// Its values are scale * (positive - negative), and pruned where both bits are set. An exact block
// uses only `share`, and its pruned values are -0.0.
struct SignBlock {
  SignPlane positive, negative;
  float scale;  // a bfloat16
  // Of an answer: the share of the members that it includes, or 0 if this worker is not one.
  float share;
};
using ExactBlock = std::array<uint16_t, kSignBlock>;  // bfloat16

// A SignBlock for each block, then the values of the exact ones.
struct SignSlot {
  SignBlock* blocks = nullptr;
  ExactBlock* exact = nullptr;
};

struct BlockRange {
  size_t begin = 0, end = 0;
  bool Contains(size_t block) const { return begin <= block && block < end; }
};

class SignLayout {
 public:
  // A run of the arena within one tensor. It begins a block, and zeros fill its last one.
  struct Segment {
    size_t offset, count;  // floats
    size_t first_block;
  };

  // Tensors are also divided at `cuts`, ascending offsets of the arena, where their shards begin.
  explicit SignLayout(const ParamArena& arena, const std::vector<size_t>& cuts = {});

  const std::vector<Segment>& segments() const { return segments_; }
  BlockRange all() const { return {0, blocks_}; }
  // The first so many blocks hold the smallest tensors, which travel as bfloat16.
  size_t exact_blocks() const { return exact_counts_.size(); }
  size_t exact_count(size_t block) const { return exact_counts_[block]; }  // values

  size_t slot_bytes() const {
    return blocks_ * sizeof(SignBlock) + exact_blocks() * sizeof(ExactBlock);
  }
  SignSlot SlotAt(void* memory) const;

  // `parts` ranges of nearly equal traffic, some of which may be empty.
  std::vector<BlockRange> Split(size_t parts) const;
  // Visits the parts of the segments that lie in `range`, in order.
  void ForEach(BlockRange range, absl::FunctionRef<void(const Segment&)> visit) const;

 private:
  std::vector<Segment> segments_;
  std::vector<uint16_t> exact_counts_;
  size_t blocks_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_LAYOUT_H_
