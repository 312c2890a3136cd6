// SPDX-License-Identifier: Apache-2.0
//
// What gossipgrad.export_onnx writes into a file's metadata, because ONNX cannot say it: how PyTorch
// trains each tensor of the model (model/onnx/README.md#the-training-record). Names are those of
// initializers.
// Thread-safety: values and pure functions.
// Errors: kInvalidArgument says which name does not fit the file, and what to do.
#ifndef GOSSIPGRAD_MODEL_ONNX_RECORD_H_
#define GOSSIPGRAD_MODEL_ONNX_RECORD_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "model/graph.h"
#include "model/onnx/assembly.h"
#include "model/onnx/decode.h"

namespace gg::model::onnx {

inline constexpr char kRecordKey[] = "gossipgrad.training";

struct Record {
  std::set<std::string> parameters, frozen, buffers;  // disjoint
  std::map<std::string, std::string> tied;            // another name in the state_dict: initializer
  std::map<std::string, int64_t> padding_rows;        // by table
  std::set<std::string> eval_batch_norms;             // their running means
};

// Empty: the file has none. Refuses a newer version, and a record that does not fit the file.
absl::StatusOr<std::optional<Record>> ReadRecord(const pb::Model& model);

// Of the graph that `assembly` made: makes frozen parameters fixed ones (core/fixed_parameters.h), and
// adds Graph::constants and Graph::aliases. Refuses a graph that would train otherwise than recorded.
absl::Status ApplyRecord(const Record& record, const Assembly& assembly, Graph* graph);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_RECORD_H_
