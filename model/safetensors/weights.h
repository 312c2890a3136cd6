// SPDX-License-Identifier: Apache-2.0
//
// Weights of a graph from a safetensors file, and into one, by the names of parameters and buffers, which are those of PyTorch's
// state_dict.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_MODEL_SAFETENSORS_WEIGHTS_H_
#define GOSSIPGRAD_MODEL_SAFETENSORS_WEIGHTS_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "model/graph.h"
#include "model/safetensors/safetensors.h"

namespace gg::model {

// All or nothing, without num_batches_tracked, which PyTorch counts for every normalisation and nothing here needs.
// kInvalidArgument: no such file, or tensors are missing, unexpected, of another shape or of a type that is not read; they are named.
// Aliases and constants of the graph may be missing; if they are there, they must have the values of their tensor.
absl::Status AssignWeights(absl::string_view file, Graph* graph);

// Parameters, then buffers. kFailedPrecondition: one has no values.
struct WeightsToStore {
  std::vector<TensorToStore> tensors;
  std::vector<std::shared_ptr<const std::vector<float>>> values;  // that they refer to
};
absl::StatusOr<WeightsToStore> WeightsOf(const Graph& graph);
// Without fixed parameters (core/fixed_parameters.h), which no state_dict has, and with the graph's constants and aliases.
// The class names of the graph, if any, join `metadata` (model/class_names.h).
absl::StatusOr<std::string> StoreWeights(const Graph& graph,
                                         const std::map<std::string, std::string>& metadata);

}  // namespace gg::model

#endif  // GOSSIPGRAD_MODEL_SAFETENSORS_WEIGHTS_H_
