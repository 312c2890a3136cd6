// SPDX-License-Identifier: Apache-2.0
//
// A program with addresses: for each kernel what it gets at each call, so that a step only runs down lists.
//
// Ownership: refers to program, order, parameters and memory, which must outlive it.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_NN_PLAN_BINDING_H_
#define GOSSIPGRAD_WORKER_NN_PLAN_BINDING_H_

#include <cstddef>
#include <string>
#include <vector>

#include "kernels/kernel.h"
#include "worker/nn/plan/backward.h"
#include "worker/nn/plan/memory.h"
#include "worker/nn/plan/parameters.h"
#include "worker/nn/plan/program.h"

namespace gg::plan {

// One call of a kernel. `memory` refers to the vectors, which are not changed any more.
struct BoundCall {
  std::string name;
  int node;  // Operation::node
  Kernel* kernel;
  KernelMemory memory;
  std::vector<const void*> inputs = {}, output_gradients = {};
  std::vector<void*> outputs = {}, input_gradients = {};
  std::vector<Flat> parameters = {}, buffers = {}, parameter_gradients = {};
};

struct BoundAddition {
  TensorMove* add;
  const void* from;
  void* to;
  void* scratch;
};

// A further part of the gradient of a shared parameter.
struct BoundSum {
  Flat from, to;
};

struct BoundStep {
  BoundCall call;
  std::vector<BoundAddition> additions;  // after the call
  std::vector<BoundSum> sums = {};       // likewise
};

struct BoundLoss {
  std::string name;
  LossKernel* kernel;
  const void* logits;
  void* dlogits;  // null: not wanted
  void* scratch;
  std::vector<BoundAddition> additions;  // at most one
};

struct BoundProgram {
  Flat input;
  std::vector<BoundCall> forward;
  std::vector<BoundLoss> losses;
  std::vector<BoundStep> backward;
};

// `memory`: plan.bytes, aligned to 64.
BoundProgram Bind(const Program& program, const BackwardOrder& backward, const MemoryPlan& plan,
                  const Parameters& parameters, std::byte* memory);

}  // namespace gg::plan

#endif  // GOSSIPGRAD_WORKER_NN_PLAN_BINDING_H_
