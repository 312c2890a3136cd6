// SPDX-License-Identifier: Apache-2.0
//
// The codes of one block of values (worker/exchange/fresh/README.md). The functions are inlined into
// the loops of messages.cc, which are compiled for several vector widths. Any bytes decode.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_FRESH_BLOCKS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_FRESH_BLOCKS_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

#include "worker/exchange/fresh/layout.h"
#include "worker/wire/loops.h"

#define GG_BLOCK_INLINE inline __attribute__((always_inline))

namespace gg::fresh {

using Block = std::array<float, kBlock>;
using Codes = std::array<int32_t, kBlock>;

inline constexpr int kExactBits = 32;  // These values travel as they are.

GG_BLOCK_INLINE size_t BlockBytes(int bits) {
  return kBlock * static_cast<size_t>(bits) / 8;
}

GG_BLOCK_INLINE float LargestCode(int bits) {
  return static_cast<float>((1 << (bits - 1)) - 1);
}

// Returns the largest magnitude, which is not finite if any value is not.
GG_BLOCK_INLINE float Largest(const Block& values) {
  int32_t largest = 0;
  for (const float value : values) {
    largest = std::max(largest, std::bit_cast<int32_t>(value) & 0x7FFFFFFF);
  }
  return std::bit_cast<float>(largest);
}

// Keeps the low 4, 8 or 16 bits of each code.
GG_BLOCK_INLINE void Pack(const Codes& codes, int bits, uint8_t* __restrict bytes) {
  if (bits == 4) {
    for (size_t i = 0; i < kBlock / 2; ++i) {
      bytes[i] = static_cast<uint8_t>((codes[i] & 15) | (codes[i + kBlock / 2] << 4));
    }
  } else if (bits == 8) {
    for (size_t i = 0; i < kBlock; ++i) bytes[i] = static_cast<uint8_t>(codes[i]);
  } else {
    for (size_t i = 0; i < kBlock; ++i) wire::Store(static_cast<int16_t>(codes[i]), bytes + 2 * i);
  }
}

GG_BLOCK_INLINE void Unpack(const uint8_t* __restrict bytes, int bits, Codes& codes) {
  if (bits == 4) {
    // Widened in a loop of their own, so that the next one gets the whole vector width.
    std::array<int32_t, kBlock / 2> pairs;
    for (size_t i = 0; i < kBlock / 2; ++i) pairs[i] = bytes[i];
    for (size_t i = 0; i < kBlock / 2; ++i) {
      codes[i] = (pairs[i] << 28) >> 28;
      codes[i + kBlock / 2] = (pairs[i] << 24) >> 28;
    }
  } else if (bits == 8) {
    for (size_t i = 0; i < kBlock; ++i) codes[i] = (int32_t{bytes[i]} << 24) >> 24;
  } else {
    for (size_t i = 0; i < kBlock; ++i) codes[i] = wire::Load<int16_t>(bytes + 2 * i);
  }
}

// Writes each value as the nearest multiple of a bfloat16 scale. `largest` is Largest(values).
GG_BLOCK_INLINE void EncodeLinear(const Block& values, float largest, int bits, uint8_t* scale,
                                  uint8_t* bytes) {
  constexpr float kLeastScale = 0x1p-100F;  // Its reciprocal is finite.
  constexpr float kRounder = 0x1.8p23F;     // A sum with it has a whole number in its low bits.
  if (bits == kExactBits) {
    wire::Store(uint16_t{0}, scale);
    std::memcpy(bytes, values.data(), sizeof(Block));
    return;
  }
  const float needed = std::max(largest * (1 / LargestCode(bits)), kLeastScale);
  const uint32_t rounded_up = (std::bit_cast<uint32_t>(needed) + 0xFFFFU) >> 16;
  wire::Store(static_cast<uint16_t>(rounded_up), scale);
  const float reciprocal = 1 / std::bit_cast<float>(rounded_up << 16);
  Codes codes;
  for (size_t i = 0; i < kBlock; ++i) {
    codes[i] = std::bit_cast<int32_t>(values[i] * reciprocal + kRounder);
  }
  Pack(codes, bits, bytes);
}

GG_BLOCK_INLINE void DecodeLinear(const uint8_t* scale, const uint8_t* bytes, int bits,
                                  Block& values) {
  if (bits == kExactBits) {
    std::memcpy(values.data(), bytes, sizeof(Block));
    return;
  }
  const auto factor = std::bit_cast<float>(uint32_t{wire::Load<uint16_t>(scale)} << 16);
  Codes codes;
  Unpack(bytes, bits, codes);
  for (size_t i = 0; i < kBlock; ++i) values[i] = static_cast<float>(codes[i]) * factor;
}

// Writes values that are not negative as levels below the largest, on the scale of their upper 16
// bits. It rounds down, so that a mix never takes more from a value than it has. `values` become
// what the bytes decode to.
GG_BLOCK_INLINE void EncodeLogarithmic(Block& values, int bits, uint8_t* top_at, uint8_t* step_at,
                                       uint8_t* bytes) {
  constexpr int32_t kOctave = 128;  // Anything below the first is zero or subnormal.
  constexpr int32_t kMaxStep = 2 * kOctave;
  if (bits == kExactBits) {
    wire::Store(uint16_t{0}, step_at);
    return EncodeLinear(values, 0, bits, top_at, bytes);
  }
  Codes heights;
  int32_t top = 0;
  int32_t bottom = 0x7FFF;
  for (size_t i = 0; i < kBlock; ++i) {
    heights[i] = (std::bit_cast<int32_t>(values[i]) >> 16) & 0x7FFF;
    top = std::max(top, heights[i]);
    bottom = std::min(bottom, heights[i] < kOctave ? 0x7FFF : heights[i]);
  }
  const int32_t deepest = (1 << bits) - 2;
  const int32_t step = std::clamp((top - bottom + deepest - 1) / deepest, 1, kMaxStep);
  const float reciprocal = 1 / static_cast<float>(step);
  const int32_t zero = -(1 << (bits - 1));
  Codes codes;
  for (size_t i = 0; i < kBlock; ++i) {
    // This is the quotient rounded up. No CPU divides vectors of integers.
    const float above = static_cast<float>(top - heights[i] + step) - 0.5F;
    const auto depth = static_cast<int32_t>(above * reciprocal);
    const int32_t height = top - depth * step;
    const bool is_sent = (depth <= deepest) & (height >= kOctave);
    codes[i] = is_sent ? zero + 1 + depth : zero;
    values[i] = std::bit_cast<float>(is_sent ? height << 16 : 0);
  }
  wire::Store(static_cast<uint16_t>(top), top_at);
  wire::Store(static_cast<uint16_t>(step), step_at);
  Pack(codes, bits, bytes);
}

GG_BLOCK_INLINE void DecodeLogarithmic(const uint8_t* top_at, const uint8_t* step_at,
                                       const uint8_t* bytes, int bits, Block& values) {
  if (bits == kExactBits) return DecodeLinear(top_at, bytes, bits, values);
  const uint32_t top = wire::Load<uint16_t>(top_at);
  const uint32_t step = wire::Load<uint16_t>(step_at);
  const int32_t zero = -(1 << (bits - 1));
  Codes codes;
  Unpack(bytes, bits, codes);
  for (size_t i = 0; i < kBlock; ++i) {
    const uint32_t height = top - static_cast<uint32_t>(codes[i] - zero - 1) * step;
    values[i] = std::bit_cast<float>(codes[i] == zero ? 0U : height << 16);
  }
}

// Returns about the root of a positive value, and 0 for 0. It is the same on every device.
GG_BLOCK_INLINE float RoughRoot(float value) {
  const auto bits = std::bit_cast<uint32_t>(value);
  return std::bit_cast<float>(bits == 0 ? 0U : (bits >> 1) + 0x1FC00000U);
}

}  // namespace gg::fresh

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_FRESH_BLOCKS_H_
