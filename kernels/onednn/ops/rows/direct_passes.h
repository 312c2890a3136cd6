// SPDX-License-Identifier: Apache-2.0
//
// The three passes of a linear layer or a channels-last 1x1 convolution in fp32, as direct GEMMs
// (base/direct_loops.h). The weights' gradient depends on the number of threads.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_DIRECT_PASSES_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_DIRECT_PASSES_H_

#include <cstdint>

#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {

inline constexpr char kDirectName[] = "direct gemm";

// y = x w' + bias, of x (rows, in) and w (out, in). The kernel's traits are set already.
struct DirectPasses {
  void AddForward(ProgramKernel& kernel, Fused activation) const;
  void AddBackwardData(ProgramKernel& kernel, Place dy) const;
  void AddBackwardParameters(ProgramKernel& kernel, Place dy) const;

  const Context* context;
  int64_t rows, in, out;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_DIRECT_PASSES_H_
