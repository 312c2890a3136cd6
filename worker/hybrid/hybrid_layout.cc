// SPDX-License-Identifier: Apache-2.0
#include "worker/hybrid/hybrid_layout.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/first_names.h"
#include "core/schedule/hybrid_groups.h"

namespace gg {
namespace {

constexpr size_t kMaxLayersNamed = 8;

int LargestDivisorUpTo(int workers, int64_t limit) {
  auto size = static_cast<int>(std::min<int64_t>(workers, limit));
  while (workers % size != 0) --size;
  return size;
}

}  // namespace

HybridLayout ChooseHybridLayout(Network& network, int workers, int64_t wanted) {
  std::vector<LinearLayer> layers = network.LinearLayers();
  HybridModel model{.layers = {},
                    .parameters = static_cast<int64_t>(network.arena().parameter_count())};
  for (const LinearLayer& layer : layers) {
    model.layers.push_back({.inputs = layer.inputs,
                            .outputs = layer.outputs,
                            .rows = layer.rows,
                            .bias = layer.parameters.size() > 1,
                            .input_gradient = layer.input_gradient});
  }
  const HybridGroups groups =
      wanted > 0 ? HybridGroupsOf(model, workers, LargestDivisorUpTo(workers, wanted))
                 : BestHybridGroups(model, workers);
  HybridLayout layout;
  layout.group_size = groups.size;
  std::vector<std::string> names;
  for (size_t i = 0; i < layers.size(); ++i) {
    if (!groups.split[i]) continue;
    names.push_back(layers[i].name);
    layout.split.push_back(std::move(layers[i]));
  }
  if (wanted > 0 && wanted != groups.size) {
    layout.note = absl::StrCat("spec.exchange.group_size ", wanted, " does not divide ", workers,
                               " workers, so it is ", groups.size, "; ");
  }
  if (names.empty()) {
    const bool alone = wanted > 0 && groups.size == 1;
    absl::StrAppendFormat(&layout.note,
                          "no layer is split%s: a worker sends %.0f bytes per step in fp32, as "
                          "with allreduce-layerwise",
                          alone ? "" : ", since that would save no bytes", groups.bytes());
    return layout;
  }
  const int count = workers / groups.size;
  absl::StrAppendFormat(&layout.note,
                        "%d %s of %d workers, split layers: %s; a worker sends %.0f bytes per step "
                        "in fp32, and would send %.0f with allreduce",
                        count, count == 1 ? "group" : "groups", groups.size,
                        FirstNames(names, kMaxLayersNamed), groups.bytes(),
                        HybridGroupsOf(model, workers, 1).bytes());
  if (count == 1) {
    absl::StrAppend(&layout.note,
                    "; with one group, only a checkpoint can replace the slices of a lost worker");
  }
  return layout;
}

Range OutputsOf(const LinearLayer& layer, int group_size, int place) {
  return Strip(static_cast<size_t>(layer.outputs), group_size, place);
}

Range SliceOf(const LinearLayer& layer, const TensorInfo& parameter, int group_size, int place) {
  const Range outputs = OutputsOf(layer, group_size, place);
  const size_t per_output = parameter.count / static_cast<size_t>(layer.outputs);
  return {parameter.offset + outputs.begin * per_output,
          parameter.offset + outputs.end * per_output};
}

}  // namespace gg
