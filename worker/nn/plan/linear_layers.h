// SPDX-License-Identifier: Apache-2.0
//
// The linear layers of a training program for which another kernel may stand in.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_LINEAR_LAYERS_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_LINEAR_LAYERS_H_

#include <vector>

#include "worker/nn/network.h"
#include "worker/nn/plan/backward.h"
#include "worker/nn/plan/parameters.h"
#include "worker/nn/plan/program.h"

namespace gg::plan {

// As Network::LinearLayers. LinearLayer::operation is an index into Program::operations.
std::vector<LinearLayer> FindLinearLayers(const Program& program, const BackwardOrder& backward,
                                          const Parameters& parameters);

}  // namespace gg::plan

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_LINEAR_LAYERS_H_
