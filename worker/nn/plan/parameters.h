// SPDX-License-Identifier: Apache-2.0
//
// The parameters and buffers of a graph in a ParamArena: model::Blocks as blocks, the last first, in a block the last node
// first; buffers in the order of the graph. Where they begin: values from a file, or numbers from the stream
// "init/<parameter's name>" of the job's seed.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_PARAMETERS_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_PARAMETERS_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/device.h"
#include "model/graph.h"
#include "worker/arena/param_arena.h"

namespace gg::plan {

struct Parameters {
  std::unique_ptr<ParamArena> arena;
  std::vector<Flat> weights, gradients;  // by model::ParameterId
  // By model::ParameterId; null unless nodes share it. Kernels overwrite gradients, so all but one of
  // those nodes write theirs here, to be added.
  std::vector<std::unique_ptr<Buffer>> addends;
  std::vector<Flat> buffers;    // by model::BufferId
  std::vector<int> first_node;  // by block: the first of the graph's nodes with parameters in it
  std::vector<std::vector<model::ParameterId>> of_block;
};

// kInvalidArgument: no parameters at all. kResourceExhausted: no memory.
absl::StatusOr<Parameters> MakeParameters(Device& device, Stream& stream, const model::Graph& graph,
                                          uint64_t seed);

}  // namespace gg::plan

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_PARAMETERS_H_
