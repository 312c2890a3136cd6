// SPDX-License-Identifier: Apache-2.0
//
// A graph as kernels of one device in the order in which they run: activations fused, layouts agreed on, reorders put in,
// losses prepared. What is not in it is where anything lies (memory.h) and how gradients flow (backward.h).
//
// Ownership: the kernels refer to the device, which must outlive the program.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_PROGRAM_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_PROGRAM_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/ids.h"
#include "kernels/device.h"
#include "kernels/kernel.h"
#include "kernels/tensor.h"
#include "model/graph.h"

namespace gg::plan {

using TensorId = int;  // index into Program::tensors

// A value of the graph as its kernel makes it, or a copy of one in another layout.
struct Tensor {
  std::string name;
  TensorDesc desc;
  // Whose memory and gradient it has: its own, or that of another tensor where nothing is computed between them.
  TensorId storage;
  bool wants_gradient = false;
};

struct Operation {
  std::string name;  // of its node, with those fused with it: "conv1+relu1"; "reorder of conv1"
  // Index into Graph::nodes; of a reorder that of the node that it is for, one past the last where that is a loss.
  int node;
  const model::Op* op = nullptr;          // the graph's; null: a reorder
  const model::Op* activation = nullptr;  // fused with it
  std::unique_ptr<Kernel> kernel;
  std::vector<TensorId> inputs = {}, outputs = {};
  std::vector<model::ParameterId> parameters = {};
  std::vector<model::BufferId> buffers = {};

  const KernelTraits& traits() const { return kernel->traits(); }
};

struct HeadLoss {
  std::string name;  // "head fc2"
  std::unique_ptr<LossKernel> kernel;
  TensorId logits;
};

struct Program {
  bool training;
  std::vector<std::shared_ptr<const model::Op>> ops = {};  // with those that passes have made
  std::vector<Tensor> tensors;
  TensorId input;                     // dense fp32
  std::vector<Operation> operations;  // those whose traits say identity do not run
  std::vector<HeadLoss> losses;       // the prediction's first

  TensorId storage(TensorId tensor) const { return tensors[tensor].storage; }
};

struct ProgramOptions {
  bool training = true;
  DataType precision = DataType::kFloat32;
  int64_t batch = 1;
  int64_t classes = 10;
  uint64_t seed = 0;
  Rank rank = 0;           // separates the random streams of the ranks
  bool is_urgent = false;  // as in KernelRequest
};

// kInvalidArgument: the graph is not sound, a head does not give a value for each class, or a kernel refuses its inputs.
// kUnimplemented: the device lacks the precision or an op. Both name the node.
absl::StatusOr<Program> MakeProgram(Device& device, const model::Graph& graph,
                                    const ProgramOptions& options);

}  // namespace gg::plan

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_PROGRAM_H_
