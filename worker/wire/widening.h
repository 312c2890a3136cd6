// SPDX-License-Identifier: Apache-2.0
//
// bf16, fp16 and int8 messages in which a block of 64 values travels in fp32 if the encoding cannot
// carry it. The sender decides, and the message tells the receiver. Decoded values encode to the
// same values again. Rules and format: worker/wire/README.md.
//
// Thread-safety: pure functions and immutable values.
#ifndef GOSSIPGRAD_WORKER_WIRE_WIDENING_H_
#define GOSSIPGRAD_WORKER_WIRE_WIDENING_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "worker/wire/encoding.h"

namespace gg {

inline constexpr size_t kWideBlock = 64;  // values

enum class BlockKind : uint8_t {
  kChanges,  // gradients, momentum or differences of one tensor
  kWeights,  // of one tensor
  kExact,    // anything else
};

// What each block of a message holds. Copies share their memory. Without a list, all are kChanges.
class BlockKinds {
 public:
  BlockKinds() = default;
  explicit BlockKinds(std::vector<BlockKind> kinds)
      : kinds_(std::make_shared<const std::vector<BlockKind>>(std::move(kinds))) {}

  BlockKind operator[](size_t block) const {
    if (kinds_ == nullptr) return BlockKind::kChanges;
    return first_ + block < kinds_->size() ? (*kinds_)[first_ + block] : BlockKind::kExact;
  }
  // Of the piece that begins `values` into the message, a multiple of kWideBlock.
  BlockKinds From(size_t values) const {
    BlockKinds piece = *this;
    piece.first_ += values / kWideBlock;
    return piece;
  }

 private:
  std::shared_ptr<const std::vector<BlockKind>> kinds_;
  size_t first_ = 0;
};

// Of a message whose blocks are all wide.
size_t MaxWidenedBytes(size_t values);
// Both return the size of the message, which begins `wire`; that has MaxWidenedBytes. Any bytes
// decode.
size_t EncodeWidened(const WireFormat& format, ConstFlat values, const BlockKinds& kinds,
                     Dither dither, Bytes wire);
size_t DecodeWidened(const WireFormat& format, ConstBytes wire, Flat values);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_WIRE_WIDENING_H_
