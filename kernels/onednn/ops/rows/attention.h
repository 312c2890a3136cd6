// SPDX-License-Identifier: Apache-2.0
//
// Attention in fp32, one head at a time, so that its scores stay in the cache. It reads and writes
// the views in place, and keeps the probabilities for the backward pass.
// Thread-safety: see kernels/kernel.h. Errors: kUnavailable: another precision, or too few heads
// in the batch for the threads.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ATTENTION_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ATTENTION_H_

#include "kernels/onednn/ops/environment.h"
#include "model/ops/attention.h"

namespace gg::onednn {

PreparedKernel PrepareAttention(const Environment& env, const Request& request,
                                const model::Attention& op);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_ATTENTION_H_
