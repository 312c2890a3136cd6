// SPDX-License-Identifier: Apache-2.0
//
// Finds matmul, softmax, matmul and makes it one op (model/ops/attention.h), together with the
// scaling and with the reshapes, transposes and slices that split and join the heads.
// Attention with a mask, a bias or dropout stays as it is.
// Thread-safety: as the device's.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_ATTENTION_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_ATTENTION_H_

#include <vector>

#include "kernels/device.h"
#include "kernels/tensor.h"
#include "model/graph.h"

namespace gg::plan {

// Replaces the last node of each pattern that the device prepares. The other nodes stay, and are
// dead unless something else reads them, so all indices and `shapes`, by value, remain valid.
model::Graph FuseAttention(model::Graph graph, const std::vector<model::Shape>& shapes,
                           Device& device, DataType precision);

}  // namespace gg::plan

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_ATTENTION_H_
