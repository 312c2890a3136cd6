// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/passes/loops.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "kernels/clones.h"
#include "kernels/onednn/ops/words.h"

namespace gg::onednn {
namespace {

using reference::Bfloat16;
using reference::ToFloat;

constexpr int kMostPower = 4;

// x^(quarters / 4), |quarters| < 4 * kMostPower, by roots and products: what a vector can do in a few steps.
[[gnu::always_inline]] inline float QuarterPower(float x, int quarters) {
  const int size = quarters < 0 ? -quarters : quarters;
  const float root = __builtin_sqrtf(x);
  float power = (size & 1) != 0 ? __builtin_sqrtf(root) : 1.0f;
  power *= (size & 2) != 0 ? root : 1.0f;
  for (int whole = 1; whole < kMostPower; ++whole) power *= size / 4 >= whole ? x : 1.0f;
  return quarters < 0 ? 1.0f / power : power;
}

// Clones are made of plain functions only: one of each for each type.
#define GG_EACH(to, value)                                    \
  GG_INDEPENDENT for (int64_t w = 0; w < n; ++w) SetElements( \
      to[w], [=](int i) __attribute__((always_inline)) { return value; })
#define GG_ELEMENTWISE(T)                                                           \
  GG_VECTOR_CLONES                                                                  \
  void AddRange(int64_t n, const T* a, const T* b, T* y) {                          \
    GG_EACH(y, ElementOf(a[w], i) + ElementOf(b[w], i));                            \
  }                                                                                 \
  GG_VECTOR_CLONES                                                                  \
  void AddReluRange(int64_t n, const T* a, const T* b, T* y) {                      \
    GG_EACH(y, ending::Rectified().Value(ElementOf(a[w], i) + ElementOf(b[w], i))); \
  }                                                                                 \
  GG_VECTOR_CLONES                                                                  \
  void MultiplyRange(int64_t n, const T* a, const T* b, T* y) {                     \
    GG_EACH(y, ElementOf(a[w], i) * ElementOf(b[w], i));                            \
  }

#define GG_ENDING(T, F)                                                     \
  GG_VECTOR_CLONES                                                          \
  void ApplyRange(int64_t n, F f, const T* x, T* y) {                       \
    GG_EACH(y, f.Value(ElementOf(x[w], i)));                                \
  }                                                                         \
  GG_VECTOR_CLONES                                                          \
  void ApplyBackwardRange(int64_t n, F f, const T* v, const T* dy, T* dx) { \
    GG_EACH(dx, f.Back(ElementOf(dy[w], i), ElementOf(v[w], i)));           \
  }
#define GG_LOOPS(T)                 \
  GG_ELEMENTWISE(T)                 \
  GG_ENDING(T, ending::Same)        \
  GG_ENDING(T, ending::Rectified)   \
  GG_ENDING(T, ending::Clipped)     \
  GG_ENDING(T, ending::HardSwished) \
  GG_ENDING(T, ending::Swished)

GG_LOOPS(float)
GG_LOOPS(Bfloat16)
GG_LOOPS(Bfloat16Pair)
#undef GG_LOOPS
#undef GG_ENDING
#undef GG_ELEMENTWISE

// Those that are not for pairs: of the powers of a pair GCC makes no vectors.
#define GG_SINGLE_LOOPS(T)                                                                        \
  GG_VECTOR_CLONES                                                                                \
  void PowerRange(int64_t n, int quarters, const T* x, T* y) {                                    \
    GG_EACH(y, QuarterPower(ElementOf(x[w], i), quarters));                                       \
  }                                                                                               \
  GG_VECTOR_CLONES                                                                                \
  void PowerBackwardRange(int64_t n, int quarters, const T* x, const T* dy, T* dx) {              \
    const float factor = 0.25f * static_cast<float>(quarters);                                    \
    GG_EACH(dx, ElementOf(dy[w], i) * (factor * QuarterPower(ElementOf(x[w], i), quarters - 4))); \
  }                                                                                               \
  GG_VECTOR_CLONES                                                                                \
  void ColumnSumsRange(int64_t rows, int64_t columns, int64_t begin, int64_t end, const T* x,     \
                       float* sums) {                                                             \
    for (int64_t c = begin; c < end; ++c) sums[c] = 0.0f;                                         \
    for (int64_t r = 0; r < rows; ++r) {                                                          \
      const T* row = x + r * columns;                                                             \
      _Pragma("omp simd") for (int64_t c = begin; c < end; ++c) sums[c] += ToFloat(row[c]);       \
    }                                                                                             \
  }
GG_SINGLE_LOOPS(float)
GG_SINGLE_LOOPS(Bfloat16)
#undef GG_SINGLE_LOOPS
#undef GG_EACH

GG_VECTOR_CLONES
void SoftmaxGradientRow(int64_t columns, const float* y, const float* dy, float* dx) {
  float sum = 0;
#pragma omp simd reduction(+ : sum)
  for (int64_t i = 0; i < columns; ++i) sum += y[i] * dy[i];
#pragma omp simd
  for (int64_t i = 0; i < columns; ++i) dx[i] = y[i] * (dy[i] - sum);
}

// Calls fn(count of words, tensors as words...) on ranges.
template <bool kPairs = true, typename Fn, typename... Tensors>
void ForType(const Context& context, Elements n, const Fn& fn, Tensors*... tensors) {
  context.ForRanges(n.count, [&](int64_t begin, int64_t end) {
    if (n.type == DataType::kFloat32) return fn(end - begin, (AsWords<float>(tensors) + begin)...);
    if constexpr (kPairs) {
      const int64_t pairs = (end - begin) / 2;
      fn(pairs, (AsWords<Bfloat16Pair>(tensors) + begin / 2)...);
      begin += 2 * pairs;
    }
    fn(end - begin, (AsWords<Bfloat16>(tensors) + begin)...);
  });
}

}  // namespace

Elements ElementsOf(const TensorDesc& tensor) {
  return {tensor.type, static_cast<int64_t>(tensor.bytes() / SizeOf(tensor.type))};
}

void Apply(const Context& context, Elements n, const Ending& function, const void* x, void* y) {
  WithFunction(function, [&](const auto& f) {
    ForType(
        context, n, [&](int64_t count, auto* from, auto* to) { ApplyRange(count, f, from, to); }, x,
        y);
  });
}

void ApplyBackward(const Context& context, Elements n, const Ending& function, const void* v,
                   const void* dy, void* dx) {
  WithFunction(function, [&](const auto& f) {
    ForType(
        context, n,
        [&](int64_t count, auto* at, auto* from, auto* to) {
          ApplyBackwardRange(count, f, at, from, to);
        },
        v, dy, dx);
  });
}

void Add(const Context& context, Elements n, const void* a, const void* b, void* y) {
  ForType(
      context, n, [](int64_t count, auto* p, auto* q, auto* to) { AddRange(count, p, q, to); }, a,
      b, y);
}

void AddRelu(const Context& context, Elements n, const void* a, const void* b, void* y) {
  ForType(
      context, n, [](int64_t count, auto* p, auto* q, auto* to) { AddReluRange(count, p, q, to); },
      a, b, y);
}

void Multiply(const Context& context, Elements n, const void* a, const void* b, void* y) {
  ForType(
      context, n, [](int64_t count, auto* p, auto* q, auto* to) { MultiplyRange(count, p, q, to); },
      a, b, y);
}

std::optional<int> QuartersOf(double exponent) {
  // The slope's exponent is one less.
  if (exponent != std::round(4 * exponent) / 4 || exponent == 0 || exponent >= kMostPower ||
      exponent <= 1 - kMostPower) {
    return std::nullopt;
  }
  return static_cast<int>(4 * exponent);
}

void Power(const Context& context, Elements n, int quarters, const void* x, void* y) {
  if (quarters == 8) return Multiply(context, n, x, x, y);  // the same bits, without the roots
  ForType</*kPairs=*/false>(
      context, n,
      [quarters](int64_t count, auto* from, auto* to) { PowerRange(count, quarters, from, to); }, x,
      y);
}

void PowerBackward(const Context& context, Elements n, int quarters, const void* x, const void* dy,
                   void* dx) {
  ForType</*kPairs=*/false>(
      context, n,
      [quarters](int64_t count, auto* at, auto* from, auto* to) {
        PowerBackwardRange(count, quarters, at, from, to);
      },
      x, dy, dx);
}

void Copy(const Context& context, int64_t bytes, const void* x, void* y) {
  if (x == y) return;
  context.ForRanges(bytes, [&](int64_t begin, int64_t end) {
    std::memcpy(static_cast<char*>(y) + begin, static_cast<const char*>(x) + begin,
                static_cast<size_t>(end - begin));
  });
}

void SoftmaxGradient(const Context& context, int64_t rows, int64_t columns, const float* y,
                     const float* dy, float* dx) {
  context.ForEach(rows, [&](int64_t row) {
    const int64_t at = row * columns;
    SoftmaxGradientRow(columns, y + at, dy + at, dx + at);
  });
}

void ColumnSums(const Context& context, DataType type, int64_t rows, int64_t columns, const void* x,
                float* sums) {
  // A column belongs to one thread, which adds its rows in order: the same bits for any number of threads.
  constexpr int64_t kColumns = 64, kSerialBelow = 65536;
  const int64_t parts = (columns + kColumns - 1) / kColumns;
  const auto part = [&](int64_t p) {
    const int64_t begin = p * kColumns, end = std::min(begin + kColumns, columns);
    if (type == DataType::kFloat32) {
      ColumnSumsRange(rows, columns, begin, end, static_cast<const float*>(x), sums);
    } else {
      ColumnSumsRange(rows, columns, begin, end, static_cast<const Bfloat16*>(x), sums);
    }
  };
  if (rows * columns < kSerialBelow) {
    for (int64_t p = 0; p < parts; ++p) part(p);
  } else {
    context.ForEach(parts, part);
  }
}

}  // namespace gg::onednn
