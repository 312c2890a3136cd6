// SPDX-License-Identifier: Apache-2.0
//
// Ops that move values and compute nothing: identities of any type, dropout where it drops nothing,
// concatenation in the layout that comes.
// Thread-safety: see kernels/kernel.h. Errors: kUnavailable: another device's matter.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_MOVING_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_MOVING_H_

#include "kernels/onednn/ops/environment.h"
#include "model/ops/elementwise.h"
#include "model/ops/shape_ops.h"

namespace gg::onednn {

// reshape, flatten: dense in, dense out.
PreparedKernel PrepareIdentity(const Environment& environment, const Request& request);
// An identity between two layouts, so that only a reorder before it, if any, moves values. Between
// (N, C, H, W) and (N, H, W, C) the images are channels last; otherwise the output is dense.
PreparedKernel PrepareTranspose(const Environment& environment, const Request& request,
                                const model::Transpose& op);
// kUnavailable where it drops: the random stream goes by the dense order of elements.
PreparedKernel PrepareDropout(const Environment& environment, const Request& request,
                              const model::Dropout& op);
PreparedKernel PrepareConcat(const Environment& environment, const Request& request,
                             const model::Concat& op);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_MOVING_H_
