// SPDX-License-Identifier: Apache-2.0
//
// Computes what is known when a file is read: constants, and the shapes that exporters compute from other shapes. Operators as in
// the ONNX specification, on tensors of at most kMostFolded elements.
//
// Thread-safety: pure functions. Errors: kInvalidArgument; Import adds the node and the operator to them.
#ifndef GOSSIPGRAD_MODEL_ONNX_FOLD_H_
#define GOSSIPGRAD_MODEL_ONNX_FOLD_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "model/onnx/call.h"
#include "model/onnx/tensor.h"

namespace gg::model::onnx {

inline constexpr int64_t kMostFolded = int64_t{1} << 22;

bool CanFold(absl::string_view op_type);

// The outputs for these inputs; an input that is left out is null.
absl::StatusOr<std::vector<Tensor>> Fold(Call& call, absl::Span<const Tensor* const> inputs);

// Whole numbers of `axes` or `sizes`, negative ones counted from the end of `rank` dimensions. kInvalidArgument: out of range.
absl::StatusOr<std::vector<size_t>> Axes(absl::Span<const int64_t> axes, size_t rank);

// What Slice means on a dimension of `size` elements: begin, number and step of those that are taken.
struct Taken {
  int64_t begin = 0, count = 0, step = 1;
};
absl::StatusOr<Taken> TakenBySlice(int64_t start, int64_t end, int64_t step, int64_t size);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_FOLD_H_
