// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/parameters.h"

#include <utility>
#include <vector>

#include "core/status.h"
#include "model/initial.h"

namespace gg::plan {
namespace {

// From host memory, which may go when this returns.
absl::Status Store(Device& device, Stream& stream, absl::Span<const float> values, Flat to) {
  GG_RETURN_IF_ERROR(
      device.CopyBytes(stream, values.data(), to.data(), values.size() * sizeof(float)));
  return stream.Synchronize();
}

absl::Status Initialise(Device& device, Stream& stream, const model::Parameter& parameter,
                        uint64_t seed, Flat weights) {
  if (parameter.values != nullptr) return Store(device, stream, *parameter.values, weights);
  std::vector<float> values(weights.size());
  model::FillInitial(parameter.initial, parameter.name, seed, absl::MakeSpan(values));
  return Store(device, stream, values, weights);
}

}  // namespace

absl::StatusOr<Parameters> MakeParameters(Device& device, Stream& stream, const model::Graph& graph,
                                          uint64_t seed) {
  const std::vector<model::Block> blocks = model::Blocks(graph);
  if (blocks.empty()) {
    return absl::InvalidArgumentError("the model has no node with parameters");
  }
  Parameters made;
  std::vector<BlockIndex> block_of(graph.parameters.size());
  std::vector<BlockInfo> infos;
  for (size_t b = 0; b < blocks.size(); ++b) {
    const model::Block& block = blocks[blocks.size() - 1 - b];
    infos.push_back({.name = block.name});
    for (const model::ParameterId p : block.parameters) block_of[p] = static_cast<BlockIndex>(b);
  }
  made.first_node.resize(blocks.size());
  made.of_block.resize(blocks.size());
  made.addends.resize(graph.parameters.size());
  std::vector<int> uses(graph.parameters.size());
  for (const model::Node& node : graph.nodes) {
    for (const model::ParameterId p : node.parameters) ++uses[p];
  }
  for (size_t n = graph.nodes.size(); n-- > 0;) {
    for (const model::ParameterId p : graph.nodes[n].parameters) {
      const BlockIndex b = block_of[p];
      const model::Parameter& parameter = graph.parameters[p];
      if (--uses[p] > 0) {  // it belongs to an earlier node
        if (made.addends[p] != nullptr) continue;
        const auto count = static_cast<size_t>(model::Elements(parameter.shape));
        GG_ASSIGN_OR_RETURN(made.addends[p], device.Allocate(count * sizeof(float)));
        continue;
      }
      infos[b].tensors.push_back({.name = parameter.name, .shape = parameter.shape});
      made.of_block[b].push_back(p);
      made.first_node[b] = static_cast<int>(n);
    }
  }
  size_t buffer_floats = 0;
  for (const model::Buffer& buffer : graph.buffers) {
    buffer_floats += static_cast<size_t>(model::Elements(buffer.shape));
  }
  GG_ASSIGN_OR_RETURN(made.arena, ParamArena::Create(device, std::move(infos), buffer_floats));

  made.weights.resize(graph.parameters.size());
  made.gradients.resize(graph.parameters.size());
  for (BlockIndex b = 0; b < made.arena->block_count(); ++b) {
    for (size_t t = 0; t < made.of_block[b].size(); ++t) {
      const model::ParameterId p = made.of_block[b][t];
      const TensorInfo& tensor = made.arena->block(b).tensors[t];
      made.weights[p] = made.arena->weights(tensor);
      made.gradients[p] = made.arena->gradients(tensor);
      GG_RETURN_IF_ERROR(Initialise(device, stream, graph.parameters[p], seed, made.weights[p]));
    }
  }
  Flat rest = made.arena->buffers();
  for (const model::Buffer& buffer : graph.buffers) {
    const auto count = static_cast<size_t>(model::Elements(buffer.shape));
    made.buffers.push_back(rest.subspan(0, count));
    rest.remove_prefix(count);
    if (buffer.values != nullptr) {
      GG_RETURN_IF_ERROR(Store(device, stream, *buffer.values, made.buffers.back()));
    } else {
      GG_RETURN_IF_ERROR(device.Fill(stream, buffer.initial, made.buffers.back()));
    }
  }
  return made;
}

}  // namespace gg::plan
