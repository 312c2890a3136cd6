// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/export_notes.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/fixed_parameters.h"

namespace gg::model::onnx {
namespace {

constexpr size_t kNamesInANote = 12;

bool HasOp(const Graph& graph, absl::string_view kind) {
  return std::any_of(graph.nodes.begin(), graph.nodes.end(),
                     [&](const Node& node) { return node.op->kind() == kind; });
}

std::optional<std::string> NoteOfFolding(const Graph& graph, const SourceModel& source) {
  bool folded =
      std::any_of(source.buffers.begin(), source.buffers.end(), [&](const std::string& name) {
        return absl::EndsWith(name, ".running_var") && !source.initializers.contains(name);
      });
  bool bare = false;
  for (const Node& node : graph.nodes) {
    if (node.op->kind() != "convolution") continue;
    bare = bare || node.parameters.size() == 1;
    for (const ParameterId p : node.parameters) {
      // Newer exporters name the bias that a folded normalisation leaves after the weight.
      const std::string& name = graph.parameters[p].name;
      folded = folded || IsMadeUp(name) || absl::EndsWith(name, ".weight_bias");
    }
  }
  if (folded) {
    return absl::StrCat(
        "The file was exported for inference, or with dynamo=True: batch normalisation is folded "
        "into the layers before it, "
        "which changed their weights. Training works, but without that normalisation; export again "
        "with ",
        kReExport);
  }
  // The normalisation of a network that has not been trained leaves no bias.
  if (source.listed || !bare || HasOp(graph, "batch_norm") || HasOp(graph, "layer_norm") ||
      HasOp(graph, "lrn"))
    return std::nullopt;
  return absl::StrCat(
      "Convolutions have no bias, and nothing normalises what they compute: the exporter has "
      "probably folded batch normalisation into them. Training works, but without it; export "
      "again with ",
      kReExport);
}

std::optional<std::string> NoteOfLostParameters(const Graph& graph, const SourceModel& source) {
  absl::flat_hash_set<std::string> missing = source.parameters;
  std::vector<std::string> renamed;
  for (const Parameter& p : graph.parameters) {
    if (missing.erase(p.name) == 0 && !IsFixedParameter(p.name) &&
        (source.listed || IsMadeUp(p.name)))
      renamed.push_back(p.name);
  }
  if (missing.size() > renamed.size()) {
    std::vector<std::string> names(missing.begin(), missing.end());
    std::sort(names.begin(), names.end());
    return absl::StrCat(
        "Of the model's parameters ", FirstNames(names, kNamesInANote), " the file has ",
        renamed.empty() ? "none" : absl::StrCat("only ", renamed.size(), ", under other names"),
        ": unless the model does not use them, the exporter has made constants of them or merged "
        "equal ones, and they are not trained as in PyTorch; export again with ",
        kReExport);
  }
  if (renamed.empty()) return std::nullopt;
  return absl::StrCat(
      renamed.size(), " of the weights have names that the exporter made up, such as ", renamed[0],
      ": they are not those of PyTorch's state_dict; export again with ", kReExport);
}

std::optional<std::string> NoteOfUnlistedModel(const SourceModel& source) {
  if (source.exporter != SourceModel::kDynamo || source.listed) return std::nullopt;
  return absl::StrCat(
      "The file was exported with dynamo=True and does not list the model's parameters: batch "
      "normalisation may be folded away, "
      "and parameters such as GroupNorm's and PReLU's may be constants; export again with ",
      kReExport);
}

std::optional<std::string> NoteOfInferenceForm(const Graph& graph, const SourceModel& source) {
  if (source.normalises_batches || source.exporter == SourceModel::kOurs ||
      !HasOp(graph, "batch_norm"))
    return std::nullopt;
  return "All batch normalisation of the file is in the form for inference. It is trained as after "
         "model.train(), with the "
         "statistics of each batch; where all of it is meant to be frozen, use "
         "torchvision.ops.FrozenBatchNorm2d in the model.";
}

std::optional<std::string> NoteOfPossibleBuffers(const Graph& graph, const SourceModel& source) {
  if (source.exporter == SourceModel::kOurs) return std::nullopt;
  std::vector<std::string> names;
  for (const Node& node : graph.nodes) {
    for (const ParameterId p : node.parameters) {
      const std::string& name = graph.parameters[p].name;
      const bool loose = node.op->kind() == "parameter" && !source.parameters.contains(name);
      if (loose || source.buffers.contains(name)) names.push_back(name);
    }
  }
  if (names.empty()) return std::nullopt;
  // Those that are least likely parameters must not be among the "more".
  std::stable_partition(names.begin(), names.end(), [](const std::string& name) {
    return !absl::EndsWith(name, "weight") && !absl::EndsWith(name, "bias");
  });
  return absl::StrCat(
      "These are trained, but may be buffers of the model, which PyTorch does not train: ",
      FirstNames(names, kNamesInANote),
      ". To keep one as it is, set spec.optimizer.rate_factors: {\"", names[0], "\": 0}.");
}

// A job that trained on from them would lay its first loss on the learning rate.
std::optional<std::string> NoteOfDivergedWeights(const Graph& graph) {
  for (const Parameter& p : graph.parameters) {
    const auto finite = [](float v) { return std::isfinite(v); };
    if (p.values == nullptr || std::all_of(p.values->begin(), p.values->end(), finite)) continue;
    return absl::StrCat("Weight \"", p.name,
                        "\" has infinite or NaN values: the model had diverged and can only start "
                        "from random weights.");
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> NotesOfExport(const Graph& graph, const SourceModel& source) {
  // What is folded has lost its parameters too, and the remedy is the same.
  std::optional<std::string> lost = NoteOfFolding(graph, source);
  if (!lost.has_value()) lost = NoteOfLostParameters(graph, source);
  std::vector<std::string> notes;
  for (const auto& note : {lost, NoteOfUnlistedModel(source), NoteOfInferenceForm(graph, source),
                           NoteOfPossibleBuffers(graph, source), NoteOfDivergedWeights(graph)}) {
    if (note.has_value()) notes.push_back(*note);
  }
  return notes;
}

}  // namespace gg::model::onnx
