// SPDX-License-Identifier: Apache-2.0
//
// The compiler's own vectors, which any processor can compute. Who includes this, in an unnamed namespace, has included <algorithm>,
// <cstdint> and <utility>, and defined kWidth and GG_VECTORS, the attribute that names the instructions.

#define GG_UNROLL _Pragma("GCC unroll 16")
#define GG_VECTOR_OP [[gnu::always_inline]] GG_VECTORS inline
#define GG_VECTOR_LAMBDA __attribute__((always_inline)) GG_VECTORS

using Vector [[gnu::vector_size(kWidth * sizeof(float))]] = float;
using Unaligned [[gnu::vector_size(kWidth * sizeof(float)), gnu::aligned(4), gnu::may_alias]] =
    float;
using Words [[gnu::vector_size(kWidth * sizeof(uint32_t))]] = uint32_t;
using Halves [[gnu::vector_size(kWidth * sizeof(uint16_t)), gnu::aligned(2), gnu::may_alias]] =
    uint16_t;

GG_VECTOR_OP Vector Load(const float* from) {
  return *reinterpret_cast<const Unaligned*>(from);
}
GG_VECTOR_OP void Store(float* to, Vector x) {
  *reinterpret_cast<Unaligned*>(to) = x;
}

// The bits of bf16.
GG_VECTOR_OP Vector Load(const uint16_t* from) {
  const Words bits = __builtin_convertvector(*reinterpret_cast<const Halves*>(from), Words);
  return __builtin_bit_cast(Vector, bits << 16);
}
// To nearest, ties to even. NaN is cut off instead: it has come from bf16 or from arithmetic, and its first bits say what it is.
GG_VECTOR_OP void Store(uint16_t* to, Vector x) {
  const auto bits = __builtin_bit_cast(Words, x);
  const Words rounded = x != x ? bits : bits + 0x7FFFu + ((bits >> 16) & 1u);
  *reinterpret_cast<Halves*>(to) = __builtin_convertvector(rounded >> 16, Halves);
}

// The first `count` floats, which may be none, and zeros.
GG_VECTOR_OP Vector LoadFirst(int64_t count, const float* from) {
  if (count >= kWidth) [[likely]]
    return Load(from);
  float some[kWidth] = {};
  if (count > 0) std::copy_n(from, count, some);
  return Load(some);
}
GG_VECTOR_OP void StoreFirst(int64_t count, float* to, Vector x) {
  if (count >= kWidth) [[likely]]
    return Store(to, x);
  float all[kWidth];
  Store(all, x);
  if (count > 0) std::copy_n(all, count, to);
}

// NaN passes.
GG_VECTOR_OP Vector Positive(Vector x) {
  return x < Vector{} ? Vector{} : x;
}

// The lanes of a and b in turns, from lane First on.
template <int First, int... Lane>
GG_VECTOR_OP Vector Interleave(Vector a, Vector b, std::integer_sequence<int, Lane...>) {
  return __builtin_shufflevector(a, b, (First + Lane / 2 + Lane % 2 * kWidth)...);
}

// Each round moves one bit of the row's number into the lane's.
GG_VECTOR_OP void Transpose(Vector (&rows)[kWidth]) {
  constexpr auto kLanes = std::make_integer_sequence<int, kWidth>();
  GG_UNROLL for (int round = 0; round < __builtin_ctz(kWidth); ++round) {
    Vector mixed[kWidth];
    GG_UNROLL for (int i = 0; i < kWidth; i += 2) {
      mixed[i] = Interleave<0>(rows[i / 2], rows[(i + kWidth) / 2], kLanes);
      mixed[i + 1] = Interleave<kWidth / 2>(rows[i / 2], rows[(i + kWidth) / 2], kLanes);
    }
    GG_UNROLL for (int i = 0; i < kWidth; ++i) rows[i] = mixed[i];
  }
}
