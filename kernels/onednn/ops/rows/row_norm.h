// SPDX-License-Identifier: Apache-2.0
//
// The training passes of batch normalisation for channels-last fp32 images, which they read in
// memory order. The result does not depend on the number of threads.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_NORM_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_NORM_H_

#include "kernels/onednn/ops/ending.h"
#include "kernels/onednn/ops/program.h"
#include "model/ops/normalization.h"

namespace gg::onednn {

// The kernel's traits are set; a second input is the addend. `dx` receives the input's gradient.
void AddRowNorm(ProgramKernel& kernel, const Context& context,
                const model::BatchNormOptions& options, const Ending& ending, Place dx);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ROW_NORM_H_
