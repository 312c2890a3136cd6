// SPDX-License-Identifier: Apache-2.0
//
// Element by element over tensors of one layout, whatever that is: fp32 or bf16, computed in fp32.
// NaN passes through all of them. x, dy and y either coincide or do not overlap.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_LOOPS_H_

#include <cstdint>
#include <optional>

#include "kernels/onednn/base/context.h"
#include "kernels/onednn/ops/ending.h"
#include "kernels/tensor.h"

namespace gg::onednn {

// Elements of one type, one after another.
struct Elements {
  DataType type;
  int64_t count;
};
// All of a tensor, with what fills up its last blocks.
Elements ElementsOf(const TensorDesc& tensor);

// y = f(x), and dx = dy f'(x); `v` is y where the function reads that (Ending), else x.
void Apply(const Context& context, Elements n, const Ending& function, const void* x, void* y);
void ApplyBackward(const Context& context, Elements n, const Ending& function, const void* v,
                   const void* dy, void* dx);
// y = a + b, and max(0, a + b)
void Add(const Context& context, Elements n, const void* a, const void* b, void* y);
void AddRelu(const Context& context, Elements n, const void* a, const void* b, void* y);
void Multiply(const Context& context, Elements n, const void* a, const void* b, void* y);
// Of exponents that are a few quarters: how many; nothing for others, and for 0. y = x^e, and dx = dy e x^(e - 1).
std::optional<int> QuartersOf(double exponent);
void Power(const Context& context, Elements n, int quarters, const void* x, void* y);
void PowerBackward(const Context& context, Elements n, int quarters, const void* x, const void* dy,
                   void* dx);
void Copy(const Context& context, int64_t bytes, const void* x, void* y);
// sums_c = sum over the rows of x (rows, columns).
void ColumnSums(const Context& context, DataType type, int64_t rows, int64_t columns, const void* x,
                float* sums);

// dx = y (dy - sum of y dy) of each of `rows` rows of fp32: the gradient of a softmax whose output is y.
void SoftmaxGradient(const Context& context, int64_t rows, int64_t columns, const float* y,
                     const float* dy, float* dx);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_LOOPS_H_
