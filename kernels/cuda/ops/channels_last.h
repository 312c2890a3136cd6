// SPDX-License-Identifier: Apache-2.0
//
// The device's one layout besides dense: images (N, C, H, W) stored as (N, H, W, C), which tensor
// cores read without a copy. Convolutions introduce it, and the ops between them keep it.
//
// With one channel or one pixel both orders are the same bytes. Such a tensor is always called
// dense, so that the planner never reorders it.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_LAST_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_LAST_H_

#include <cstdint>

#include "kernels/tensor.h"
#include "model/op.h"

namespace gg::cuda {

// Whether the two orders differ for `shape`, with ones put before it up to four dimensions.
bool OrderMatters(const model::Shape& shape);

// `desc` in channels-last order. Dense unless it has four dimensions and the order matters.
TensorDesc InChannelsLast(TensorDesc desc);

// A channels-last tensor is a dense tensor of another shape. These two translate to that shape,
// and return their argument if `channels_last` is false. `shape` is filled up as for OrderMatters;
// `axis` is one of four, and may be negative.
model::Shape StoredShape(const model::Shape& shape, bool channels_last);
int64_t StoredAxis(int64_t axis, bool channels_last);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_LAST_H_
