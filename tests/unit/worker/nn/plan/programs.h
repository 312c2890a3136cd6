// SPDX-License-Identifier: Apache-2.0
//
// Programs made by hand, of kernels that compute nothing and have the traits that a test gives them; and the devices that the
// passes of the planner ask.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_NN_PLAN_PROGRAMS_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_NN_PLAN_PROGRAMS_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kernels/kernel.h"
#include "kernels/reference/cpu_device.h"
#include "worker/nn/plan/program.h"

namespace gg::plan {

class FakeKernel : public Kernel {
 public:
  explicit FakeKernel(KernelTraits traits) { traits_ = std::move(traits); }
  absl::Status Forward(Stream&, const KernelMemory&) override { return absl::OkStatus(); }
  absl::Status Backward(Stream&, const KernelMemory&) override { return absl::OkStatus(); }
};

class FakeLoss : public LossKernel {
 public:
  FakeLoss(TensorDesc logits, size_t scratch_bytes) {
    logits_ = std::move(logits);
    scratch_bytes_ = scratch_bytes;
  }
  absl::StatusOr<LossResult> Run(Stream&, const void*, Targets, const float*, void*,
                                 void*) override {
    return LossResult();
  }
};

// The reference device, but for what it fuses.
class FusingDevice : public CpuDevice {
 public:
  using Fuses = std::function<bool(const model::Op& op, const model::Op& activation)>;
  explicit FusingDevice(Fuses fuses) : fuses_(std::move(fuses)) {}

  absl::string_view name() const override { return "fusing"; }
  bool CanFuse(const model::Op& op, const model::Op& activation) const override {
    return fuses_(op, activation);
  }

 private:
  const Fuses fuses_;
};

// Operation by operation; tensors are vectors of floats and want gradients unless `Untrained`.
class ProgramMaker {
 public:
  ProgramMaker() {
    program_.training = true;
    program_.input = Tensor("input", 16, false);
  }

  TensorId input() const { return program_.input; }
  TensorId Tensor(const std::string& name, int64_t floats, bool wants_gradient = true) {
    const auto id = static_cast<TensorId>(program_.tensors.size());
    program_.tensors.push_back({.name = name,
                                .desc = {.shape = {floats}},
                                .storage = id,
                                .wants_gradient = wants_gradient});
    return id;
  }

  struct Options {
    int64_t floats = 16;  // of the output
    bool parameters = false;
    bool keeps_input = false, keeps_output = false;
    bool in_place = false;  // both ways
    bool identity = false;
    size_t packed = 0, state = 0, forward_scratch = 0, backward_scratch = 0;
  };
  // Returns its output.
  TensorId Add(const std::string& name, std::vector<TensorId> inputs, Options options) {
    bool wants_gradient = options.parameters;
    KernelTraits traits;
    for (const TensorId input : inputs) {
      wants_gradient = wants_gradient || program_.tensors[input].wants_gradient;
      traits.inputs.push_back(program_.tensors[input].desc);
      traits.keeps_input.push_back(options.keeps_input);
    }
    const TensorId output = Tensor(name, options.floats, wants_gradient);
    if (options.identity) program_.tensors[output].storage = program_.storage(inputs[0]);
    traits.outputs = {program_.tensors[output].desc};
    traits.keeps_output = {options.keeps_output};
    traits.forward_in_place = traits.backward_in_place = options.in_place;
    traits.identity = options.identity;
    traits.packed_bytes = options.packed;
    traits.state_bytes = options.state;
    traits.forward_scratch_bytes = options.forward_scratch;
    traits.backward_scratch_bytes = options.backward_scratch;
    program_.operations.push_back({.name = name,
                                   .node = static_cast<int>(program_.operations.size()),
                                   .kernel = std::make_unique<FakeKernel>(std::move(traits)),
                                   .inputs = std::move(inputs),
                                   .outputs = {output}});
    if (options.parameters) {
      program_.operations.back().parameters = {static_cast<int>(program_.operations.size())};
    }
    return output;
  }

  void AddLoss(TensorId logits, size_t scratch_bytes = 0) {
    program_.losses.push_back(
        {.name = "head " + program_.tensors[logits].name,
         .kernel = std::make_unique<FakeLoss>(program_.tensors[logits].desc, scratch_bytes),
         .logits = logits});
  }

  Program& program() { return program_; }

 private:
  Program program_;
};

}  // namespace gg::plan

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_NN_PLAN_PROGRAMS_H_
