// SPDX-License-Identifier: Apache-2.0
//
// The CPU kernels of the gradient codec, which kernels/codec/README.md specifies. They have
// C linkage, because the Python package calls them.
//
// Ownership: all memory is borrowed for the call, which takes 530 KB of stack and no heap.
// Errors: none. The caller's tiles must lie within its memory; any bytes are a valid message.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CODEC_CODEC_H_
#define GOSSIPGRAD_KERNELS_CODEC_CODEC_H_

#include <cstdint>

namespace gg::codec {

inline constexpr int kMaxSide = 256;  // Of a tile.

// A rectangle of a gradient. The Python package writes these as the rows of a table.
struct Tile {
  int64_t offset;           // Of its first value, in values.
  int64_t stride;           // Between two rows, in values.
  int64_t rows;             // 1 to 256. An exact tile has one row.
  int64_t columns;          // 1 to 256, or up to 65,536 in an exact tile.
  int64_t is_exact;         // Whether it travels as float32.
  int64_t part;             // The index of the message that holds it.
  int64_t message_offset;   // Within that message, in bytes.
  int64_t feedback_offset;  // In values.
};

// Messages lie in memory as [part][sender][message_bytes].
struct Batch {
  const Tile* tiles;
  int64_t tile_count;
  int64_t bits;  // 1, 2, 4 or 8.
  int64_t seed;  // Of the first sender; each further one has the next number.
  int64_t message_bytes;
};

// Returns the length of a tile in a message.
int64_t MessageBytes(const Tile& tile, int bits);

extern "C" {

// Writes one sender's messages, except their padding. `feedback` holds bfloat16 values, and is read
// and replaced. `noise` gets the norm of each tile's error. Either may be null.
void gg_encode_v1(const Batch* batch, const float* values, uint16_t* feedback, float* noise,
                  uint8_t* messages);

// Sets the tiles of `values` to `weight` times the sum of what the senders' messages decode to.
void gg_decode_v1(const Batch* batch, const uint8_t* messages, int64_t senders, float weight,
                  float* values);
}

}  // namespace gg::codec

#endif  // GOSSIPGRAD_KERNELS_CODEC_CODEC_H_
