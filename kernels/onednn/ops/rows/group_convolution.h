// SPDX-License-Identifier: Apache-2.0
//
// Depthwise convolution, and grouped convolution with as many inputs as outputs in groups of 2, 4
// or 8 channels, in fp32. It reads channels last or in blocks, and writes
// channels last. The parameters' gradients depend on the number of threads.
// Thread-safety: see kernels/kernel.h. Errors: kUnavailable: another convolution or precision, a
// huge window, or groups that fill a vector of `loops`, for which oneDNN has good code.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_GROUP_CONVOLUTION_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_GROUP_CONVOLUTION_H_

#include "kernels/onednn/base/direct_loops.h"
#include "kernels/onednn/ops/environment.h"
#include "model/ops/convolution.h"

namespace gg::onednn {

PreparedKernel PrepareGroupConvolution(const Context& context, const Request& request,
                                       const model::Convolution& op, const DirectLoops& loops);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_GROUP_CONVOLUTION_H_
