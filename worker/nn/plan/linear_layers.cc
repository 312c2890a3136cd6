// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/linear_layers.h"

#include <algorithm>
#include <utility>

namespace gg::plan {
namespace {

bool IsPlainLinear(const Operation& operation, const Parameters& parameters) {
  if (operation.op == nullptr || operation.op->kind() != "linear") return false;
  const KernelTraits& traits = operation.traits();
  const auto plain = [](const TensorDesc& desc) { return desc == Canonical(desc); };
  const auto shared = [&](model::ParameterId p) { return parameters.addends[p] != nullptr; };
  return traits.inputs.size() == 1 && plain(traits.inputs[0]) && plain(traits.outputs[0]) &&
         std::ranges::none_of(operation.parameters, shared);
}

}  // namespace

std::vector<LinearLayer> FindLinearLayers(const Program& program, const BackwardOrder& backward,
                                          const Parameters& parameters) {
  std::vector<TensorInfo> tensors(parameters.weights.size());
  for (BlockIndex b = 0; b < parameters.arena->block_count(); ++b) {
    for (size_t t = 0; t < parameters.of_block[b].size(); ++t) {
      tensors[parameters.of_block[b][t]] = parameters.arena->block(b).tensors[t];
    }
  }
  std::vector<LinearLayer> layers;
  for (const BackwardStep& step : backward.steps) {
    const Operation& operation = program.operations[step.operation];
    if (!IsPlainLinear(operation, parameters)) continue;
    const model::Shape& x = operation.traits().inputs[0].shape;
    LinearLayer layer{.name = operation.name,
                      .operation = step.operation,
                      .rows = model::Elements(x) / x.back(),
                      .inputs = x.back(),
                      .outputs = operation.traits().outputs[0].shape.back(),
                      .activation = operation.activation,
                      .input_gradient = step.writes[0].how != GradientWrite::kNone,
                      .parameters = {}};
    for (const model::ParameterId p : operation.parameters) layer.parameters.push_back(tensors[p]);
    layers.push_back(std::move(layer));
  }
  std::ranges::reverse(layers);
  return layers;
}

}  // namespace gg::plan
