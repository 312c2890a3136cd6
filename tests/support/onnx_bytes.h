// SPDX-License-Identifier: Apache-2.0
//
// A graph as the bytes of one bare ONNX file. Errors: as OnnxFiles.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_ONNX_BYTES_H_
#define GOSSIPGRAD_TESTS_SUPPORT_ONNX_BYTES_H_

#include <string>
#include <utility>

#include "core/status.h"
#include "model/onnx/writer.h"

namespace gg::model {

inline absl::StatusOr<std::string> WriteOnnx(const Graph& graph) {
  GG_ASSIGN_OR_RETURN(ModelFiles files, OnnxFiles(graph, "model.onnx", {.is_bare = true}));
  return std::move(files.back().content);
}

}  // namespace gg::model

#endif  // GOSSIPGRAD_TESTS_SUPPORT_ONNX_BYTES_H_
