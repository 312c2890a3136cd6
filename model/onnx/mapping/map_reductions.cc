// SPDX-License-Identifier: Apache-2.0
#include <algorithm>

#include "core/status.h"
#include "model/onnx/fold.h"
#include "model/onnx/operators.h"
#include "model/ops/elementwise.h"
#include "model/ops/pooling.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"

namespace gg::model::onnx {
namespace {

struct Reduction {
  ValueId input;
  std::vector<int64_t> axes;  // from 0 on, ascending
  bool keep;
};

absl::StatusOr<Reduction> ReadReduction(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 2));
  GG_ASSIGN_OR_RETURN(const int64_t keep, call.Int("keepdims", 1));
  GG_ASSIGN_OR_RETURN(auto given, call.Ints("axes", {}));
  GG_RETURN_IF_ERROR(call.Require("noop_with_empty_axes", 0, 0, "remove the node"));
  if (call.Has(1)) {
    GG_ASSIGN_OR_RETURN(given, call.Whole(1, "the axes"));
  }
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  if (given.empty()) {
    return Refuse("reduces all axes, also the batch: name the axes");
  }
  GG_ASSIGN_OR_RETURN(const auto axes, Axes(given, call.assembly().ShapeOf(input).size()));
  std::vector<int64_t> sorted(axes.begin(), axes.end());
  std::sort(sorted.begin(), sorted.end());
  return Reduction{.input = input, .axes = std::move(sorted), .keep = keep != 0};
}

}  // namespace

absl::Status MapSoftmax(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 1));
  constexpr int kAlongOneAxis = 13;  // before, all dimensions from the axis on were one row
  const bool rows = call.opset() < kAlongOneAxis;
  GG_ASSIGN_OR_RETURN(const int64_t axis, call.Int("axis", rows ? 1 : -1));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  const auto rank = static_cast<int64_t>(call.assembly().ShapeOf(input).size());
  if (rows && axis != rank - 1 && axis != -1) {
    return Refuse("attribute axis is ", axis, " of ", rank,
                  " dimensions, whose rest is one row in operators before version 13: export again "
                  "with opset_version=17");
  }
  GG_ASSIGN_OR_RETURN(
      const ValueId output,
      call.Emit<Softmax>({.axis = axis, .log = call.op_type() == "LogSoftmax"}, {input}));
  return call.Bind(0, output);
}

absl::Status MapReduce(Call& call) {
  GG_ASSIGN_OR_RETURN(const Reduction reduction, ReadReduction(call));
  const Shape in = call.assembly().ShapeOf(reduction.input);
  const bool maximum = call.op_type() == "ReduceMax";
  // Exporters write the adaptive pool of a sequence as that of an image of one row.
  const bool images =
      in.size() == 4 &&
      (reduction.axes == std::vector<int64_t>{2, 3} ||
       (maximum && reduction.keep && in[2] == 1 && reduction.axes == std::vector<int64_t>{3}));
  const bool sequences = maximum && in.size() == 3 && reduction.axes == std::vector<int64_t>{2};
  if (sequences || (images && call.op_type() != "ReduceSum")) {
    ValueId value = reduction.input;
    if (sequences) {
      GG_ASSIGN_OR_RETURN(value, call.assembly().AsImage(value));
    }
    GG_ASSIGN_OR_RETURN(
        value, call.Emit<Pool>(
                   {.kind = maximum ? PoolOptions::kMax : PoolOptions::kAverage, .global = true},
                   {value}));
    if (!reduction.keep) {
      GG_ASSIGN_OR_RETURN(value, call.Emit<Flatten>({}, {value}));
    } else if (sequences) {
      GG_ASSIGN_OR_RETURN(value, call.assembly().AsSequence(value));
    }
    return call.Bind(0, value);
  }
  if (maximum) {
    return Refuse(
        "is supported only over the height and width of images, or the length of sequences");
  }
  GG_ASSIGN_OR_RETURN(const ValueId output, call.Emit<Reduce>({.kind = call.op_type() == "ReduceSum"
                                                                           ? ReduceOptions::kSum
                                                                           : ReduceOptions::kMean,
                                                               .axes = reduction.axes,
                                                               .keep = reduction.keep},
                                                              {reduction.input}));
  return call.Bind(0, output);
}

// The root of 0 has an infinite slope, the norm of zeros (what a ReLU leaves of a sample) has none, and PyTorch takes 0 for it. So the
// smallest sum is not 0, but too small to be seen in another one.
absl::Status MapReduceL2(Call& call) {
  constexpr double kLeastSum = 1e-30;
  GG_ASSIGN_OR_RETURN(const Reduction reduction, ReadReduction(call));
  GG_ASSIGN_OR_RETURN(const ValueId squares,
                      call.Emit<Unary>({.kind = UnaryOptions::kPower, .a = 2}, {reduction.input}));
  GG_ASSIGN_OR_RETURN(const ValueId sums, call.Emit<Reduce>({.kind = ReduceOptions::kSum,
                                                             .axes = reduction.axes,
                                                             .keep = reduction.keep},
                                                            {squares}));
  GG_ASSIGN_OR_RETURN(
      const ValueId above_zero,
      call.Emit<Unary>({.kind = UnaryOptions::kAffine, .a = 1, .b = kLeastSum}, {sums}));
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      call.Emit<Unary>({.kind = UnaryOptions::kSqrt}, {above_zero}));
  return call.Bind(0, output);
}

}  // namespace gg::model::onnx
