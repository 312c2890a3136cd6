// SPDX-License-Identifier: Apache-2.0
#include "model/safetensors/weights.h"

#include <cstring>
#include <memory>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/fixed_parameters.h"
#include "core/status.h"
#include "model/class_names.h"
#include "model/safetensors/safetensors.h"
#include "model/stored.h"

namespace gg::model {
namespace {

constexpr size_t kMostNamed = 20;

using ByName = absl::flat_hash_map<absl::string_view, const StoredTensor*>;

void AddList(absl::string_view what, const std::vector<std::string>& names, std::string* text) {
  if (names.empty()) return;
  absl::StrAppend(text, text->empty() ? "" : "; ", what, " ", FirstNames(names, kMostNamed));
}

// Every tensor of the graph that has a place for values.
template <typename Function>
void ForEach(const Graph& graph, Function function) {
  for (const Parameter& p : graph.parameters) function(p);
  for (const Buffer& b : graph.buffers) function(b);
}

// How the tensors of a file differ from those of a graph; "": they do not.
std::string Differences(const SafetensorsHeader& header, const Graph& graph) {
  ByName stored;
  for (const StoredTensor& tensor : header.tensors) stored.emplace(tensor.name, &tensor);
  std::vector<std::string> missing, unexpected, misshaped;
  ForEach(graph, [&](const auto& wanted) {
    const auto found = stored.find(wanted.name);
    if (found == stored.end()) {
      // No state_dict has those.
      if (!IsFixedParameter(wanted.name)) missing.push_back(wanted.name);
      return;
    }
    if (const Shape shape = StoredShape(wanted); found->second->shape != shape) {
      misshaped.push_back(absl::StrCat(wanted.name, " is ", ToString(found->second->shape),
                                       ", the model has ", ToString(shape)));
    }
    stored.erase(found);
  });
  for (const Buffer& constant : graph.constants) stored.erase(constant.name);
  for (const Alias& alias : graph.aliases) stored.erase(alias.name);
  for (const StoredTensor& tensor : header.tensors) {
    if (stored.contains(tensor.name) && !absl::EndsWith(tensor.name, ".num_batches_tracked")) {
      unexpected.push_back(tensor.name);
    }
  }
  std::string text;
  AddList("missing:", missing, &text);
  AddList("unexpected:", unexpected, &text);
  AddList("with a different shape:", misshaped, &text);
  return text;
}

// Appends the constants and aliases, which refer to the values of `graph` and `weights`.
absl::Status AddRestOfStateDict(const Graph& graph, WeightsToStore* weights) {
  std::vector<TensorToStore>& tensors = weights->tensors;
  for (const Buffer& c : graph.constants) tensors.push_back({c.name, c.shape, *c.values});
  absl::flat_hash_map<std::string, size_t> places;
  for (size_t i = 0; i < tensors.size(); ++i) places[tensors[i].name] = i;
  for (const Alias& alias : graph.aliases) {
    const auto place = places.find(alias.of);
    if (place == places.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat(alias.name, " is tied to ", alias.of, ", which the model does not have"));
    }
    TensorToStore copy = tensors[place->second];
    copy.name = alias.name;
    tensors.push_back(std::move(copy));
  }
  return absl::OkStatus();
}

// The graph cannot take other values for these, and must not drop them silently.
absl::Status CheckRestOfStateDict(absl::string_view file, const SafetensorsHeader& header,
                                  const ByName& stored, const Graph& graph) {
  if (graph.constants.empty() && graph.aliases.empty()) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(WeightsToStore weights, WeightsOf(graph));
  const size_t own = weights.tensors.size();
  GG_RETURN_IF_ERROR(AddRestOfStateDict(graph, &weights));
  for (size_t i = own; i < weights.tensors.size(); ++i) {
    const TensorToStore& wanted = weights.tensors[i];
    const auto found = stored.find(wanted.name);
    if (found == stored.end()) continue;
    GG_ASSIGN_OR_RETURN(const auto values, ReadTensor(file, header, *found->second));
    // By bytes, so that NaN equals itself.
    if (found->second->shape != wanted.shape ||
        (!values.empty() &&
         std::memcmp(values.data(), wanted.values.data(), values.size() * sizeof(float)) != 0)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "its tensor ", wanted.name, " is frozen, constant or tied in ", graph.name,
          ", and has other values there: load the weights in PyTorch and export the model again"));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AssignWeights(absl::string_view file, Graph* graph) {
  GG_ASSIGN_OR_RETURN(const SafetensorsHeader header, ReadSafetensorsHeader(file));
  if (const std::string differences = Differences(header, *graph); !differences.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("its tensors are not those of ", graph->name, ": ", differences));
  }
  ByName stored;
  for (const StoredTensor& tensor : header.tensors) stored.emplace(tensor.name, &tensor);
  Graph assigned = *graph;
  const auto assign = [&](auto& tensor) -> absl::Status {
    if (!stored.contains(tensor.name)) return absl::OkStatus();  // a fixed one
    GG_ASSIGN_OR_RETURN(auto values, ReadTensor(file, header, *stored.at(tensor.name)));
    TakeStored(std::move(values), &tensor);
    return absl::OkStatus();
  };
  for (Parameter& p : assigned.parameters) GG_RETURN_IF_ERROR(assign(p));
  for (Buffer& b : assigned.buffers) GG_RETURN_IF_ERROR(assign(b));
  GG_RETURN_IF_ERROR(CheckRestOfStateDict(file, header, stored, assigned));
  *graph = std::move(assigned);
  return absl::OkStatus();
}

absl::StatusOr<WeightsToStore> WeightsOf(const Graph& graph) {
  WeightsToStore weights;
  std::string without;
  ForEach(graph, [&](const auto& tensor) {
    if (tensor.values == nullptr) {
      if (without.empty()) without = tensor.name;
      return;
    }
    weights.values.push_back(StoredValues(tensor));
    weights.tensors.push_back({tensor.name, StoredShape(tensor), *weights.values.back()});
  });
  if (!without.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(without, " has no values yet"));
  }
  return weights;
}

absl::StatusOr<std::string> StoreWeights(const Graph& graph,
                                         const std::map<std::string, std::string>& metadata) {
  GG_ASSIGN_OR_RETURN(WeightsToStore weights, WeightsOf(graph));
  GG_RETURN_IF_ERROR(AddRestOfStateDict(graph, &weights));
  std::erase_if(weights.tensors, [](const TensorToStore& t) { return IsFixedParameter(t.name); });
  std::map<std::string, std::string> all = metadata;
  if (!graph.class_names.empty()) all[kClassNamesKey] = ClassNamesJson(graph.class_names);
  return WriteSafetensors(weights.tensors, all);
}

}  // namespace gg::model
