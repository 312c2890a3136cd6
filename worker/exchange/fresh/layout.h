// SPDX-License-Identifier: Apache-2.0
//
// Where everything lies in the messages of fresh gossip. worker/exchange/fresh/README.md defines
// their bytes.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_FRESH_LAYOUT_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_FRESH_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "worker/arena/param_arena.h"
#include "worker/exchange/messaging/fragments.h"

namespace gg::fresh {

inline constexpr size_t kBlock = 64;  // values that share a scale

// The bits of a value. A moment that the optimizer lacks has 0.
struct Format {
  int weights = 8;  // the least; a block takes more if its updates need them
  int first = 0;
  int second = 0;
  int update = 4;

  bool has_moments() const { return first + second > 0; }
};

// `encoding` is a value of spec.exchange.encoding.
Format FormatOf(absl::string_view encoding, bool has_first_moments, bool has_second_moments);

// A tensor's part of a bucket. Zeros fill its last block.
struct Piece {
  size_t offset = 0;  // floats from the start of the bucket
  size_t count = 0;
  size_t first_block = 0;  // in the bucket
};

// Byte offsets in a message, of two bytes for each block and of the values' codes.
struct Section {
  size_t scales = 0;
  size_t codes = 0;
};

// The three messages of one bucket. Offsets and sizes are bytes, and multiples of 64.
struct Layout {
  Fragment range;  // in the arena
  Format format;
  std::vector<Piece> pieces = {};
  size_t blocks = 0;

  size_t notes = 0;
  size_t note_bytes = 0;
  size_t widths = 0;
  Section weights = {};
  size_t max_weights_bytes = 0;

  Section first = {};
  Section second = {};
  size_t second_steps = 0;
  size_t moments_bytes = 0;

  Section update = {};
  size_t update_bytes = 0;
};

// Cuts an arena of one block into buckets, between blocks of its tensors. They have about
// `bucket_bytes` as floats, or more in a large model.
std::vector<Fragment> SplitBlock(const ParamArena& arena, int64_t bucket_bytes);

// No end of `range` lies within a block. The weights' message has room for `note_bytes`.
Layout LayOut(const ParamArena& arena, Fragment range, Format format, size_t note_bytes);

}  // namespace gg::fresh

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_FRESH_LAYOUT_H_
