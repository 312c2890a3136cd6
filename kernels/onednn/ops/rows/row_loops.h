// SPDX-License-Identifier: Apache-2.0
//
// Single-threaded fp32 loops over contiguous rows, in which each column has its own numbers.
// What is read and what is written either coincide or do not overlap. NaN passes through.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_LOOPS_H_

#include <cstdint>

#include "kernels/onednn/ops/ending.h"

namespace gg::onednn::rows {

// Elements begin .. end-1 of each tensor, as rows of `width`. The last row may be shorter.
struct Span {
  int64_t begin, end, width;
};

// y = x numbers; y = x + numbers; y = factor numbers
void Scale(Span span, const float* x, const float* numbers, float* y);
void Shift(Span span, const float* x, const float* numbers, float* y);
void Repeat(Span span, float factor, const float* numbers, float* y);
// sums = the columns' sums of a b, or of a if b is null.
void Sum(Span span, const float* a, const float* b, float* sums);

// Batch normalisation, with the formulas and arguments of passes/channel_loops.h.
struct Norm {
  Ending ending;
  const float *mean, *scale, *shift;
  const float *of_x, *constant;  // of the input's gradient
};
void AddMoments(Span span, const float* x, const float* centre, float* sums, float* squares);
void Normalize(Span span, const Norm& norm, const float* x, const float* addend, float* y);
void AddGradients(Span span, const Norm& norm, const float* x, const float* dy, const float* known,
                  float* dz, float* sums, float* products);
void NormalizeBackward(Span span, const Norm& norm, const float* x, const float* dy, float* dx);

// Of `count` elements. `tanh`: the approximation instead of erf.
void Gelu(int64_t count, bool tanh, const float* x, float* y);
void GeluBackward(int64_t count, bool tanh, const float* x, const float* dy, float* dx);

// In place, along each column: x = softmax(scale x) with scale > 0, and dy = the gradient of x,
// given that softmax y. `row` is scratch.
void Softmax(Span span, float scale, float* x, float* row);
void SoftmaxBackward(Span span, float scale, const float* y, float* dy, float* row);

}  // namespace gg::onednn::rows

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_LOOPS_H_
