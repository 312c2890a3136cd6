// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/rows/row_loops.h"

#include <algorithm>

#include "kernels/clones.h"
#include "kernels/onednn/ops/rows/exponential.h"
#include "kernels/onednn/ops/words.h"

// Only what is inlined into a clone gets its vector width.
#define GG_ROW_LOOP [[gnu::flatten]] GG_VECTOR_CLONES

namespace gg::onednn::rows {
namespace {

using reference::Reads;

// fn(element, column)
template <typename Fn>
void ForElements(Span span, const Fn& fn) {
  for (int64_t at = span.begin; at < span.end; at += span.width) {
    const int64_t width = std::min(span.width, span.end - at);
    GG_INDEPENDENT for (int64_t j = 0; j < width; ++j) fn(at + j, j);
  }
}

struct Gate {
  float value, slope;
};

// The normal distribution and its density. erf: Abramowitz and Stegun, Handbook of Mathematical
// Functions, 7.1.26, with an error below 1.5e-7.
Gate ErfGate(float x) {
  constexpr float kRootOfHalf = 0.70710678f, kDensity = 0.39894228f;
  const float bell = Exponential(-0.5f * x * x);
  const float t = 1.0f / (1.0f + 0.3275911f * kRootOfHalf * __builtin_fabsf(x));
  float series = 0.5f * 1.061405429f;
  series = series * t - 0.5f * 1.453152027f;
  series = series * t + 0.5f * 1.421413741f;
  series = series * t - 0.5f * 0.284496736f;
  series = series * t + 0.5f * 0.254829592f;
  const float tail = series * t * bell, rest = 1.0f - tail;
  return {x < 0.0f ? tail : rest, kDensity * bell};
}

// (1 + tanh(u)) / 2 = sigmoid(2 u)
Gate TanhGate(float x) {
  constexpr float kLinear = 2 * 0.79788456f, kCubic = kLinear * 0.044715f;
  const float s = Logistic(x * (kLinear + kCubic * x * x));
  return {s, s * (1.0f - s) * (kLinear + 3 * kCubic * x * x)};
}

template <typename Fn>
void WithGate(bool tanh, const Fn& fn) {
  if (tanh) return fn([](float x) { return TanhGate(x); });
  fn([](float x) { return ErfGate(x); });
}

}  // namespace

GG_ROW_LOOP void Scale(Span span, const float* x, const float* numbers, float* y) {
  ForElements(span, [=](int64_t i, int64_t j) { y[i] = x[i] * numbers[j]; });
}

GG_ROW_LOOP void Shift(Span span, const float* x, const float* numbers, float* y) {
  ForElements(span, [=](int64_t i, int64_t j) { y[i] = x[i] + numbers[j]; });
}

GG_ROW_LOOP void Repeat(Span span, float factor, const float* numbers, float* y) {
  ForElements(span, [=](int64_t i, int64_t j) { y[i] = factor * numbers[j]; });
}

GG_ROW_LOOP void Sum(Span span, const float* a, const float* b, float* sums) {
  std::fill_n(sums, span.width, 0.0f);
  if (b == nullptr) return ForElements(span, [=](int64_t i, int64_t j) { sums[j] += a[i]; });
  ForElements(span, [=](int64_t i, int64_t j) { sums[j] += a[i] * b[i]; });
}

GG_ROW_LOOP void AddMoments(Span span, const float* x, const float* centre, float* sums,
                            float* squares) {
  ForElements(span, [=](int64_t i, int64_t j) {
    const float d = x[i] - centre[j];
    sums[j] += d;
    squares[j] += d * d;
  });
}

GG_ROW_LOOP void Normalize(Span span, const Norm& norm, const float* x, const float* addend,
                           float* y) {
  const Norm n = norm;
  const auto z = [=](int64_t i, int64_t j) { return (x[i] - n.mean[j]) * n.scale[j] + n.shift[j]; };
  WithFunction(n.ending, [=](auto f) {
    if (addend == nullptr) {
      ForElements(span, [=](int64_t i, int64_t j) { y[i] = f.Value(z(i, j)); });
    } else {
      ForElements(span, [=](int64_t i, int64_t j) { y[i] = f.Value(z(i, j) + addend[i]); });
    }
  });
}

GG_ROW_LOOP void AddGradients(Span span, const Norm& norm, const float* x, const float* dy,
                              const float* known, float* dz, float* sums, float* products) {
  const Norm n = norm;
  WithFunction(n.ending, [=]<typename F>(F f) {
    const auto add = [=]<bool kAdds>() {
      ForElements(span, [=](int64_t i, int64_t j) {
        const float centred = x[i] - n.mean[j];
        float v = centred * n.scale[j] + n.shift[j];
        if (kAdds && F::kReads == Reads::kOutput) v = known[i];
        if (kAdds && F::kReads == Reads::kInput) v += known[i];
        const float d = f.Back(dy[i], v);
        sums[j] += d;
        products[j] += d * centred;
        if (kAdds) dz[i] = d;
      });
    };
    if (dz == nullptr) return add.template operator()<false>();
    add.template operator()<true>();
  });
}

GG_ROW_LOOP void NormalizeBackward(Span span, const Norm& norm, const float* x, const float* dy,
                                   float* dx) {
  const Norm n = norm;
  WithFunction(n.ending, [=](auto f) {
    ForElements(span, [=](int64_t i, int64_t j) {
      const float centred = x[i] - n.mean[j];
      const float d = f.Back(dy[i], centred * n.scale[j] + n.shift[j]);
      dx[i] = n.scale[j] * d + (n.of_x[j] * centred + n.constant[j]);
    });
  });
}

GG_ROW_LOOP void Gelu(int64_t count, bool tanh, const float* x, float* y) {
  WithGate(tanh, [=](auto gate) {
    GG_INDEPENDENT for (int64_t i = 0; i < count; ++i) y[i] = x[i] * gate(x[i]).value;
  });
}

GG_ROW_LOOP void GeluBackward(int64_t count, bool tanh, const float* x, const float* dy,
                              float* dx) {
  WithGate(tanh, [=](auto gate) {
    GG_INDEPENDENT for (int64_t i = 0; i < count; ++i) {
      const Gate g = gate(x[i]);
      dx[i] = dy[i] * (g.value + x[i] * g.slope);
    }
  });
}

GG_ROW_LOOP void Softmax(Span span, float scale, float* x, float* row) {
  std::copy_n(x + span.begin, span.width, row);
  ForElements(span, [=](int64_t i, int64_t j) { row[j] = x[i] > row[j] ? x[i] : row[j]; });
  ForElements(span, [=](int64_t i, int64_t j) { x[i] = Exponential(scale * (x[i] - row[j])); });
  Sum(span, x, nullptr, row);
  for (int64_t j = 0; j < span.width; ++j) row[j] = 1 / row[j];
  Scale(span, x, row, x);
}

GG_ROW_LOOP void SoftmaxBackward(Span span, float scale, const float* y, float* dy, float* row) {
  Sum(span, y, dy, row);
  ForElements(span, [=](int64_t i, int64_t j) { dy[i] = scale * y[i] * (dy[i] - row[j]); });
}

}  // namespace gg::onednn::rows
