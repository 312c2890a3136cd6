// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/model_profile.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::simulator {
namespace {

constexpr int64_t kAlignValues = 16;      // blocks begin on cache lines
constexpr double kTrainingFlops = 2 * 3;  // per multiply-add: forward, and two products backward

}  // namespace

int64_t ModelProfile::values() const {
  int64_t sum = 0;
  for (const ProfileBlock& block : blocks) sum += block.values;
  return sum;
}

absl::StatusOr<ModelProfile> ProfileOf(const model::Graph& graph) {
  GG_ASSIGN_OR_RETURN(const std::vector<model::Shape> shapes, model::InferShapes(graph, 1));
  ModelProfile profile;
  profile.name = graph.name;
  profile.parameters = model::ParameterCount(graph);
  if (profile.parameters == 0) return absl::InvalidArgumentError("the model has no parameters");
  for (const model::Buffer& buffer : graph.buffers)
    profile.buffers += model::Elements(buffer.shape);

  // By parameter: its block, as far as its first node tells, and how many nodes use it.
  std::vector<ProfileBlock> first_use(graph.parameters.size());
  std::vector<int> uses(graph.parameters.size());
  std::vector<bool> has_gradient(graph.values.size());
  double work = 0;
  for (const model::Node& node : graph.nodes) {
    std::vector<model::Shape> inputs;
    bool input_gradient = false;
    for (const model::ValueId input : node.inputs) {
      inputs.push_back(shapes[input]);
      input_gradient = input_gradient || has_gradient[input];
    }
    for (const model::ValueId output : node.outputs) {
      has_gradient[output] = input_gradient || !node.parameters.empty();
    }
    for (const model::ParameterId parameter : node.parameters) {
      if (uses[parameter]++ == 0) first_use[parameter].work_before = work;
    }
    if (node.op->kind() == "linear") {
      const model::Shape& weight = graph.parameters[node.parameters[0]].shape;
      first_use[node.parameters[0]].dense = {.inputs = weight[1],
                                             .outputs = weight[0],
                                             .rows = model::Elements(inputs[0]) / weight[1],
                                             .bias = node.parameters.size() > 1,
                                             .input_gradient = input_gradient};
    }
    GG_ASSIGN_OR_RETURN(const model::OpDesc description, node.op->Describe(inputs));
    work += static_cast<double>(description.multiply_adds);
  }
  profile.flops = kTrainingFlops * work;

  for (const model::Block& block : model::Blocks(graph)) {
    ProfileBlock& added = profile.blocks.emplace_back(first_use[block.parameters[0]]);
    added.work_before /= std::max(work, 1.0);
    if (uses[block.parameters[0]] > 1) added.dense.reset();
    for (const model::ParameterId parameter : block.parameters) {
      added.values += model::Elements(graph.parameters[parameter].shape);
    }
    added.values = (added.values + kAlignValues - 1) / kAlignValues * kAlignValues;
  }
  return profile;
}

ModelProfile UniformProfile(int64_t parameters, int64_t layers) {
  ModelProfile profile;
  profile.name = absl::StrCat("a model of ", layers, layers == 1 ? " layer" : " layers");
  profile.parameters = parameters;
  for (int64_t i = 0; i < layers; ++i) {
    profile.blocks.push_back({.values = parameters / layers + (i < parameters % layers ? 1 : 0),
                              .work_before = static_cast<double>(i) / static_cast<double>(layers)});
  }
  return profile;
}

std::vector<ProfileBlock> BucketsOf(const std::vector<ProfileBlock>& blocks, int64_t max_values) {
  std::vector<ProfileBlock> buckets;
  for (auto block = blocks.rbegin(); block != blocks.rend(); ++block) {
    if (buckets.empty() || buckets.back().values + block->values > max_values) {
      buckets.emplace_back();
    }
    buckets.back().values += block->values;
    buckets.back().work_before = block->work_before;
  }
  return buckets;
}

}  // namespace gg::simulator
