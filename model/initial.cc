// SPDX-License-Identifier: Apache-2.0
#include "model/initial.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/fixed_parameters.h"
#include "core/rng.h"

namespace gg::model {

void FillInitial(const Initializer& initial, absl::string_view parameter, uint64_t seed,
                 absl::Span<float> values) {
  if (initial.kind == Initializer::kConstant || initial.bound == 0) {
    std::fill(values.begin(), values.end(), initial.centre);
    return;
  }
  Rng rng(seed, absl::StrCat("init/", parameter));
  const bool normal = initial.kind == Initializer::kNormal;
  for (float& value : values) {
    value = initial.centre + initial.bound * (normal ? rng.Normal() : 2.0f * rng.Uniform() - 1.0f);
  }
  const absl::Span<float> zeros =
      values.subspan(static_cast<size_t>(initial.zeros_from), static_cast<size_t>(initial.zeros));
  std::fill(zeros.begin(), zeros.end(), 0.0f);
}

absl::Status GiveInitialValues(uint64_t seed, Graph* graph, int64_t most_floats) {
  int64_t floats = ParameterCount(*graph);
  for (const Buffer& buffer : graph->buffers) floats = CappedSum(floats, Elements(buffer.shape));
  if (floats > most_floats) {
    return absl::ResourceExhaustedError(absl::StrCat(
        graph->name, " has ", floats, " weights, more than the ", most_floats, " that are drawn"));
  }
  for (Parameter& parameter : graph->parameters) {
    if (parameter.values != nullptr) continue;
    std::vector<float> values(static_cast<size_t>(Elements(parameter.shape)));
    FillInitial(parameter.initial, parameter.name, seed, absl::MakeSpan(values));
    parameter.values = std::make_shared<const std::vector<float>>(std::move(values));
  }
  for (Buffer& buffer : graph->buffers) {
    if (buffer.values != nullptr) continue;
    buffer.values = std::make_shared<const std::vector<float>>(
        static_cast<size_t>(Elements(buffer.shape)), buffer.initial);
  }
  return absl::OkStatus();
}

void ForgetValues(Graph* graph) {
  for (const Node& node : graph->nodes) {
    if (node.op->kind() == "parameter") continue;
    for (const ParameterId p : node.parameters) {
      if (!IsFixedParameter(graph->parameters[p].name)) graph->parameters[p].values = nullptr;
    }
    for (const BufferId b : node.buffers) graph->buffers[b].values = nullptr;
  }
}

}  // namespace gg::model
