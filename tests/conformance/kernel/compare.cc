// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/kernel/compare.h"

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::kernel_test {
namespace {

absl::StatusOr<std::vector<TensorError>> AgainstPyTorch(const Case& c, const StepResult& step,
                                                        const Tensor* inference) {
  const auto& family = GoldenFamily(c.family);
  const auto found = family.find(c.name);
  if (found == family.end()) {
    return absl::NotFoundError(
        absl::StrCat("no golden case ", c.FullName(), ": run scripts/goldens-pytorch"));
  }
  std::vector<NamedTensor> tensors = Named(c.Describe(), step);
  if (inference != nullptr) tensors.push_back({"inference", *inference});
  std::vector<TensorError> errors;
  for (const NamedTensor& tensor : tensors) {
    const auto want = found->second.find(tensor.name);
    if (want != found->second.end()) {
      errors.push_back({tensor.name, ErrorAgainst(want->second, tensor.values)});
    } else if (c.family != "embedding" || tensor.name != "dx0") {  // an embedding's input has none
      return absl::NotFoundError(
          absl::StrCat("golden case ", c.FullName(), " has no tensor ", tensor.name));
    }
  }
  return errors;
}

}  // namespace

const std::map<std::string, GoldenCase>& GoldenFamily(const std::string& family) {
  static auto* const families = new std::map<std::string, std::map<std::string, GoldenCase>>;
  const auto found = families->find(family);
  if (found != families->end()) return found->second;
  return (*families)[family] =
             ReadGoldens(std::string(GG_KERNEL_TESTDATA) + "/" + family + ".golden");
}

absl::StatusOr<std::vector<TensorError>> CompareCase(Device& device, DataType precision,
                                                     DataType input_type, const Case& c) {
  const std::vector<TensorDesc> inputs = InputsOfType(c, input_type);
  if (precision != DataType::kFloat32) return CompareWithReference(device, precision, inputs, c);
  GG_ASSIGN_OR_RETURN(const CaseOutputs got, RunCase(device, c, {.inputs = inputs}, ValuesOf(c)));
  return AgainstPyTorch(c, got.step, got.inference.empty() ? nullptr : &got.inference);
}

absl::StatusOr<std::vector<TensorError>> CompareLoss(Device& device, DataType precision,
                                                     const LossCase& c) {
  if (precision != DataType::kFloat32) return CompareLossWithReference(device, precision, c);
  GG_ASSIGN_OR_RETURN(const LossOutputs got, RunLossCase(device, precision, c, LogitValues(c)));
  const std::string name = "loss";  // for GCC 13, which suspects a reference into a temporary
  const auto& family = GoldenFamily(name);
  const auto golden = family.find(c.name);
  if (golden == family.end()) {
    return absl::NotFoundError(
        absl::StrCat("no golden case loss.", c.name, ": run scripts/goldens-pytorch"));
  }
  return std::vector<TensorError>{{"loss", ErrorAgainst(golden->second.at("loss"), got.mean)},
                                  {"dx0", ErrorAgainst(golden->second.at("dx0"), got.gradient)}};
}

}  // namespace gg::kernel_test
