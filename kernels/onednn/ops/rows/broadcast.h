// SPDX-License-Identifier: Apache-2.0
//
// Ops between a large fp32 tensor and one row of numbers for all its rows, or for each sample's:
// layer scale, squeeze-excite, position embeddings, sums over pixels or tokens. Images that are
// not dense, or whose numbers are by channel, become channels last.
// Thread-safety: see kernels/kernel.h. Errors: kUnavailable: other shapes, types or functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_BROADCAST_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_BROADCAST_H_

#include "kernels/onednn/ops/environment.h"
#include "model/ops/elementwise.h"
#include "model/ops/reductions.h"

namespace gg::onednn {

// Adds or multiplies.
PreparedKernel PrepareBroadcast(const Environment& env, const Request& request,
                                const model::Binary& op);
PreparedKernel PrepareReduce(const Environment& env, const Request& request,
                             const model::Reduce& op);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_BROADCAST_H_
