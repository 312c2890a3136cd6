// SPDX-License-Identifier: Apache-2.0
//
// Rotates, rounds and packs one block of 256 values (docs/formats/coded-gradients.md#blocks). The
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
  using Lanes = float __attribute__((vector_size(32), aligned(4), may_alias));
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

// Transforms the two lowest bits of the index, and makes them the highest.
inline void HadamardStage(const float* __restrict in, float* __restrict out) {
  constexpr int kQuarter = kBlock / 4;
  for (int i = 0; i < kQuarter; ++i) {
    const float low_sum = in[4 * i] + in[4 * i + 1];
    const float low_difference = in[4 * i] - in[4 * i + 1];
    const float high_sum = in[4 * i + 2] + in[4 * i + 3];
    const float high_difference = in[4 * i + 2] - in[4 * i + 3];
    out[i] = low_sum + high_sum;
    out[i + kQuarter] = low_difference + high_difference;
    out[i + 2 * kQuarter] = low_sum - high_sum;
    out[i + 3 * kQuarter] = low_difference - high_difference;
  }
}

// Multiplies by Sylvester's matrix of 1 and -1. For levels the result is exact.
inline void Hadamard(float* block) {
  alignas(64) float other[kBlock];
  for (int round = 0; round < 2; ++round) {
    HadamardStage(block, other);
    HadamardStage(other, block);
  }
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
