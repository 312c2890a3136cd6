// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cmath>

#include "absl/strings/str_split.h"
#include "core/status.h"
#include "model/onnx/operators.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/tensors.h"

namespace gg::model::onnx {
namespace {

// `input` times the matrix of input 1, whose rows are outputs if `rows_are_outputs`.
absl::StatusOr<ValueId> EmitLinear(Call& call, ValueId input, bool rows_are_outputs,
                                   std::optional<Weight> bias) {
  GG_ASSIGN_OR_RETURN(const TensorPtr weight, call.Known(1, "the weight"));
  const int64_t outputs = weight->shape[rows_are_outputs ? 0 : 1];
  const int64_t features = weight->shape[rows_are_outputs ? 1 : 0];
  const Shape& in = call.assembly().ShapeOf(input);
  if (in.empty() || in.back() != features) {
    return Refuse("its input is ", ToString(in), ", its weight takes rows of ", features);
  }
  call.NameByWeight(weight->weight);
  std::vector<Weight> parameters = {
      {.name = weight->weight.empty() ? absl::StrCat(call.name(), ".weight") : weight->weight,
       .values = rows_are_outputs ? RowMajor(*weight) : Transposed(*weight),
       .turned_in_files = rows_are_outputs == weight->transposed}};
  const bool has_bias = bias.has_value();
  if (has_bias) parameters.push_back(*std::move(bias));
  return call.Emit<Linear>({.out_features = outputs, .bias = has_bias}, {input},
                           std::move(parameters));
}

// A stored matrix that may be trained is a layer's weight, unless the layer would keep it transposed
// and others share it.
bool IsWeight(const Call& call, size_t i, bool rows_are_outputs) {
  const auto known = call.Known(i, "");
  if (!known.ok()) return false;
  const Tensor& matrix = **known;
  return matrix.shape.size() == 2 && matrix.trainable &&
         (!matrix.shared || rows_are_outputs != matrix.transposed);
}

// Where `letter` is in `word`, which has it once.
size_t PlaceOf(char letter, absl::string_view word) {
  return word.find(letter);
}

}  // namespace

absl::Status MapGemm(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(2, 3));
  for (const char* name : {"alpha", "beta"}) {
    GG_ASSIGN_OR_RETURN(const double factor, call.Float(name, 1));
    const bool unused = absl::string_view(name) == "beta" && !call.Has(2);
    if (factor != 1 && !unused) {
      return Refuse("attribute ", name, " is ", factor,
                    ", only 1 is supported: multiply the weight");
    }
  }
  GG_RETURN_IF_ERROR(call.Require("transA", 0, 0, "transpose the input by a Transpose node"));
  GG_ASSIGN_OR_RETURN(const int64_t transposed, call.Int("transB", 0));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  if (!IsWeight(call, 1, transposed != 0)) {
    GG_ASSIGN_OR_RETURN(const ValueId factor, call.Activation(1));
    GG_ASSIGN_OR_RETURN(ValueId output,
                        call.Emit<MatMul>({.transpose_b = transposed != 0}, {input, factor}));
    if (call.Has(2)) {
      GG_ASSIGN_OR_RETURN(const ValueId bias, call.Activation(2));
      GG_ASSIGN_OR_RETURN(output, call.Emit<Binary>({}, {output, bias}));
    }
    return call.Bind(0, output);
  }
  GG_ASSIGN_OR_RETURN(const TensorPtr weight, call.Known(1, "the weight"));
  call.NameByWeight(weight->weight);
  std::optional<Weight> bias;
  if (call.Has(2)) {
    GG_ASSIGN_OR_RETURN(bias,
                        call.AsParameter(2, "bias", {weight->shape[transposed != 0 ? 0 : 1]}));
  }
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      EmitLinear(call, input, transposed != 0, std::move(bias)));
  return call.Bind(0, output);
}

absl::Status MapMatMul(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(2, 2));
  GG_ASSIGN_OR_RETURN(const ValueId a, call.Activation(0));
  if (IsWeight(call, 1, false)) {
    GG_ASSIGN_OR_RETURN(const ValueId output, EmitLinear(call, a, false, std::nullopt));
    return call.Bind(0, output);
  }
  GG_ASSIGN_OR_RETURN(const ValueId b, call.Activation(1));
  GG_ASSIGN_OR_RETURN(const ValueId output, call.Emit<MatMul>({}, {a, b}));
  return call.Bind(0, output);
}

// Products of matrices only: letters before the last two are the same in all three words.
absl::Status MapEinsum(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(2, 2));
  GG_ASSIGN_OR_RETURN(std::string equation, call.Text("equation", ""));
  equation.erase(std::remove(equation.begin(), equation.end(), ' '), equation.end());
  const absl::Status refused =
      Refuse("attribute equation is \"", equation,
             "\", only matrix products such as bik,bkj->bij are supported: write it as matmul");
  const std::vector<std::string> sides = absl::StrSplit(equation, "->");
  if (sides.size() != 2) return refused;
  const std::vector<std::string> words = absl::StrSplit(sides[0], ',');
  if (words.size() != 2) return refused;
  const std::string &first = words[0], &second = words[1], &out = sides[1];
  const size_t rank = out.size();
  if (rank < 2 || first.size() != rank || second.size() != rank) return refused;
  const size_t shared = rank - 2;
  if (first.compare(0, shared, out, 0, shared) != 0 ||
      second.compare(0, shared, out, 0, shared) != 0) {
    return refused;
  }
  std::string letters = out;
  std::sort(letters.begin(), letters.end());
  if (std::adjacent_find(letters.begin(), letters.end()) != letters.end()) return refused;
  const absl::string_view a = absl::string_view(first).substr(shared);
  const absl::string_view b = absl::string_view(second).substr(shared);
  const size_t row = PlaceOf(out[shared], a), column = PlaceOf(out[shared + 1], b);
  if (row > 1 || column > 1 || a[0] == a[1] || b[0] == b[1] || a[1 - row] != b[1 - column] ||
      out.find(a[1 - row]) != std::string::npos) {
    return refused;
  }
  GG_ASSIGN_OR_RETURN(const ValueId of_a, call.Activation(0));
  GG_ASSIGN_OR_RETURN(const ValueId of_b, call.Activation(1));
  for (const ValueId v : {of_a, of_b}) {
    if (call.assembly().ShapeOf(v).size() != rank) return refused;
  }
  GG_ASSIGN_OR_RETURN(
      const ValueId output,
      call.Emit<MatMul>({.transpose_a = row == 1, .transpose_b = column == 0}, {of_a, of_b}));
  return call.Bind(0, output);
}

absl::Status MapDropout(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 3));
  call.Ignore("seed");  // the job has its own
  GG_ASSIGN_OR_RETURN(double probability, call.Float("ratio", 0.5));
  if (call.Has(1)) {
    GG_ASSIGN_OR_RETURN(probability, call.Number(1, "the ratio"));
  }
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  if (probability == 0) return call.Bind(0, input);
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      call.Emit<Dropout>({.probability = probability}, {input}));
  return call.Bind(0, output);
}

}  // namespace gg::model::onnx
