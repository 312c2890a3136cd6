// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cmath>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "core/fixed_parameters.h"
#include "core/status.h"
#include "model/onnx/operators.h"
#include "model/ops/elementwise.h"
#include "model/ops/normalization.h"

namespace gg::model::onnx {
namespace {

// Inputs 1 and 2 of all normalisations.
constexpr struct {
  size_t input;
  const char* name;
  BinaryOptions::Kind kind;
  float nothing;  // the value that changes nothing
} kScaleAndShift[] = {{1, "weight", BinaryOptions::kMultiply, 1},
                      {2, "bias", BinaryOptions::kAdd, 0}};

// PyTorch's momentum of ONNX's, which is 1 minus it; six digits, so that 0.9 gives 0.1.
double MomentumOf(double onnx) {
  double momentum = 1 - onnx;
  (void)absl::SimpleAtod(absl::StrFormat("%.6g", momentum), &momentum);
  return momentum;
}

// Operators must have a scale, some a shift: for a layer without them exporters write constants that change nothing.
bool IsAbsent(Call& call, size_t input, float nothing) {
  if (!call.Has(input)) return true;
  const auto tensor = call.Known(input, "");
  return tensor.ok() && (*tensor)->is_float() && !call.assembly().IsTrained(**tensor) &&
         std::all_of((*tensor)->floats->begin(), (*tensor)->floats->end(),
                     [&](float v) { return v == nothing; });
}

// The shape in which one number for each channel broadcasts over `in`.
Shape ByChannel(const Shape& in) {
  Shape shape(in.size() - 1, 1);
  shape[0] = in[1];
  return shape;
}

// Scale and shift by nodes of their own; the file has them as `stored`, they broadcast as `spread`.
absl::Status BindScaled(Call& call, ValueId value, const Shape& stored, const Shape& spread) {
  for (const auto& part : kScaleAndShift) {
    if (IsAbsent(call, part.input, part.nothing)) continue;
    GG_RETURN_IF_ERROR(call.AsWeight(part.input, part.name, stored).status());
    GG_ASSIGN_OR_RETURN(ValueId numbers, call.Activation(part.input));
    if (spread != stored) {
      GG_ASSIGN_OR_RETURN(numbers, ReshapeTo(call, numbers, {spread, spread}));
    }
    GG_ASSIGN_OR_RETURN(value, call.Emit<Binary>({.kind = part.kind}, {value, numbers}));
  }
  return call.Bind(0, value);
}

struct BatchNormCall {
  BatchNormOptions options;
  ValueId input = -1;
  Shape in;
  Weight mean, variance;
};

absl::StatusOr<BatchNormCall> ReadBatchNorm(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(5, 5));
  call.Ignore("training_mode");  // has chosen the mapping
  BatchNormCall given;
  GG_ASSIGN_OR_RETURN(given.options.epsilon, call.Float("epsilon", 1e-5));
  GG_ASSIGN_OR_RETURN(const double momentum, call.Float("momentum", 0.9));
  given.options.momentum = MomentumOf(momentum);
  GG_ASSIGN_OR_RETURN(given.input, call.Activation(0));
  given.in = call.assembly().ShapeOf(given.input);
  if (given.in.size() < 2) return Refuse("its input is ", ToString(given.in), ", has no channels");
  GG_ASSIGN_OR_RETURN(const TensorPtr named, IsAbsent(call, 1, 1) ? call.Known(3, "the mean")
                                                                  : call.Known(1, "the scale"));
  call.NameByWeight(named->weight);
  GG_ASSIGN_OR_RETURN(given.mean, call.AsWeight(3, "running_mean", {given.in[1]}));
  GG_ASSIGN_OR_RETURN(given.variance, call.AsWeight(4, "running_var", {given.in[1]}));
  return given;
}

}  // namespace

absl::Status MapBatchNormalization(Call& call) {
  GG_ASSIGN_OR_RETURN(const BatchNormCall given, ReadBatchNorm(call));
  std::vector<Weight> parameters;
  for (const auto& part : kScaleAndShift) {
    GG_ASSIGN_OR_RETURN(Weight weight, call.AsParameter(part.input, part.name, {given.in[1]}));
    GG_ASSIGN_OR_RETURN(const TensorPtr stored, call.Known(part.input, part.name));
    if (IsAbsent(call, part.input, part.nothing) && !stored->frozen) {
      weight.name = absl::StrCat(call.name(), ".", part.name, kFixedSuffix);
      call.assembly().Note(absl::StrCat(
          "Batch normalisation without weight or bias has parameters here whose names end with \"",
          kFixedSuffix, "\". They stay 1 and 0."));
    }
    parameters.push_back(std::move(weight));
  }
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      call.Emit<BatchNorm>(given.options, {given.input}, std::move(parameters),
                                           {given.mean, given.variance}));
  return call.Bind(0, output);
}

absl::Status MapFrozenBatchNormalization(Call& call) {
  GG_ASSIGN_OR_RETURN(const BatchNormCall given, ReadBatchNorm(call));
  const Shape spread = ByChannel(given.in);
  std::vector<float> deviation = *given.variance.values;
  for (float& v : deviation) v = static_cast<float>(std::sqrt(v + given.options.epsilon));
  GG_ASSIGN_OR_RETURN(
      const ValueId mean,
      call.assembly().Materialise(Same(FloatTensor(spread, *given.mean.values)), given.mean.name));
  GG_ASSIGN_OR_RETURN(const ValueId divisor,
                      call.assembly().Materialise(Same(FloatTensor(spread, std::move(deviation))),
                                                  absl::StrCat(call.name(), ".deviation")));
  GG_ASSIGN_OR_RETURN(const ValueId centred,
                      call.Emit<Binary>({.kind = BinaryOptions::kSubtract}, {given.input, mean}));
  GG_ASSIGN_OR_RETURN(const ValueId plain,
                      call.Emit<Binary>({.kind = BinaryOptions::kDivide}, {centred, divisor}));
  return BindScaled(call, plain, {given.in[1]}, spread);
}

absl::Status MapLayerNormalization(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(2, 3));
  GG_RETURN_IF_ERROR(call.Require("stash_type", 1, 1, "statistics are of floats"));
  GG_ASSIGN_OR_RETURN(const double epsilon, call.Float("epsilon", 1e-5));
  GG_ASSIGN_OR_RETURN(int64_t axis, call.Int("axis", -1));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  const Shape in = call.assembly().ShapeOf(input);
  const auto rank = static_cast<int64_t>(in.size());
  if (axis < 0) axis += rank;
  if (axis < 1 || axis >= rank) {
    return Refuse("attribute axis is ", axis, " of an input of ", rank,
                  " dimensions: must leave the batch");
  }
  const Shape normalised(in.begin() + axis, in.end());
  const LayerNormOptions options = {.dimensions = rank - axis,
                                    .epsilon = epsilon,
                                    .affine = !IsAbsent(call, 1, 1) && !IsAbsent(call, 2, 0)};
  GG_ASSIGN_OR_RETURN(const TensorPtr scale, call.Known(1, "the scale"));
  call.NameByWeight(scale->weight);
  if (!options.affine) {
    GG_ASSIGN_OR_RETURN(const ValueId plain, call.Emit<LayerNorm>(options, {input}));
    return BindScaled(call, plain, normalised, normalised);
  }
  GG_ASSIGN_OR_RETURN(Weight weight, call.AsParameter(1, "weight", normalised));
  GG_ASSIGN_OR_RETURN(Weight bias, call.AsParameter(2, "bias", normalised));
  GG_ASSIGN_OR_RETURN(const ValueId output, call.Emit<LayerNorm>(options, {input}, {weight, bias}));
  return call.Bind(0, output);
}

// Of each channel of each sample by itself: layer normalisation of what is behind the channels. PyTorch's GroupNorm comes as this too,
// over groups of channels, with scale and shift by nodes of its own.
absl::Status MapInstanceNormalization(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(3, 3));
  GG_ASSIGN_OR_RETURN(const double epsilon, call.Float("epsilon", 1e-5));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  const Shape in = call.assembly().ShapeOf(input);
  if (in.size() < 3) return Refuse("its input is ", ToString(in), ", has nothing but channels");
  const auto behind = static_cast<int64_t>(in.size()) - 2;
  GG_ASSIGN_OR_RETURN(
      const ValueId plain,
      call.Emit<LayerNorm>({.dimensions = behind, .epsilon = epsilon, .affine = false}, {input}));
  return BindScaled(call, plain, {in[1]}, ByChannel(in));
}

absl::Status MapLrn(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 1));
  if (!call.HasAttribute("size")) return Refuse("attribute size is missing");
  LrnOptions options;
  GG_ASSIGN_OR_RETURN(options.size, call.Int("size", 0));
  GG_ASSIGN_OR_RETURN(options.alpha, call.Float("alpha", 1e-4));
  GG_ASSIGN_OR_RETURN(options.beta, call.Float("beta", 0.75));
  GG_ASSIGN_OR_RETURN(options.bias, call.Float("bias", 1));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  GG_ASSIGN_OR_RETURN(const ValueId output, call.Emit<Lrn>(options, {input}));
  return call.Bind(0, output);
}

}  // namespace gg::model::onnx
