// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/writer.h"

#include <filesystem>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "model/onnx/message.h"
#include "model/onnx/surround.h"

namespace gg::model {
namespace {

namespace pb = onnx::pb;

constexpr char kDataEnding[] = ".data";
// Tensors begin on pages, so that readers can map them. Smaller ones stay: runtimes want shapes and axes in the model itself.
constexpr size_t kDataAlignment = 4096;

bool Exceeds(const pb::Model& model, int64_t bytes) {
  return static_cast<int64_t>(model.ByteSizeLong()) > bytes;
}

absl::StatusOr<std::string> Serialized(const pb::Model& model) {
  if (!Exceeds(model, onnx::kMostFileBytes)) return model.SerializeAsString();
  return absl::ResourceExhaustedError(absl::StrCat(
      model.graph().name(), " takes ", model.ByteSizeLong(), " bytes, an ONNX file at most ",
      onnx::kMostFileBytes, ": write its weights as safetensors"));
}

// Returns the content of the file `location`.
std::string MoveWeightsOut(const std::string& location, pb::Model& model) {
  std::string data;
  data.reserve(model.ByteSizeLong() +
               static_cast<size_t>(model.graph().initializer_size()) * kDataAlignment);
  for (pb::Tensor& tensor : *model.mutable_graph()->mutable_initializer()) {
    if (tensor.raw_data().size() < kDataAlignment) continue;
    // Freed now, which clearing the field would not do.
    const std::unique_ptr<std::string> raw(tensor.release_raw_data());
    data.resize((data.size() + kDataAlignment - 1) / kDataAlignment * kDataAlignment);
    const auto say = [&](const char* key, const std::string& value) {
      pb::StringPair& pair = *tensor.add_external_data();
      pair.set_key(key);
      pair.set_value(value);
    };
    tensor.set_data_location(onnx::kExternalLocation);
    say("location", location);
    say("offset", absl::StrCat(data.size()));
    say("length", absl::StrCat(raw->size()));
    data += *raw;
  }
  return data;
}

}  // namespace

absl::StatusOr<ModelFiles> OnnxFiles(const Graph& graph, const std::string& path,
                                     const OnnxFileOptions& options) {
  GG_ASSIGN_OR_RETURN(pb::Model model, onnx::MessageOf(graph));
  if (options.is_bare) {
    onnx::Describe(options.interface, model);
  } else {
    GG_RETURN_IF_ERROR(onnx::Surround(options.interface, options.ending, model));
  }
  ModelFiles files;
  if (Exceeds(model, options.most_bytes.value_or(onnx::kMostFileBytes))) {
    const std::string beside = path + kDataEnding;
    files.push_back({beside, MoveWeightsOut(std::filesystem::path(beside).filename(), model)});
  }
  GG_ASSIGN_OR_RETURN(std::string content, Serialized(model));
  files.push_back({path, std::move(content)});
  return files;
}

ModelFiles OneFile(const std::string& path, std::string content) {
  ModelFiles files;  // not by a list in braces, which would copy the content
  files.push_back({path, std::move(content)});
  return files;
}

}  // namespace gg::model
