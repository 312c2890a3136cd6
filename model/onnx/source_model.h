// SPDX-License-Identifier: Apache-2.0
//
// What a file tells of the model that it was exported from. ONNX itself has only initializers: not which are parameters, which buffers,
// and which constants of the exporter's.
// Thread-safety: values.
#ifndef GOSSIPGRAD_MODEL_ONNX_SOURCE_MODEL_H_
#define GOSSIPGRAD_MODEL_ONNX_SOURCE_MODEL_H_

#include <string>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"
#include "model/onnx/decode.h"
#include "model/onnx/tensor.h"

namespace gg::model::onnx {

// Names that exporters make up for constants; PyTorch's parameters have the names of modules.
bool IsMadeUp(absl::string_view name);

struct SourceModel {
  // kTracer: PyTorch's with dynamo=False, kDynamo: with dynamo=True.
  enum Exporter { kOther, kTracer, kDynamo, kOurs } exporter = kOther;
  // The model's own lists, from before the exporter folded anything; kDynamo stores them unless they were stripped.
  bool listed = false;
  absl::flat_hash_set<std::string> parameters = {}, buffers = {};
  absl::flat_hash_set<std::string> initializers = {};
  // Values that a gradient of the outputs reaches.
  absl::flat_hash_set<std::string> reached = {};
  // Some batch normalisation is in the form for training: then those that are not are frozen.
  bool normalises_batches = false;
};

SourceModel SourceOf(const pb::Model& model);

// Whether an initializer is trained wherever it is used.
bool IsParameter(const SourceModel& source, const Tensor& initializer);

// Of a BatchNormalization.
bool IsInTrainingForm(const pb::Node& node);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_SOURCE_MODEL_H_
