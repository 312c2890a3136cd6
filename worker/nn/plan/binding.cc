// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/binding.h"

#include <utility>

namespace gg::plan {
namespace {

class Binder {
 public:
  Binder(const Program& program, const BackwardOrder& backward, const MemoryPlan& plan,
         const Parameters& parameters, std::byte* memory)
      : program_(program),
        backward_(backward),
        plan_(plan),
        parameters_(parameters),
        memory_(memory) {}

  BoundProgram Run() const {
    BoundProgram bound;
    const Tensor& input = program_.tensors[program_.input];
    bound.input = Flat(static_cast<float*>(OfTensor(program_.input)),
                       static_cast<size_t>(model::Elements(input.desc.shape)));
    for (size_t i = 0; i < program_.operations.size(); ++i) {
      if (!program_.operations[i].traits().identity) bound.forward.push_back(Forward(i));
    }
    for (size_t l = 0; l < program_.losses.size(); ++l) bound.losses.push_back(OfLoss(l));
    std::vector<bool> written(parameters_.gradients.size());
    for (size_t s = 0; s < backward_.steps.size(); ++s) {
      bound.backward.push_back(Backward(s, written));
    }
    return bound;
  }

 private:
  void* OfTensor(TensorId tensor) const {
    return plan_.At(memory_, plan_.tensors[program_.storage(tensor)]);
  }
  void* OfGradient(TensorId tensor) const {
    return plan_.At(memory_, plan_.gradients[program_.storage(tensor)]);
  }

  BoundCall Call(size_t index) const {
    const Operation& operation = program_.operations[index];
    BoundCall call{.name = operation.name,
                   .node = operation.node,
                   .kernel = operation.kernel.get(),
                   .memory = {}};
    for (const model::ParameterId p : operation.parameters) {
      call.parameters.push_back(parameters_.weights[p]);
    }
    for (const model::BufferId b : operation.buffers) {
      call.buffers.push_back(parameters_.buffers[b]);
    }
    call.memory.packed = plan_.At(memory_, plan_.operations[index].packed);
    call.memory.state = plan_.At(memory_, plan_.operations[index].state);
    return call;
  }

  static void Refer(BoundCall& call) {
    call.memory.inputs = call.inputs;
    call.memory.outputs = call.outputs;
    call.memory.parameters = call.parameters;
    call.memory.buffers = call.buffers;
    call.memory.output_gradients = call.output_gradients;
    call.memory.input_gradients = call.input_gradients;
    call.memory.parameter_gradients = call.parameter_gradients;
  }

  BoundCall Forward(size_t index) const {
    const Operation& operation = program_.operations[index];
    BoundCall call = Call(index);
    for (const TensorId tensor : operation.inputs) call.inputs.push_back(OfTensor(tensor));
    for (const TensorId tensor : operation.outputs) call.outputs.push_back(OfTensor(tensor));
    call.memory.scratch = plan_.At(memory_, plan_.operations[index].scratch);
    Refer(call);
    return call;
  }

  // Where a kernel writes the gradient of `tensor`.
  void* Target(TensorId tensor, const GradientWrite& write,
               const MemoryPlan::OfWrite& place) const {
    switch (write.how) {
      case GradientWrite::kNone:
        return nullptr;
      case GradientWrite::kDirect:
        return OfGradient(tensor);
      case GradientWrite::kAdded:
        return plan_.At(memory_, place.addend);
    }
    return nullptr;
  }

  void AddAddition(TensorId tensor, const GradientWrite& write, const MemoryPlan::OfWrite& place,
                   std::vector<BoundAddition>& additions) const {
    if (write.how != GradientWrite::kAdded) return;
    additions.push_back({.add = write.add.get(),
                         .from = plan_.At(memory_, place.addend),
                         .to = OfGradient(tensor),
                         .scratch = plan_.At(memory_, place.scratch)});
  }

  BoundLoss OfLoss(size_t index) const {
    const HeadLoss& loss = program_.losses[index];
    const MemoryPlan::OfLoss& places = plan_.losses[index];
    BoundLoss bound{.name = loss.name,
                    .kernel = loss.kernel.get(),
                    .logits = OfTensor(loss.logits),
                    .dlogits = nullptr,
                    .scratch = plan_.At(memory_, places.scratch),
                    .additions = {}};
    if (backward_.losses.empty()) return bound;
    const GradientWrite& write = backward_.losses[index];
    bound.dlogits = Target(loss.logits, write, places.write);
    AddAddition(loss.logits, write, places.write, bound.additions);
    return bound;
  }

  // What the kernel did not ask to keep may have been overwritten: it gets no address.
  // `written`: by parameter, whether an earlier step has written its gradient.
  BoundStep Backward(size_t index, std::vector<bool>& written) const {
    const BackwardStep& step = backward_.steps[index];
    const MemoryPlan::OfStep& places = plan_.steps[index];
    const Operation& operation = program_.operations[step.operation];
    const KernelTraits& traits = operation.traits();
    BoundStep bound{.call = Call(static_cast<size_t>(step.operation)), .additions = {}};
    BoundCall& call = bound.call;
    for (size_t i = 0; i < operation.inputs.size(); ++i) {
      const TensorId tensor = operation.inputs[i];
      call.inputs.push_back(traits.keeps_input[i] ? OfTensor(tensor) : nullptr);
      call.input_gradients.push_back(Target(tensor, step.writes[i], places.writes[i]));
      AddAddition(tensor, step.writes[i], places.writes[i], bound.additions);
    }
    for (size_t i = 0; i < operation.outputs.size(); ++i) {
      const TensorId tensor = operation.outputs[i];
      call.outputs.push_back(traits.keeps_output[i] ? OfTensor(tensor) : nullptr);
      call.output_gradients.push_back(OfGradient(tensor));
    }
    for (const model::ParameterId p : operation.parameters) {
      Flat target = parameters_.gradients[p];
      if (written[p]) {
        target = parameters_.addends[p]->floats().first(target.size());
        bound.sums.push_back({.from = target, .to = parameters_.gradients[p]});
      }
      written[p] = true;
      call.parameter_gradients.push_back(target);
    }
    call.memory.scratch = plan_.At(memory_, places.scratch);
    Refer(call);
    return bound;
  }

  const Program& program_;
  const BackwardOrder& backward_;
  const MemoryPlan& plan_;
  const Parameters& parameters_;
  std::byte* const memory_;
};

}  // namespace

BoundProgram Bind(const Program& program, const BackwardOrder& backward, const MemoryPlan& plan,
                  const Parameters& parameters, std::byte* memory) {
  return Binder(program, backward, plan, parameters, memory).Run();
}

}  // namespace gg::plan
