// SPDX-License-Identifier: Apache-2.0
//
// An input is an ONNX file. Whatever it holds: an answer; a model that is read is sound for other batches too, has its weights, and
// what is written of it is read again.
#include <cstdlib>

#include "absl/strings/string_view.h"
#include "model/graph.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/support/onnx_bytes.h"

namespace gg {
namespace {

void Check(bool holds) {
  if (!holds) std::abort();
}

template <typename Tensors>
void CheckValues(const Tensors& tensors) {
  for (const auto& tensor : tensors) {
    Check(tensor.values != nullptr);
    Check(static_cast<int64_t>(tensor.values->size()) == model::Elements(tensor.shape));
  }
}

// A dimension may become too large, or be open, and a file too long; nothing else is a reason.
void CheckReason(const absl::Status& status) {
  Check(!status.message().empty());
  Check(status.code() == absl::StatusCode::kInvalidArgument ||
        status.code() == absl::StatusCode::kFailedPrecondition ||
        status.code() == absl::StatusCode::kResourceExhausted);
}

}  // namespace

int FuzzOne(const uint8_t* data, size_t size) {
  const absl::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto read = model::ReadOnnx(bytes, {});
  if (!read.ok()) {
    CheckReason(read.status());
    return 0;
  }
  const model::Graph& graph = read->graph;
  Check(!graph.heads.empty() && !graph.nodes.empty());
  for (const int64_t batch : {1, 7}) {
    const auto shapes = model::InferShapes(graph, batch);
    if (!shapes.ok()) CheckReason(shapes.status());
  }
  CheckValues(graph.parameters);
  CheckValues(graph.buffers);
  const auto written = model::WriteOnnx(graph);
  if (!written.ok()) {
    CheckReason(written.status());
    return 0;
  }
  const auto again = model::ReadOnnx(*written, {});
  if (!again.ok()) CheckReason(again.status());
  return 0;
}

}  // namespace gg
