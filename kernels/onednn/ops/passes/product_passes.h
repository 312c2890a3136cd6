// SPDX-License-Identifier: Apache-2.0
//
// The three passes of a linear layer or a 1x1 convolution as own products (base/product.h), as steps of a kernel.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_PRODUCT_PASSES_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_PRODUCT_PASSES_H_

#include <optional>

#include "absl/status/status.h"
#include "kernels/onednn/base/product.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/program.h"
#include "model/ops/convolution.h"

namespace gg::onednn {

inline constexpr char kProductName[] = "own loops";

// The gradient of parameter 1: the sum of the dense rows at `dy`.
void AddBiasGradient(ProgramKernel& kernel, const Context& context, int64_t rows, int64_t columns,
                     Place dy);

// y = x w' + bias, of dense fp32 weights (columns of y, columns of x). The kernel's traits are those of x and y already.
class ProductPasses {
 public:
  // None where the processor has no such loops, or the layouts or the filters are not for them.
  static std::optional<ProductPasses> OfLinear(const Context& context, int64_t rows, int64_t in,
                                               int64_t out, DataType type);
  static std::optional<ProductPasses> OfConvolution(const Context& context,
                                                    const model::Convolution& op, const Desc& x,
                                                    const Desc& y);

  void AddForward(ProgramKernel& kernel, Fused activation) const;
  void AddBackwardData(ProgramKernel& kernel, Place dy) const;
  // kUnavailable for a bias where channels lie in blocks.
  absl::Status AddBackwardParameters(ProgramKernel& kernel, Place dy, bool bias) const;

 private:
  ProductPasses(const Context& context, const MatrixLayout& x, const MatrixLayout& y);

  const Context* context_;
  Factors factors_;
  MatrixLayout x_, y_, w_;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_PRODUCT_PASSES_H_
