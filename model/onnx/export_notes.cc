// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/export_notes.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/first_names.h"
#include "core/fixed_parameters.h"
#include "model/ops/tensors.h"

namespace gg::model::onnx {
namespace {

constexpr size_t kNamesInANote = 12;

bool HasOp(const Graph& graph, absl::string_view kind) {
  return std::any_of(graph.nodes.begin(), graph.nodes.end(),
                     [&](const Node& node) { return node.op->kind() == kind; });
}

bool IsFolded(const Graph& graph, const SourceModel& source) {
  bool folded =
      std::any_of(source.buffers.begin(), source.buffers.end(), [&](const std::string& name) {
        return absl::EndsWith(name, ".running_var") && !source.initializers.contains(name);
      });
  for (const Node& node : graph.nodes) {
    if (node.op->kind() != "convolution") continue;
    for (const ParameterId p : node.parameters) {
      // Newer exporters name the bias that a folded normalisation leaves after the weight.
      const std::string& name = graph.parameters[p].name;
      folded = folded || IsMadeUp(name) || absl::EndsWith(name, ".weight_bias");
    }
  }
  return folded;
}

// The parameters whose names are not those of the model.
std::vector<std::string> RenamedParameters(const Graph& graph, const SourceModel& source) {
  std::vector<std::string> renamed;
  for (const Parameter& p : graph.parameters) {
    if (IsFixedParameter(p.name) || source.parameters.contains(p.name)) continue;
    const bool computed = source.exporter != SourceModel::kOther && !source.named.contains(p.name);
    if (source.listed || computed || IsMadeUp(p.name)) renamed.push_back(p.name);
  }
  return renamed;
}

// Whether several nodes read one parameter.
bool SharesParameter(const Graph& graph) {
  std::vector<int> readers(graph.values.size());
  for (const Node& node : graph.nodes) {
    for (const ValueId v : node.inputs) ++readers[v];
  }
  return std::any_of(graph.nodes.begin(), graph.nodes.end(), [&](const Node& node) {
    return node.op->kind() == "parameter" && readers[node.outputs[0]] > 1;
  });
}

std::optional<std::string> NoteOfFolding(const Graph& graph, const SourceModel& source) {
  if (IsFolded(graph, source)) {
    return absl::StrCat(
        "The file was exported for inference, or with dynamo=True: batch normalisation is folded "
        "into the layers before it, "
        "which changed their weights. Training works, but without that normalisation; export again "
        "with ",
        kReExport);
  }
  // The normalisation of a network that has not been trained leaves no bias.
  const bool bare = std::any_of(graph.nodes.begin(), graph.nodes.end(), [&](const Node& node) {
    return node.op->kind() == "convolution" && node.parameters.size() == 1 &&
           !IsFixedParameter(graph.parameters[node.parameters[0]].name);
  });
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
  for (const Parameter& p : graph.parameters) missing.erase(p.name);
  const std::vector<std::string> renamed = RenamedParameters(graph, source);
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

// With do_constant_folding the tracer reshapes parameters such as GroupNorm's, and drops their names.
std::optional<std::string> NoteOfComputedConstants(const Graph& graph, const SourceModel& source) {
  std::vector<std::string> names;
  for (const Node& node : graph.nodes) {
    if (node.op->kind() == "constant" && absl::StartsWith(node.name, "onnx::") &&
        source.initializers.contains(node.name)) {
      names.push_back(node.name);
    }
  }
  if (names.empty()) return std::nullopt;
  return absl::StrCat(
      "These are not trained, but the exporter may have computed them from parameters: ",
      FirstNames(names, kNamesInANote), "; export again with ", kReExport);
}

// In these notes `factors` are the job's, by ParameterId.
std::optional<std::string> NoteOfInferenceForm(const Graph& graph, const SourceModel& source,
                                               const std::vector<double>& factors) {
  if (source.in_training || source.exporter == SourceModel::kOurs) return std::nullopt;
  std::vector<std::string> layers;
  for (const Node& node : graph.nodes) {
    // A factor of 0 does not settle it: the statistics move all the same.
    if (node.op->kind() == "batch_norm" && factors[node.parameters[0]] <= 0) {
      layers.push_back(node.name);
    }
  }
  if (layers.empty()) return std::nullopt;
  return absl::StrCat(
      "All batch normalisation of the file is in the form for inference: ",
      FirstNames(layers, kNamesInANote),
      ". It is trained as after model.train(), so its running statistics change. To accept that, "
      "set spec.optimizer.rate_factors: {\"*\": 1}; to keep them, use "
      "torchvision.ops.FrozenBatchNorm2d in the model.");
}

bool IsNamedAsInALayer(absl::string_view name) {
  return absl::EndsWith(name, "weight") || absl::EndsWith(name, "bias");
}

std::optional<std::string> NoteOfPossibleBuffers(const Graph& graph, const SourceModel& source,
                                                 const std::vector<double>& factors) {
  if (source.exporter == SourceModel::kOurs) return std::nullopt;
  std::vector<std::string> names;
  for (const Node& node : graph.nodes) {
    for (const ParameterId p : node.parameters) {
      const std::string& name = graph.parameters[p].name;
      if (factors[p] != kNoRateFactor || source.parameters.contains(name)) continue;
      // Such as F.conv2d(x, self.sobel).
      const bool odd = source.exporter == SourceModel::kTracer && !IsNamedAsInALayer(name) &&
                       !IsMadeUp(name) && !IsFixedParameter(name);
      if (odd || node.op->kind() == "parameter") names.push_back(name);
    }
  }
  if (names.empty()) return std::nullopt;
  // Those that are least likely parameters must not be among the "more".
  std::stable_partition(names.begin(), names.end(),
                        [](const std::string& name) { return !IsNamedAsInALayer(name); });
  const std::string listed = FirstNames(names, kNamesInANote);
  names.resize(std::min(names.size(), kNamesInANote));
  return absl::StrCat(
      "These are trained, but may be buffers of the model, which PyTorch does not train: ", listed,
      ". To keep them as they are, set spec.optimizer.rate_factors: {\"",
      absl::StrJoin(names, "\": 0, \""), "\": 0}; a factor of 1 trains one, and {\"*\": 1} all.");
}

// No exporter records padding_idx, but PyTorch starts that row at zero and keeps it there.
std::optional<std::string> NoteOfPaddingRows(const Graph& graph, const SourceModel& source,
                                             const std::vector<double>& factors) {
  if (source.exporter == SourceModel::kOurs) return std::nullopt;
  const auto zero = [](float v) { return v == 0; };
  std::vector<std::string> rows;
  absl::flat_hash_set<ParameterId> seen;
  for (const Node& node : graph.nodes) {
    const auto* lookup = dynamic_cast<const Embedding*>(node.op.get());
    if (lookup == nullptr || !seen.insert(node.parameters[0]).second) continue;
    const Parameter& table = graph.parameters[node.parameters[0]];
    if (factors[node.parameters[0]] != kNoRateFactor || IsFixedParameter(table.name)) continue;
    // A table of nothing but zeros was initialised so.
    if (table.values == nullptr || std::ranges::all_of(*table.values, zero)) continue;
    for (int64_t row = 0; row < lookup->options.count; ++row) {
      const auto first = table.values->begin() + row * lookup->options.width;
      if (!std::all_of(first, first + lookup->options.width, zero)) continue;
      rows.push_back(absl::StrCat("row ", row, " of ", table.name));
      break;
    }
  }
  if (rows.empty()) return std::nullopt;
  return absl::StrCat(
      "These rows of zeros are trained, but may be padding rows (padding_idx), which PyTorch does "
      "not train: ",
      FirstNames(rows, kNamesInANote),
      ". To keep them as they are, export with gossipgrad.export_onnx(model, x, file); to train "
      "them, set spec.optimizer.rate_factors: {\"*\": 1}.");
}

// No exporter records requires_grad. A job that freezes anything has answered the question.
std::optional<std::string> NoteOfFrozenLayers(const Graph& graph, const SourceModel& source,
                                              const std::vector<double>& factors) {
  if (source.exporter == SourceModel::kOurs ||
      std::find(factors.begin(), factors.end(), 0.0) != factors.end()) {
    return std::nullopt;
  }
  std::vector<std::string> names;
  for (size_t p = 0; p < factors.size(); ++p) {
    const std::string& name = graph.parameters[p].name;
    if (factors[p] == kNoRateFactor && !IsFixedParameter(name)) names.push_back(name);
  }
  if (names.empty()) return std::nullopt;
  const auto layer = std::find_if(names.begin(), names.end(), IsNamedAsInALayer);
  const std::string& example = layer == names.end() ? names[0] : *layer;
  const size_t dot = example.rfind('.');
  return absl::StrCat(
      "ONNX does not record frozen layers (requires_grad=False), so all weights of the file are "
      "trained: ",
      FirstNames(names, kNamesInANote), ". To freeze some, set spec.optimizer.rate_factors: {\"",
      dot == std::string::npos ? example : absl::StrCat(example.substr(0, dot), ".*"),
      "\": 0}; to train all, {\"*\": 1}.");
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

std::vector<std::string> NotesOfExport(const Graph& graph, const SourceModel& source,
                                       const RateFactors& rate_factors) {
  if (source.record.has_value()) {  // nothing is lost, and nothing needs guessing
    const std::optional<std::string> note = NoteOfDivergedWeights(graph);
    return note.has_value() ? std::vector{*note} : std::vector<std::string>();
  }
  std::vector<double> factors(graph.parameters.size(), kNoRateFactor);
  if (rate_factors != nullptr) {
    std::vector<absl::string_view> names;
    names.reserve(factors.size());
    for (const Parameter& p : graph.parameters) names.push_back(p.name);
    // The job's own checks report a wrong pattern.
    factors = rate_factors(names).value_or(factors);
  }
  // What is folded has lost its parameters too, and the remedy is the same.
  std::optional<std::string> lost = NoteOfFolding(graph, source);
  if (!lost.has_value()) lost = NoteOfLostParameters(graph, source);
  std::vector<std::string> notes;
  for (const auto& note :
       {lost, NoteOfUnlistedModel(source), NoteOfComputedConstants(graph, source),
        NoteOfInferenceForm(graph, source, factors), NoteOfPossibleBuffers(graph, source, factors),
        NoteOfPaddingRows(graph, source, factors),
        rate_factors == nullptr ? std::nullopt : NoteOfFrozenLayers(graph, source, factors),
        NoteOfDivergedWeights(graph)}) {
    if (note.has_value()) notes.push_back(*note);
  }
  return notes;
}

std::string UnlikeModule(const Graph& graph, const SourceModel& source) {
  if (source.exporter == SourceModel::kOther) return "";  // there is no module
  if (source.record.has_value()) return "";
  if (IsFolded(graph, source)) {
    return "the exporter has folded batch normalisation into the layers before it";
  }
  if (const auto renamed = RenamedParameters(graph, source); !renamed.empty()) {
    return absl::StrCat("the exporter has renamed or transposed weights (",
                        FirstNames(renamed, kNamesInANote), ")");
  }
  if (!source.lost.empty() && SharesParameter(graph)) {
    return absl::StrCat("the exporter may have merged parameters with equal values (",
                        FirstNames(source.lost, kNamesInANote), ")");
  }
  if (source.exporter == SourceModel::kDynamo && !source.listed) {
    return "the file does not list the model's parameters, so batch normalisation may be folded";
  }
  return "";
}

}  // namespace gg::model::onnx
