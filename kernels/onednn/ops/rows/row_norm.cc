// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/rows/row_norm.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numeric>

#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/ops/rows/row_loops.h"

namespace gg::onednn {
namespace {

// Several pixels make one row, so that rows are long and consist of whole vectors.
int64_t RowWidth(int64_t channels) {
  constexpr int64_t kVector = 16, kMinWidth = 256, kMaxWidth = 1024;
  const int64_t whole = std::lcm(channels, kVector);
  return whole > kMaxWidth ? channels : RoundUp(kMinWidth, whole);
}

class RowNorm {
 public:
  RowNorm(const Context& context, const model::Shape& shape, const model::BatchNormOptions& options,
          const Ending& ending, bool adds)
      : context_(context),
        options_(options),
        ending_(ending),
        adds_(adds),
        channels_(shape[1]),
        elements_(model::Elements(shape)),
        pixels_(elements_ / channels_),
        width_(RowWidth(channels_)),
        stride_(OddLines(width_)),
        rows_(Parts(elements_, width_)),
        parts_(static_cast<int64_t>(std::bit_floor(static_cast<uint64_t>(
            std::clamp<int64_t>(std::min(elements_ / kMinPart, rows_), 1, kMaxParts))))) {}

  // The mean and the inverse deviation of each channel.
  size_t state_bytes() const { return static_cast<size_t>(2 * channels_) * sizeof(float); }
  size_t scratch_bytes() const {
    return static_cast<size_t>((kTables + parts_ * kPerPart) * stride_) * sizeof(float);
  }

  void Forward(const KernelMemory& m, float* state, float* pad) const {
    const auto* x = static_cast<const float*>(m.inputs[0]);
    float* const centre = Table(pad, kMean);
    FindCentre(x, centre);
    const double* totals = Total(pad, [&](rows::Span span, float* sums, float* squares) {
      rows::AddMoments(span, x, centre, sums, squares);
    });
    const auto n = static_cast<double>(pixels_);
    for (int64_t c = 0; c < channels_; ++c) {
      const double off = totals[c] / n, mean = centre[c] + off;
      double squares = totals[channels_ + c] - off * off * n;
      squares = squares < 0 ? 0 : squares;  // by rounding; NaN stays
      state[c] = static_cast<float>(mean);
      state[channels_ + c] = static_cast<float>(1 / std::sqrt(squares / n + options_.epsilon));
      const auto follow = [&](float& running, double batch) {
        running = static_cast<float>(running + options_.momentum * (batch - running));
      };
      follow(m.buffers[0].data()[c], mean);
      follow(m.buffers[1].data()[c], squares / (n - 1));
    }
    const rows::Norm norm = NormOf(m, state, pad);
    const auto* addend = adds_ ? static_cast<const float*>(m.inputs[1]) : nullptr;
    ForParts([&](int64_t part) {
      rows::Normalize(SpanOf(RowsOf(part)), norm, x, addend, static_cast<float*>(m.outputs[0]));
    });
  }

  // With an addend, its gradient dz is written first and read again; if unwanted, in place of dx.
  void Backward(const KernelMemory& m, const float* state, float* pad, float* dx) const {
    const auto* x = static_cast<const float*>(m.inputs[0]);
    const auto* dy = static_cast<const float*>(m.output_gradients[0]);
    const float* known = nullptr;
    float* dz = nullptr;
    if (adds_) {
      dz = m.input_gradients[1] != nullptr ? static_cast<float*>(m.input_gradients[1]) : dx;
      known = static_cast<const float*>(ending_.reads_output() ? m.outputs[0] : m.inputs[1]);
    }
    rows::Norm norm = NormOf(m, state, pad);
    const double* totals = Total(pad, [&](rows::Span span, float* sums, float* products) {
      rows::AddGradients(span, norm, x, dy, known, dz, sums, products);
    });
    float *const dweight = m.parameter_gradients[0].data(), *const dbias =
                                                                m.parameter_gradients[1].data();
    float *const of_x = Table(pad, kOfX), *const constant = Table(pad, kConstant);
    const float share = -1 / static_cast<float>(pixels_);
    for (int64_t c = 0; c < channels_; ++c) {
      const float inverse = state[channels_ + c];
      dweight[c] = static_cast<float>(totals[channels_ + c] * inverse);
      dbias[c] = static_cast<float>(totals[c]);
      of_x[c] = share * norm.scale[c] * dweight[c] * inverse;
      constant[c] = share * norm.scale[c] * dbias[c];
    }
    FillRow(of_x);
    FillRow(constant);
    if (adds_) norm.ending = {};
    ForParts([&](int64_t part) {
      rows::NormalizeBackward(SpanOf(RowsOf(part)), norm, x, adds_ ? dz : dy, dx);
    });
  }

 private:
  // The scratch consists of rows: these, then for each part two of floats and two of doubles.
  enum : int64_t { kMean, kScale, kShift, kOfX, kConstant, kTables };
  static constexpr int64_t kPerPart = 6;
  static constexpr int64_t kMinPart = 16384, kMaxParts = 32;  // elements; parts
  static constexpr int64_t kRowsInFloat = 128;                // summed in fp32, then in double

  float* Table(float* pad, int64_t row) const { return pad + row * stride_; }
  Range RowsOf(int64_t part) const { return Range{0, rows_}.Part(part, parts_); }
  rows::Span SpanOf(Range rows) const {
    return {rows.begin * width_, std::min(rows.end * width_, elements_), width_};
  }

  // `backwards`: each thread begins with its last part, which the pass before left in its cache.
  template <typename Fn>
  void ForParts(const Fn& fn, bool backwards = false) const {
    if (parts_ == 1) return fn(0);
    context_.ForEach(context_.threads, [&](int64_t t) {
      const Range own = Range{0, parts_}.Part(t, context_.threads);
      for (int64_t i = 0; i < own.size(); ++i) fn(backwards ? own.end - 1 - i : own.begin + i);
    });
  }

  // From the numbers of its first pixel.
  void FillRow(float* row) const {
    for (int64_t at = channels_; at < width_; at += channels_)
      std::copy_n(row, channels_, row + at);
  }

  // A value near each channel's mean, around which the squares do not cancel.
  void FindCentre(const float* x, float* centre) const {
    const int64_t count = std::min<int64_t>(pixels_, 17);  // a prime, unlike images' sizes
    const float share = 1 / static_cast<float>(count);
    std::fill_n(centre, channels_, 0.0f);
    for (int64_t i = 0; i < count; ++i) {
      const float* pixel = x + pixels_ * i / count * channels_;
      for (int64_t c = 0; c < channels_; ++c) centre[c] += share * pixel[c];
    }
    FillRow(centre);
  }

  rows::Norm NormOf(const KernelMemory& m, const float* state, float* pad) const {
    float *const mean = Table(pad, kMean), *const scale = Table(pad, kScale),
                 *const shift = Table(pad, kShift);
    const float* weight = m.parameters[0].data();
    std::copy_n(state, channels_, mean);
    std::copy_n(m.parameters[1].data(), channels_, shift);
    for (int64_t c = 0; c < channels_; ++c) scale[c] = weight[c] * state[channels_ + c];
    for (float* row : {mean, scale, shift}) FillRow(row);
    return {ending_, mean, scale, shift, Table(pad, kOfX), Table(pad, kConstant)};
  }

  // The two sums that add(span, row, row) adds to, by channel: all first sums, then all second.
  template <typename Add>
  const double* Total(float* pad, const Add& add) const {
    const auto totals_of = [&](int64_t part) {
      return reinterpret_cast<double*>(Table(pad, kTables + part * kPerPart + 2));
    };
    const auto sum = [&](int64_t part) {
      float *const first = Table(pad, kTables + part * kPerPart), *const second = first + stride_;
      double* const totals = totals_of(part);
      std::fill_n(totals, 2 * channels_, 0.0);
      const Range rows = RowsOf(part);
      for (int64_t row = rows.begin; row < rows.end; row += kRowsInFloat) {
        std::fill_n(first, 2 * stride_, 0.0f);
        add(SpanOf({row, std::min(row + kRowsInFloat, rows.end)}), first, second);
        for (int64_t at = 0; at < width_; at += channels_) {
          for (int64_t c = 0; c < channels_; ++c) totals[c] += first[at + c];
          for (int64_t c = 0; c < channels_; ++c) totals[channels_ + c] += second[at + c];
        }
      }
    };
    ForParts(sum, /*backwards=*/true);
    double* const all = totals_of(0);
    for (int64_t part = 1; part < parts_; ++part) {
      const double* totals = totals_of(part);
      for (int64_t c = 0; c < 2 * channels_; ++c) all[c] += totals[c];
    }
    return all;
  }

  const Context& context_;
  const model::BatchNormOptions options_;
  const Ending ending_;
  const bool adds_;
  const int64_t channels_, elements_, pixels_, width_, stride_, rows_, parts_;
};

}  // namespace

void AddRowNorm(ProgramKernel& kernel, const Context& context,
                const model::BatchNormOptions& options, const Ending& ending, Place dx) {
  const KernelTraits& traits = kernel.traits();
  const RowNorm norm(context, traits.outputs[0].shape, options, ending, traits.inputs.size() > 1);
  const Place state = kernel.state.Add(norm.state_bytes());
  kernel.forward.AddWithPad(norm.scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    norm.Forward(m, Find<float>(m, state), pad);
  });
  kernel.backward.AddWithPad(norm.scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    norm.Backward(m, Find<float>(m, state), pad, Find<float>(m, dx));
  });
}

}  // namespace gg::onednn
