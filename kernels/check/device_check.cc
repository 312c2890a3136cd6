// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/device_check.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/check/compare.h"
#include "kernels/check/loss_run.h"
#include "kernels/check/vector_cases.h"
#include "model/loss.h"
#include "model/ops/convolution.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/reductions.h"

namespace gg::kernel_test {
namespace {

// Wider than Tolerance(): libraries choose other orders of summation on other hardware. Still
// narrow enough to show TF32 where fp32 was asked for.
constexpr double kFp32Tolerance = 1e-4;

using CaseErrors = absl::StatusOr<std::vector<TensorError>>;

// Sums that span many blocks of threads, where a GPU can race. Too large for golden files.
std::vector<Case> CasesOfManyBlocks() {
  using std::make_shared;
  return {{"convolution",
           "many_blocks",
           make_shared<model::Convolution>(model::ConvolutionOptions{.out_channels = 64}),
           {{{8, 32, 14, 14}}}},
          {"linear",
           "many_blocks",
           make_shared<model::Linear>(model::LinearOptions{.out_features = 128}),
           {{{128, 256}}}},
          {"batch_norm",
           "many_blocks",
           make_shared<model::BatchNorm>(model::BatchNormOptions{}),
           {{{16, 64, 14, 14}}}},
          {"layer_norm",
           "many_blocks",
           make_shared<model::LayerNorm>(model::LayerNormOptions{}),
           {{{2, 197, 384}}}},
          {"softmax",
           "many_blocks",
           make_shared<model::Softmax>(model::SoftmaxOptions{.axis = 1}),
           {{{64, 1000}, 4}}},
          {"reduce",
           "many_blocks",
           make_shared<model::Reduce>(model::ReduceOptions{.axes = {2, 3}}),
           {{{4, 8, 56, 56}}}}};
}

// Inside a network, images arrive in the layout that a convolution leaves, for which a device has
// other kernels. Returns the inputs of `c` in that layout; empty if all of them stay dense.
absl::StatusOr<std::vector<TensorDesc>> InputsAfterConvolution(Device& device, DataType precision,
                                                               const Case& c) {
  std::vector<TensorDesc> inputs = InputsOfType(c, precision);
  bool dense = true;
  for (TensorDesc& input : inputs) {
    if (input.shape.size() != 4) continue;
    const model::Convolution op(model::ConvolutionOptions{.out_channels = input.shape[1]});
    GG_ASSIGN_OR_RETURN(
        const auto kernel,
        device.Prepare({.op = &op, .inputs = {input}, .precision = precision, .training = false}));
    input = kernel->traits().outputs[0];
    dense = dense && input.dense();
  }
  if (dense) inputs.clear();
  return inputs;
}

void Record(const std::string& name, const CaseErrors& errors, OperatorResult& result) {
  ++result.cases;
  if (!errors.ok()) {
    result.failures.push_back(absl::StrCat(name, ": ", errors.status().message()));
    return;
  }
  TensorError worst = {"", 0};
  for (const TensorError& each : *errors) {
    if (each.error > worst.error) worst = each;
  }
  const std::string place = absl::StrCat(name, ", tensor ", worst.tensor);
  if (worst.error > result.tolerance) {
    result.failures.push_back(
        absl::StrCat(place, ": error ", worst.error, ", tolerance ", result.tolerance));
  }
  if (worst.error > result.error) {
    result.error = worst.error;
    result.worst = place;
  }
}

}  // namespace

std::map<std::string, OperatorResult> CheckDevice(
    Device& device, DataType precision, bool tf32,
    absl::FunctionRef<void(const std::string&)> starting) {
  std::map<std::string, OperatorResult> results;
  const auto check = [&](const std::string& family, const std::string& name,
                         absl::FunctionRef<CaseErrors()> compare) {
    starting(absl::StrCat(family, ".", name));
    const bool gemm = family == "convolution" || family == "linear" || family == "matmul";
    OperatorResult& result = results[family];
    result.tolerance = precision != DataType::kFloat32 ? Tolerance(precision)
                       : tf32 && gemm                  ? kTf32Tolerance
                                                       : kFp32Tolerance;
    Record(name, compare(), result);
  };

  std::vector<Case> cases = AllCases();
  for (Case& c : CasesOfManyBlocks()) cases.push_back(std::move(c));
  for (const Case& c : cases) {
    absl::StatusOr<std::vector<TensorDesc>> laid_out;
    check(c.family, c.name, [&] {
      laid_out = InputsAfterConvolution(device, precision, c);
      return CompareWithReference(device, precision, InputsOfType(c, precision), c);
    });
    if (laid_out.ok() && laid_out->empty()) continue;
    check(c.family, absl::StrCat(c.name, " after a convolution"), [&]() -> CaseErrors {
      GG_RETURN_IF_ERROR(laid_out.status());
      return CompareWithReference(device, precision, *laid_out, c);
    });
  }
  for (const double p : {0.1, 0.5, 0.9}) {
    check("dropout", absl::StrCat("probability_", p),
          [&] { return CompareDropout(device, precision, p); });
  }
  for (const LossCase& c : LossCases()) {
    check(absl::StrCat("loss ", model::LossName(c.loss.kind)), c.name,
          [&] { return CompareLossWithReference(device, precision, c); });
  }
  if (precision != DataType::kFloat32 || tf32) return results;
  for (const VectorCase& c : VectorCases()) {
    check(c.family, c.name, [&] { return CompareVectors(device, c); });
  }
  return results;
}

}  // namespace gg::kernel_test
