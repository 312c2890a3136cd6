// SPDX-License-Identifier: Apache-2.0
//
// What a loop over a tensor reads and writes at a time: a float, a bf16, or two of those in 32 bits. Of single bf16 compilers make
// narrow vectors and many shuffles; a pair takes shifts and masks in vectors of the full width.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_WORDS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_WORDS_H_

#include <bit>
#include <cstdint>
#include <type_traits>

#include "kernels/reference/ops/half.h"

// Before a loop over words whose turns do not depend on each other. In a loop with `omp simd` GCC gives every variable whose address is
// taken, as by a lambda, a place in memory for each lane, and then finds it too hard.
#if defined(__clang__)
#define GG_INDEPENDENT _Pragma("omp simd")
#else
#define GG_INDEPENDENT _Pragma("GCC ivdep")
#endif

namespace gg::onednn {

static_assert(std::endian::native == std::endian::little, "the first of a pair is its lower half");

struct [[gnu::packed, gnu::may_alias]] Bfloat16Pair {
  uint32_t bits;
};

template <typename Word>
inline constexpr int64_t kElementsOf = std::is_same_v<Word, Bfloat16Pair> ? 2 : 1;

// Element i of a word.
template <typename Word>
[[gnu::always_inline]] inline float ElementOf(const Word& word, int i) {
  if constexpr (kElementsOf<Word> == 2) {
    return std::bit_cast<float>(i == 0 ? word.bits << 16 : word.bits & 0xFFFF0000u);
  } else {
    return reference::ToFloat(word);
  }
}

// Element i becomes value(i), rounded to nearest, ties to even. `value` may read the word.
template <typename Word, typename Value>
[[gnu::always_inline]] inline void SetElements(Word& word, const Value& value) {
  if constexpr (kElementsOf<Word> == 2) {
    // NaN has come from bf16 or from arithmetic: its upper half says what it is.
    const auto rounded = [](float x) {
      const auto bits = std::bit_cast<uint32_t>(x);
      return bits + (-static_cast<uint32_t>(x == x) & (0x7FFFu + ((bits >> 16) & 1u)));
    };
    const uint32_t first = rounded(value(0)), second = rounded(value(1));
    word.bits = (first >> 16) | (second & 0xFFFF0000u);
  } else {
    reference::FromFloat(value(0), word);
  }
}

// A tensor as words, constant where it is.
template <typename Word, typename Void>
auto* AsWords(Void* tensor) {
  return static_cast<std::conditional_t<std::is_const_v<Void>, const Word, Word>*>(tensor);
}

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_WORDS_H_
