// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/record.h"

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/fixed_parameters.h"
#include "core/status.h"
#include "model/onnx/call.h"
#include "model/onnx/source_model.h"
#include "model/ops/tensors.h"

namespace gg::model::onnx {
namespace {

using Json = nlohmann::json;

constexpr uint64_t kRecordVersion = 1;
// A parsed document takes many times the memory of its text.
constexpr size_t kMaxRecordBytes = size_t{16} << 20;

template <typename... Parts>
absl::Status BadRecord(const Parts&... parts) {
  return Refuse("its training record (metadata ", kRecordKey, ") ", parts...,
                ": export again with gossipgrad.export_onnx, and do not edit or optimise the file");
}

template <typename... Parts>
absl::Status Misfit(const std::string& name, const Parts&... parts) {
  return BadRecord("does not fit the graph: \"", name, "\" ", parts...);
}

absl::Status ReadRecordNames(const Json& json, const char* key, std::set<std::string>* names) {
  const auto list = json.find(key);
  if (list == json.end() || !list->is_array()) return BadRecord("has no list \"", key, "\"");
  for (const Json& name : *list) {
    if (!name.is_string()) return BadRecord("has other things than names in \"", key, "\"");
    names->insert(name.get<std::string>());
  }
  return absl::OkStatus();
}

// `valid` says whether a value is a T.
template <typename T, typename Valid>
absl::Status ReadRecordMap(const Json& json, const char* key, Valid valid,
                           std::map<std::string, T>* values) {
  const auto object = json.find(key);
  if (object == json.end() || !object->is_object()) return BadRecord("has no object \"", key, "\"");
  for (auto entry = object->begin(); entry != object->end(); ++entry) {
    if (!valid(*entry)) return BadRecord("has a wrong value for \"", entry.key(), "\" in ", key);
    values->emplace(entry.key(), entry->get<T>());
  }
  return absl::OkStatus();
}

absl::StatusOr<Record> ParseRecord(const std::string& text) {
  if (text.size() > kMaxRecordBytes) return BadRecord("has more than ", kMaxRecordBytes, " bytes");
  const Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return BadRecord("is not a JSON object");
  const auto found = json.find("version");
  const uint64_t version =
      found != json.end() && found->is_number_unsigned() ? found->get<uint64_t>() : 0;
  if (version == 0) return BadRecord("has no version");
  if (version > kRecordVersion) {
    return Refuse("its training record has version ", version, ", this release reads version ",
                  kRecordVersion,
                  ": upgrade GossipGraD, or export with the Python package of this release");
  }
  Record record;
  GG_RETURN_IF_ERROR(ReadRecordNames(json, "parameters", &record.parameters));
  GG_RETURN_IF_ERROR(ReadRecordNames(json, "frozen", &record.frozen));
  GG_RETURN_IF_ERROR(ReadRecordNames(json, "buffers", &record.buffers));
  GG_RETURN_IF_ERROR(ReadRecordNames(json, "eval_batch_norms", &record.eval_batch_norms));
  const auto is_name = [](const Json& value) { return value.is_string(); };
  GG_RETURN_IF_ERROR(ReadRecordMap(json, "tied", is_name, &record.tied));
  const auto is_row = [](const Json& value) { return value.is_number_integer(); };
  GG_RETURN_IF_ERROR(ReadRecordMap(json, "padding_rows", is_row, &record.padding_rows));
  return record;
}

absl::Status CheckRecordedTensors(const Record& record, const pb::Graph& graph) {
  std::map<std::string, const pb::Tensor*> stored;
  for (const pb::Tensor& tensor : graph.initializer()) stored[tensor.name()] = &tensor;
  std::set<std::string> listed;
  for (const auto* names : {&record.parameters, &record.frozen, &record.buffers}) {
    for (const std::string& name : *names) {
      if (!stored.contains(name)) return Misfit(name, "is not an initializer");
      if (!listed.insert(name).second) return Misfit(name, "is in two lists");
    }
  }
  for (const auto& [name, tensor] : stored) {
    if (IsReal(tensor->data_type()) ? !listed.contains(name) : record.parameters.contains(name)) {
      return Misfit(name, listed.contains(name) ? "is not floating-point" : "is in no list");
    }
  }
  for (const auto& [alias, name] : record.tied) {
    if (!listed.contains(name)) return Misfit(alias, "is tied to \"", name, "\", which is unknown");
    if (alias.empty() || stored.contains(alias)) return Misfit(alias, "cannot be a second name");
  }
  for (const auto& [name, row] : record.padding_rows) {
    if (!listed.contains(name) || stored[name]->dims_size() != 2 || row < 0 ||
        row >= stored[name]->dims(0)) {
      return Misfit(name, "is not a table with padding row ", row);
    }
  }
  return absl::OkStatus();
}

// Takes the layers that it finds out of `unseen`.
absl::Status CheckRecordedModes(const Record& record, const pb::Graph& graph,
                                std::set<std::string>* unseen) {
  for (const pb::Node& node : graph.node()) {
    for (const pb::Attribute& attribute : node.attribute()) {
      GG_RETURN_IF_ERROR(CheckRecordedModes(record, attribute.g(), unseen));
    }
    if (node.op_type() != "BatchNormalization" || node.input_size() < 4) continue;
    const std::string& mean = node.input(3);
    if (record.eval_batch_norms.contains(mean) == IsInTrainingForm(node)) {
      return Misfit(mean, "belongs to a batch normalisation in another mode than recorded");
    }
    unseen->erase(mean);
  }
  return absl::OkStatus();
}

const Tensor& RecordedTensor(const Assembly& assembly, const std::string& name) {
  return *assembly.Find(name)->constant[0];
}

// Null: floats would round its whole numbers.
Floats ExactFloats(const Tensor& tensor) {
  if (tensor.is_float()) return tensor.floats;
  constexpr int64_t kMaxExact = int64_t{1} << 24;
  const std::vector<int64_t>& values = *tensor.integers;
  const auto exact = [](int64_t v) { return v >= -kMaxExact && v <= kMaxExact; };
  if (!std::all_of(values.begin(), values.end(), exact)) return nullptr;
  return std::make_shared<const std::vector<float>>(values.begin(), values.end());
}

absl::Status CheckTrainedAsRecorded(const Record& record, const Graph& graph) {
  std::set<std::string> untrained = record.parameters, padded;
  for (const Parameter& p : graph.parameters) {
    untrained.erase(p.name);
  }
  if (!untrained.empty()) {
    return WithScriptJobs(Refuse("the built-in engine cannot train parameter \"",
                                 *untrained.begin(),
                                 "\" where the model uses it: set its requires_grad to False"));
  }
  for (const Buffer& buffer : graph.buffers) {
    if (!record.buffers.contains(buffer.name)) {
      return Misfit(buffer.name, "is a running statistic, but not among the buffers");
    }
  }
  for (const Node& node : graph.nodes) {
    const auto* lookup = dynamic_cast<const Embedding*>(node.op.get());
    if (lookup != nullptr && lookup->options.padding_row >= 0) {
      padded.insert(graph.parameters[node.parameters[0]].name);
    }
  }
  for (const auto& [name, row] : record.padding_rows) {
    if (record.parameters.contains(name) && !padded.contains(name)) {
      return Misfit(name, "has a padding row, but is not the table of an embedding");
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<Record>> ReadRecord(const pb::Model& model) {
  std::optional<Record> record;
  for (const pb::StringPair& entry : model.metadata_props()) {
    if (entry.key() != kRecordKey) continue;
    if (record.has_value()) return BadRecord("is there twice");
    GG_ASSIGN_OR_RETURN(record, ParseRecord(entry.value()));
  }
  if (!record.has_value()) return record;
  GG_RETURN_IF_ERROR(CheckRecordedTensors(*record, model.graph()));
  std::set<std::string> unseen = record->eval_batch_norms;
  GG_RETURN_IF_ERROR(CheckRecordedModes(*record, model.graph(), &unseen));
  if (!unseen.empty()) return Misfit(*unseen.begin(), "is not the mean of a batch normalisation");
  return record;
}

absl::Status ApplyRecord(const Record& record, const Assembly& assembly, Graph* graph) {
  GG_RETURN_IF_ERROR(CheckTrainedAsRecorded(record, *graph));
  for (Parameter& p : graph->parameters) {
    if (record.frozen.contains(p.name)) absl::StrAppend(&p.name, kFixedSuffix);
  }
  std::set<std::string> unchanged = record.frozen, skipped;
  unchanged.insert(record.buffers.begin(), record.buffers.end());
  for (const Buffer& buffer : graph->buffers) unchanged.erase(buffer.name);
  for (const std::string& name : unchanged) {
    const Tensor& tensor = RecordedTensor(assembly, name);
    Floats values = ExactFloats(tensor);
    if (values == nullptr) {
      skipped.insert(name);
    } else {
      graph->constants.push_back(
          {.name = name, .shape = tensor.shape, .values = std::move(values)});
    }
  }
  for (const auto& [alias, name] : record.tied) {
    if (!skipped.contains(name)) graph->aliases.push_back({.name = alias, .of = name});
  }
  return absl::OkStatus();
}

}  // namespace gg::model::onnx
