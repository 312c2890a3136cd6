// SPDX-License-Identifier: Apache-2.0
//
// Graphs as ONNX files of operator set 17, in the form for inference: without dropout, without heads that are for training only,
// batch normalisation with its running statistics. The batch is open. Weights keep names and shapes.
//
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_MODEL_ONNX_WRITER_H_
#define GOSSIPGRAD_MODEL_ONNX_WRITER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "model/graph.h"
#include "model/interface.h"

namespace gg::model {

struct FileToWrite {
  std::string path, content;
};
// To be written in this order, so that the last one, which the user has named, refers to nothing that is not there yet.
using ModelFiles = std::vector<FileToWrite>;

struct OnnxFileOptions {
  Interface interface = {};
  Ending ending = {};
  bool is_bare = false;  // The interface is only metadata, and the ending is left out.
  std::optional<int64_t> most_bytes = std::nullopt;  // Of one file; default: the format's limit.
};

// Returns the graph as an ONNX file for `path`. Where one file would be too large, the weights are
// in a second one, "<path>.data". The file scales its input and output as the interface says.
// kInvalidArgument: the graph is not valid, or an op has no form in operator set 17 (names the
// node). kFailedPrecondition: a parameter or buffer has no values (model/initial.h).
absl::StatusOr<ModelFiles> OnnxFiles(const Graph& graph, const std::string& path,
                                     const OnnxFileOptions& options = {});

// What is one file anyway, such as safetensors.
ModelFiles OneFile(const std::string& path, std::string content);

}  // namespace gg::model

#endif  // GOSSIPGRAD_MODEL_ONNX_WRITER_H_
