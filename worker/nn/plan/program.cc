// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/program.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "model/fit.h"
#include "worker/nn/plan/attention.h"
#include "worker/nn/plan/fusion.h"
#include "worker/nn/plan/live.h"
#include "worker/nn/plan/order.h"
#include "worker/nn/plan/reorder.h"

namespace gg::plan {
namespace {

class Lowering {
 public:
  Lowering(Device& device, const model::Graph& graph, const ProgramOptions& options)
      : device_(device),
        graph_(graph),
        options_(options),
        live_(FindLive(graph, options.training)),
        of_value_(graph.values.size(), -1) {}

  absl::StatusOr<Program> Run(std::vector<model::Shape> shapes) {
    shapes_ = std::move(shapes);
    program_.training = options_.training;
    for (const model::Node& node : graph_.nodes) program_.ops.push_back(node.op);
    program_.input = AddTensor(graph_.input, {.shape = shapes_[graph_.input]});
    for (const Unit& unit : Fuse(graph_, shapes_, live_, device_)) {
      std::string name = graph_.nodes[unit.node].name;
      for (const int fused : {unit.addition, unit.activation}) {
        if (fused != kNoNode) absl::StrAppend(&name, "+", graph_.nodes[fused].name);
      }
      GG_RETURN_IF_ERROR(Annotate(Add(unit, name), name));
    }
    for (const int head : live_.heads) {
      std::string name = absl::StrCat("head ", graph_.values[graph_.heads[head].value]);
      GG_RETURN_IF_ERROR(Annotate(AddLoss(graph_.heads[head], name), name));
    }
    return std::move(program_);
  }

 private:
  TensorId AddTensor(model::ValueId value, TensorDesc desc) {
    const auto id = static_cast<TensorId>(program_.tensors.size());
    program_.tensors.push_back({.name = graph_.values[value],
                                .desc = std::move(desc),
                                .storage = id,
                                .wants_gradient = live_.wants_gradient[value]});
    copies_.emplace_back();
    of_value_[value] = id;
    return id;
  }

  absl::Status Add(const Unit& unit, const std::string& name) {
    const model::Node& node = graph_.nodes[unit.node];
    KernelRequest request;
    request.op = node.op.get();
    request.precision = options_.precision;
    request.training = options_.training;
    request.seed = options_.seed;
    request.is_urgent = options_.is_urgent;
    std::vector<model::ValueId> inputs = node.inputs;
    if (unit.addition != kNoNode) {
      request.adds_input = true;
      inputs.push_back(unit.addend);
    }
    if (unit.activation != kNoNode) request.activation = graph_.nodes[unit.activation].op.get();
    if (options_.training) {
      request.random_stream = absl::StrCat(node.op->kind(), "/", node.name, "/", options_.rank);
    }
    for (const model::ValueId v : inputs) {
      const Tensor& tensor = program_.tensors[of_value_[v]];
      request.inputs.push_back(tensor.desc);
      request.wants_gradient.push_back(tensor.wants_gradient);
    }
    GG_ASSIGN_OR_RETURN(std::unique_ptr<Kernel> kernel, device_.Prepare(request));
    const std::vector<model::ValueId>& outputs = graph_.nodes[unit.last()].outputs;
    GG_RETURN_IF_ERROR(CheckTraits(kernel->traits(), inputs, outputs));
    Operation operation{.name = name,
                        .node = unit.node,
                        .op = node.op.get(),
                        .activation = request.activation,
                        .kernel = std::move(kernel),
                        .parameters = node.parameters,
                        .buffers = node.buffers};
    const KernelTraits& traits = operation.traits();
    for (size_t i = 0; i < inputs.size(); ++i) {
      GG_ASSIGN_OR_RETURN(const TensorId input,
                          InLayout(of_value_[inputs[i]], traits.inputs[i], unit.node));
      operation.inputs.push_back(input);
    }
    for (size_t i = 0; i < outputs.size(); ++i) {
      const TensorId output = AddTensor(outputs[i], traits.outputs[i]);
      if (traits.identity) {
        program_.tensors[output].storage = program_.storage(operation.inputs[0]);
      }
      operation.outputs.push_back(output);
    }
    program_.operations.push_back(std::move(operation));
    return absl::OkStatus();
  }

  // The tensor itself or its copy in another layout, which all who want that layout share.
  absl::StatusOr<TensorId> InLayout(TensorId tensor, const TensorDesc& wanted, int node) {
    if (program_.tensors[tensor].desc == wanted) return tensor;
    for (const TensorId copy : copies_[tensor]) {
      if (program_.tensors[copy].desc == wanted) return copy;
    }
    const Tensor& from = program_.tensors[tensor];
    const bool wants_gradient = from.wants_gradient;
    std::string name = absl::StrCat("reorder of ", from.name);
    absl::StatusOr<std::unique_ptr<Kernel>> kernel =
        MakeReorder(device_, from.desc, wanted, wants_gradient);
    if (!kernel.ok()) return Annotate(kernel.status(), name);
    const auto copy = static_cast<TensorId>(program_.tensors.size());
    program_.tensors.push_back(
        {.name = from.name, .desc = wanted, .storage = copy, .wants_gradient = wants_gradient});
    copies_.emplace_back();
    copies_[tensor].push_back(copy);
    program_.operations.push_back({.name = std::move(name),
                                   .node = node,
                                   .kernel = *std::move(kernel),
                                   .inputs = {tensor},
                                   .outputs = {copy}});
    return copy;
  }

  absl::Status AddLoss(const model::Head& head, std::string name) {
    const TensorId value = of_value_[head.value];
    const TensorDesc& desc = program_.tensors[value].desc;
    GG_RETURN_IF_ERROR(model::CheckClasses(desc.shape, options_.batch, options_.classes));
    GG_ASSIGN_OR_RETURN(std::unique_ptr<LossKernel> kernel,
                        device_.PrepareLoss({.loss = head.loss,
                                             .weight = head.weight,
                                             .logits = desc,
                                             .classes = options_.classes}));
    GG_ASSIGN_OR_RETURN(const TensorId logits,
                        InLayout(value, kernel->logits(), static_cast<int>(graph_.nodes.size())));
    program_.losses.push_back(
        {.name = std::move(name), .kernel = std::move(kernel), .logits = logits});
    return absl::OkStatus();
  }

  // What the planner relies on, so that a mistake of a device is found here and not in its memory.
  absl::Status CheckTraits(const KernelTraits& traits, const std::vector<model::ValueId>& inputs,
                           const std::vector<model::ValueId>& outputs) const {
    const auto wrong = [&](const auto&... parts) {
      return absl::InternalError(absl::StrCat("the kernel '", traits.implementation, "' of device ",
                                              std::string(device_.name()), " ",
                                              absl::StrCat(parts...)));
    };
    if (traits.inputs.size() != inputs.size() || traits.outputs.size() != outputs.size()) {
      return wrong("takes ", traits.inputs.size(), " tensors and makes ", traits.outputs.size(),
                   ", its node ", inputs.size(), " and ", outputs.size());
    }
    if (traits.keeps_input.size() != inputs.size() ||
        traits.keeps_output.size() != outputs.size()) {
      return wrong("does not say of each tensor whether its backward pass reads it");
    }
    for (size_t i = 0; i < inputs.size(); ++i) {
      if (traits.inputs[i].shape != shapes_[inputs[i]]) {
        return wrong("takes ", traits.inputs[i].Text(), " as input ", i, ", which is ",
                     model::ToString(shapes_[inputs[i]]));
      }
    }
    for (size_t i = 0; i < outputs.size(); ++i) {
      if (traits.outputs[i].shape != shapes_[outputs[i]]) {
        return wrong("makes ", traits.outputs[i].Text(), " as output ", i, ", which is ",
                     model::ToString(shapes_[outputs[i]]));
      }
    }
    if (traits.identity && (inputs.size() != 1 || outputs.size() != 1 ||
                            traits.inputs[0].bytes() != traits.outputs[0].bytes())) {
      return wrong("passes its input on, but makes something else");
    }
    return absl::OkStatus();
  }

  Device& device_;
  const model::Graph& graph_;
  const ProgramOptions& options_;
  const Live live_;
  std::vector<model::Shape> shapes_;
  std::vector<TensorId> of_value_;             // as the value's node makes it
  std::vector<std::vector<TensorId>> copies_;  // by tensor
  Program program_;
};

}  // namespace

absl::StatusOr<Program> MakeProgram(Device& device, const model::Graph& graph,
                                    const ProgramOptions& options) {
  if (!device.Supports(options.precision)) {
    return absl::UnimplementedError(absl::StrCat("device ", std::string(device.name()),
                                                 " does not compute in ",
                                                 std::string(ToString(options.precision))));
  }
  // Also says whether the graph is sound, which the passes take for granted.
  GG_RETURN_IF_ERROR(model::InferShapes(graph, options.batch).status());
  const model::Graph ordered = MaximumFirst(graph, device);
  GG_ASSIGN_OR_RETURN(std::vector<model::Shape> shapes, model::InferShapes(ordered, options.batch));
  const model::Graph fused = FuseAttention(ordered, shapes, device, options.precision);
  return Lowering(device, fused, options).Run(std::move(shapes));
}

}  // namespace gg::plan
