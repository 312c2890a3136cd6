// SPDX-License-Identifier: Apache-2.0
#include "tests/numeric/golden_graph.h"

#include <cmath>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "core/status.h"
#include "kernels/check/fill.h"
#include "model/ops/elementwise.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

std::shared_ptr<const std::vector<float>> Values(const std::string& name, const model::Shape& shape,
                                                 double bound, float centre) {
  return std::make_shared<const std::vector<float>>(
      Filled(name, static_cast<size_t>(model::Elements(shape)), static_cast<float>(bound), centre));
}

struct Range {
  double bound;
  float centre;
};

Range RangeOf(const model::Parameter& p, double gain) {
  if (absl::EndsWith(p.name, ".bias")) return {0.1, 0};
  if (absl::EndsWith(p.name, ".bn3.weight")) return {0.1, 0.2};  // layers.py says why
  if (p.shape.size() == 1) return {0.5, 1};
  const auto fan_in = static_cast<double>(model::Elements(p.shape) / p.shape[0]);
  return {gain * std::sqrt(3.0 / fan_in), 0};
}

void GiveValues(double gain, model::Graph& graph) {
  for (model::Parameter& p : graph.parameters) {
    const Range range = RangeOf(p, gain);
    p.values = Values(p.name, p.shape, range.bound, range.centre);
  }
  for (model::Buffer& b : graph.buffers) {
    const bool mean = absl::EndsWith(b.name, "mean");
    b.values = Values(b.name, b.shape, mean ? 1.0 : 0.5, mean ? 0.0f : 1.0f);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<Network>> MakeGoldenNetwork(Device& device, absl::string_view name,
                                                           const model::ZooOptions& options,
                                                           int64_t batch, double gain) {
  GG_ASSIGN_OR_RETURN(model::Graph graph, model::MakeZooModel(name, options));
  GiveValues(gain, graph);
  for (model::Node& node : graph.nodes) {
    if (node.op->kind() != "dropout") continue;
    node.op = std::make_shared<const model::Dropout>(model::DropoutOptions{.probability = 0});
  }
  NetworkOptions network;
  network.input = {options.input[0], options.input[1], options.input[2]};
  network.classes = options.classes;
  network.batch_size = batch;
  return MakePlannedNetwork(device, graph, network);
}

std::vector<int32_t> GoldenLabels(int64_t batch) {
  std::vector<int32_t> labels;
  for (int64_t i = 0; i < batch; ++i) labels.push_back(static_cast<int32_t>(i * 3 % 10));
  return labels;
}

void ForEachTensor(const ParamArena& arena, absl::FunctionRef<void(const TensorInfo&)> fn) {
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& t : arena.block(b).tensors) fn(t);
  }
}

}  // namespace gg
