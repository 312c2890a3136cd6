// SPDX-License-Identifier: Apache-2.0
//
// A graph as a network that trains on a device: two programs, one of training steps and one of inference, over one piece of
// memory that is planned before the first step. A step allocates nothing.
//
// Thread-safety: see worker/nn/network.h.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_PLANNED_NETWORK_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_PLANNED_NETWORK_H_

#include <memory>

#include "absl/status/statusor.h"
#include "kernels/device.h"
#include "model/graph.h"
#include "worker/nn/network.h"
#include "worker/nn/plan/memory.h"

namespace gg {

// The graph says what is computed, of the options only classes, batch_size, seed, rank and precision count, and `input`,
// which must be the graph's. kInvalidArgument: the graph is not sound, takes other inputs than options.input, has no
// parameters or no value for each class; kUnimplemented: the device lacks an op or the precision. Both name the node.
// kResourceExhausted: not enough memory. `device` must outlive the network. Where it has several threads, kPlanned means kAlike.
absl::StatusOr<std::unique_ptr<Network>> MakePlannedNetwork(
    Device& device, const model::Graph& graph, const NetworkOptions& options,
    plan::Sharing sharing = plan::Sharing::kPlanned);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_PLANNED_NETWORK_H_
