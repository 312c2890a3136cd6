// SPDX-License-Identifier: Apache-2.0
#include "core/schedule/hybrid_groups.h"

#include <utility>

namespace gg {

HybridGroups HybridGroupsOf(const HybridModel& model, int workers, int group_size) {
  constexpr double kValueBytes = sizeof(float);
  const double p = workers, n = group_size;
  // Per parameter, of an all-reduce among those that hold the same 1 / `parts` of it.
  const auto all_reduce = [p](double parts) { return 2 * kValueBytes * (1 / parts - 1 / p); };
  HybridGroups groups;
  groups.size = group_size;
  int64_t whole = model.parameters;
  for (const DenseLayer& layer : model.layers) {
    const auto parameters = static_cast<double>(layer.parameters());
    const double per_row = static_cast<double>(layer.inputs) * (layer.input_gradient ? 2 : 1) +
                           2 * static_cast<double>(layer.outputs) / n;
    const double activations = kValueBytes * (n - 1) * static_cast<double>(layer.rows) * per_row;
    const double slice = parameters * all_reduce(n);
    const bool split =
        layer.outputs >= group_size && activations + slice < parameters * all_reduce(1);
    groups.split.push_back(split);
    if (!split) continue;
    groups.activation_bytes += activations;
    groups.slice_bytes += slice;
    whole -= layer.parameters();
  }
  groups.whole_bytes = static_cast<double>(whole) * all_reduce(1);
  return groups;
}

HybridGroups BestHybridGroups(const HybridModel& model, int workers) {
  HybridGroups best = HybridGroupsOf(model, workers, 1);
  for (int size = 2; size <= workers; ++size) {
    if (workers % size != 0) continue;
    HybridGroups groups = HybridGroupsOf(model, workers, size);
    if (groups.bytes() < best.bytes()) best = std::move(groups);
  }
  return best;
}

}  // namespace gg
