// SPDX-License-Identifier: Apache-2.0
//
// Rotates, rounds and packs one block of 256 values (kernels/codec/README.md#blocks). The
// loops have no branches, so that the compiler vectorises them for any width.
// Source of the unbiased scale: DRIVE and EDEN (arXiv 2105.08339, 2108.08842).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CODEC_BLOCK_H_
#define GOSSIPGRAD_KERNELS_CODEC_BLOCK_H_

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

namespace gg::codec {

inline constexpr int kBlock = 256;
inline constexpr float kMinBlockSquares = 0x1p-80f;  // A smaller block is sent as zeros.

using Lanes = float __attribute__((vector_size(32), aligned(4), may_alias));  // Eight floats.

inline float FromBfloat16(uint16_t bits) {
  return std::bit_cast<float>(uint32_t{bits} << 16);
}

// Rounds a finite value to nearest even.
inline uint16_t ToBfloat16(float value) {
  const auto bits = std::bit_cast<uint32_t>(value);
  return static_cast<uint16_t>((bits + 0x7fff + (bits >> 16 & 1)) >> 16);
}

// Sums in 32 independent lanes, since a single chain of additions would be bound by their latency.
inline float Dot(const float* a, const float* b, int64_t count) {
  Lanes sums[4] = {};
  int64_t i = 0;
  for (; i + 32 <= count; i += 32) {
    for (int k = 0; k < 4; ++k)
      sums[k] +=
          reinterpret_cast<const Lanes*>(a + i)[k] * reinterpret_cast<const Lanes*>(b + i)[k];
  }
  const Lanes all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
  float sum = ((all[0] + all[1]) + (all[2] + all[3])) + ((all[4] + all[5]) + (all[6] + all[7]));
  for (; i < count; ++i) sum += a[i] * b[i];
  return sum;
}

// The finalizer of MurmurHash3.
inline uint32_t Mix(uint32_t x) {
  x = (x ^ x >> 16) * 0x85ebca6b;
  x = (x ^ x >> 13) * 0xc2b2ae35;
  return x ^ x >> 16;
}

// Fills `signs` with the 256 random factors, 1 or -1, of the tile at `offset`.
inline void DrawSigns(int64_t seed, int64_t offset, float* signs) {
  const uint32_t key = Mix(Mix(static_cast<uint32_t>(seed)) + static_cast<uint32_t>(offset));
  for (uint32_t i = 0; i < kBlock; ++i) signs[i] = (Mix(key + i) & 1) != 0 ? -1.0f : 1.0f;
}

// Transforms the three lowest bits of the index.
inline void HadamardWithin(Lanes& x) {
  x = Lanes{x[1], x[0], x[3], x[2], x[5], x[4], x[7], x[6]} + x * Lanes{1, -1, 1, -1, 1, -1, 1, -1};
  x = Lanes{x[2], x[3], x[0], x[1], x[6], x[7], x[4], x[5]} + x * Lanes{1, 1, -1, -1, 1, 1, -1, -1};
  x = Lanes{x[4], x[5], x[6], x[7], x[0], x[1], x[2], x[3]} + x * Lanes{1, 1, 1, 1, -1, -1, -1, -1};
}

// Transforms kCount vectors that lie kStride apart, lane by lane.
template <int kCount, int kStride>
void HadamardAcross(Lanes* x) {
  if constexpr (kCount > 1) {
    constexpr int kHalf = kCount / 2 * kStride;
    HadamardAcross<kCount / 2, kStride>(x);
    HadamardAcross<kCount / 2, kStride>(x + kHalf);
    for (int i = 0; i < kHalf; i += kStride) {
      const Lanes sum = x[i] + x[i + kHalf];
      x[i + kHalf] = x[i] - x[i + kHalf];
      x[i] = sum;
    }
  }
}

// Multiplies by Sylvester's matrix of 1 and -1. For levels the result is exact.
inline void Hadamard(float* block) {
  Lanes* const x = reinterpret_cast<Lanes*>(block);
  for (int first = 0; first < kBlock / 8; first += 4) {
    for (int i = 0; i < 4; ++i) HadamardWithin(x[first + i]);
    HadamardAcross<4, 1>(x + first);
  }
  for (int first = 0; first < 4; ++first) HadamardAcross<8, 4>(x + first);
}

// The step of the best even grid for a standard normal distribution.
constexpr float GridStep(int bits) {
  return bits == 1 ? 1.596f : bits == 2 ? 0.996f : bits == 4 ? 0.335f : 0.031f;
}

// Writes 32 * bits bytes of `codes`, and returns the block's scale as bfloat16.
inline uint16_t EncodeBlock(int bits, const float* values, const float* signs,
                            uint8_t* __restrict codes) {
  const int max_code = (1 << bits) - 1;
  const int bytes = kBlock * bits / 8;
  alignas(64) float rotated[kBlock];
  for (int i = 0; i < kBlock; ++i) rotated[i] = values[i] * signs[i];
  Hadamard(rotated);
  const float squares = Dot(rotated, rotated, kBlock);
  if (squares < kMinBlockSquares) {
    std::fill_n(codes, bytes, 0);
    return 0;
  }
  const float per_step = 1 / (std::sqrt(squares / kBlock) * GridStep(bits));
  const auto middle = static_cast<float>(1 << (bits - 1));
  alignas(64) int32_t wide[kBlock];
  alignas(64) float levels[kBlock];
  for (int i = 0; i < kBlock; ++i) {
    const auto code = static_cast<int32_t>(rotated[i] * per_step + middle);
    wide[i] = std::min(std::max(code, 0), max_code);
    levels[i] = static_cast<float>(2 * wide[i] - max_code);
  }
  for (int slot = 1; slot < 8 / bits; ++slot) {
#pragma omp simd
    for (int byte = 0; byte < bytes; ++byte) wide[byte] |= wide[slot * bytes + byte] << slot * bits;
  }
  for (int byte = 0; byte < bytes; ++byte) codes[byte] = static_cast<uint8_t>(wide[byte]);
  return ToBfloat16(squares / Dot(rotated, levels, kBlock) / kBlock);
}

inline void DecodeBlock(int bits, const uint8_t* codes, uint16_t scale, const float* signs,
                        float* __restrict values) {
  const int max_code = (1 << bits) - 1;
  const int bytes = kBlock * bits / 8;
  for (int slot = 0; slot < 8 / bits; ++slot) {
#pragma omp simd
    for (int byte = 0; byte < bytes; ++byte) {
      const int code = codes[byte] >> slot * bits & max_code;
      values[slot * bytes + byte] = static_cast<float>(2 * code - max_code);
    }
  }
  Hadamard(values);
  for (int i = 0; i < kBlock; ++i) values[i] *= signs[i] * FromBfloat16(scale);
}

}  // namespace gg::codec

#endif  // GOSSIPGRAD_KERNELS_CODEC_BLOCK_H_
