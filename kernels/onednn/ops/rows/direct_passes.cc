// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/rows/direct_passes.h"

#include <algorithm>

#include "kernels/onednn/base/direct_loops.h"
#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/ops/rows/row_loops.h"

namespace gg::onednn {
namespace {

// A GEMM of fixed size on the device's threads, each of which takes a range of one dimension.
class ParallelGemm {
 public:
  // `sums_terms`: threads may take ranges of terms, whose dense results are then added.
  ParallelGemm(const Context& context, int64_t rows, int64_t columns, int64_t terms,
               bool sums_terms)
      : context_(context),
        // The other factor is read by every thread, so the larger one is divided.
        split_(sums_terms && terms >= context.threads * std::min(rows, columns) ? kTerms
               : rows >= columns                                                ? kRows
                                                                                : kColumns),
        size_(split_ == kTerms  ? terms
              : split_ == kRows ? rows
                                : columns),
        threads_(rows * columns * terms < kMinParallel
                     ? 1
                     : std::min<int64_t>(context.threads, Parts(size_, kUnit))),
        packed_floats_(DirectGemmFloats(columns, terms)),
        partial_floats_(split_ == kTerms ? RoundUp(rows * columns + rows, kUnit) : 0) {
    context.TakeThreadMemory();
  }

  size_t scratch_bytes() const {
    return static_cast<size_t>(threads_ * packed_floats_ + (threads_ - 1) * partial_floats_) *
           sizeof(float);
  }

  void Run(const DirectGemm& whole, float* pad) const {
    const auto gemm = AllDirectLoops().front().gemm;
    if (threads_ == 1) return gemm(whole, ThreadMemory(packed_floats_, pad));
    float* const partials = pad + threads_ * packed_floats_;
    context_.ForEach(threads_, [&](int64_t t) {
      gemm(ShareOf(whole, t, partials), ThreadMemory(packed_floats_, pad + t * packed_floats_));
    });
    if (split_ != kTerms) return;
    const auto add = [&](int64_t at, int64_t count, float* to) {
      for (int64_t t = 1; t < threads_; ++t) {
        rows::Shift({0, count, count}, to, partials + (t - 1) * partial_floats_ + at, to);
      }
    };
    const int64_t elements = whole.rows * whole.columns;
    context_.ForRanges(
        elements, [&](int64_t begin, int64_t end) { add(begin, end - begin, whole.c + begin); });
    if (whole.a_sums != nullptr) add(elements, whole.rows, whole.a_sums);
  }

 private:
  enum Split { kRows, kColumns, kTerms };
  static constexpr int64_t kUnit = 16;
  static constexpr int64_t kMinParallel = int64_t{1} << 18;  // multiplications

  DirectGemm ShareOf(DirectGemm g, int64_t t, float* partials) const {
    const Range units = Range{0, Parts(size_, kUnit)}.Part(t, threads_);
    const int64_t first = units.begin * kUnit, count = std::min(units.end * kUnit, size_) - first;
    if (split_ == kRows) {
      g.rows = count;
      g.a.data += first * (g.a.transposed ? 1 : g.a.stride);
      g.c += first * g.c_stride;
      if (g.a_sums != nullptr) g.a_sums += first;
    } else if (split_ == kColumns) {
      g.columns = count;
      g.b.data += first * (g.b.transposed ? g.b.stride : 1);
      g.c += first;
      if (g.bias != nullptr) g.bias += first;
      if (t > 0) g.a_sums = nullptr;
    } else {
      g.terms = count;
      g.a.data += first * (g.a.transposed ? g.a.stride : 1);
      g.b.data += first * (g.b.transposed ? 1 : g.b.stride);
      if (t > 0) g.c = partials + (t - 1) * partial_floats_;
      if (t > 0 && g.a_sums != nullptr) g.a_sums = g.c + g.rows * g.columns;
    }
    return g;
  }

  const Context& context_;
  const Split split_;
  const int64_t size_, threads_, packed_floats_, partial_floats_;
};

}  // namespace

void DirectPasses::AddForward(ProgramKernel& kernel, Fused activation) const {
  const Place y{Place::kOutput, 0};
  const ParallelGemm gemm(*context, rows, out, in, /*sums_terms=*/false);
  kernel.forward.AddWithPad(gemm.scratch_bytes(), [=, *this](const KernelMemory& m, float* pad) {
    gemm.Run({.rows = rows,
              .columns = out,
              .terms = in,
              .a = {Find<float>(m, {Place::kInput, 0}), in},
              .b = {Find<float>(m, {Place::kParameter, 0}), in, /*transposed=*/true},
              .c = Find<float>(m, y),
              .c_stride = out,
              .bias = Find<float>(m, {Place::kParameter, 1})},
             pad);
  });
  AddActivation(kernel.forward, *context, activation, kernel.traits().outputs[0], y);
}

void DirectPasses::AddBackwardData(ProgramKernel& kernel, Place dy) const {
  const Place dx{Place::kInputGradient, 0};
  const ParallelGemm gemm(*context, rows, in, out, /*sums_terms=*/false);
  const auto run = [=, *this](const KernelMemory& m, float* pad) {
    gemm.Run({.rows = rows,
              .columns = in,
              .terms = out,
              .a = {Find<float>(m, dy), out},
              .b = {Find<float>(m, {Place::kParameter, 0}), in},
              .c = Find<float>(m, dx),
              .c_stride = in},
             pad);
  };
  kernel.backward.AddWithPad(gemm.scratch_bytes(), run, dx);
}

void DirectPasses::AddBackwardParameters(ProgramKernel& kernel, Place dy) const {
  const Place dw{Place::kParameterGradient, 0};
  const ParallelGemm gemm(*context, out, in, rows, /*sums_terms=*/true);
  const auto run = [=, *this](const KernelMemory& m, float* pad) {
    gemm.Run({.rows = out,
              .columns = in,
              .terms = rows,
              .a = {Find<float>(m, dy), out, /*transposed=*/true},
              .b = {Find<float>(m, {Place::kInput, 0}), in},
              .c = Find<float>(m, dw),
              .c_stride = in,
              .a_sums = Find<float>(m, {Place::kParameterGradient, 1})},
             pad);
  };
  kernel.backward.AddWithPad(gemm.scratch_bytes(), run, dw);
}

}  // namespace gg::onednn
