// SPDX-License-Identifier: Apache-2.0
//
// Cuts an arena's gradients into the tiles of the coded all-reduce, and gives each tile an owner
// (kernels/codec/README.md). Equal arguments give the same layout on all workers.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_CODED_LAYOUT_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_CODED_LAYOUT_H_

#include <cstddef>
#include <set>
#include <vector>

#include "kernels/codec/codec.h"
#include "worker/arena/param_arena.h"

namespace gg {

struct CodedTile {
  codec::Tile place;    // Its `part` and its `feedback_offset` are 0.
  int owner;            // The index of the message that holds it.
  int tensor;           // Counts through all blocks. It is -1 between two tensors.
  size_t noise_offset;  // Of the float in the message that is the norm of the tile's noise.
};

// A range of the arena that travels together, in one message to each owner.
struct CodedChunk {
  size_t begin = 0;  // In floats.
  size_t end = 0;
  std::vector<CodedTile> tiles = {};
  std::vector<size_t> message_bytes = {};  // By owner.
};

struct CodedLayout {
  int bits = 0;
  int tensors = 0;
  std::vector<CodedChunk> chunks = {};  // In the arena's order.
};

// Covers the arena's first `floats`, which hold all its tensors.
// Vectors, small tensors, the tensors in `exact` and all values between tensors travel in fp32.
CodedLayout LayOutCoded(const ParamArena& arena, int64_t floats, int bits, int owners,
                        const std::set<int>& exact);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_CODED_LAYOUT_H_
