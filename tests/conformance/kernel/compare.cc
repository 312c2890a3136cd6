// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/kernel/compare.h"

#include <algorithm>
#include <limits>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "model/ops/elementwise.h"

namespace gg::kernel_test {
namespace {

struct NamedTensor {
  std::string name;
  ConstFlat values;
};

std::vector<NamedTensor> Named(const model::OpDesc& desc, const StepResult& step) {
  std::vector<NamedTensor> tensors = {{"y", step.output}};
  for (size_t i = 0; i < step.input_gradients.size(); ++i) {
    tensors.push_back({absl::StrCat("dx", i), step.input_gradients[i]});
  }
  for (size_t i = 0; i < step.parameter_gradients.size(); ++i) {
    tensors.push_back({"d" + desc.parameters[i].name, step.parameter_gradients[i]});
  }
  for (size_t i = 0; i < step.buffers.size(); ++i) {
    tensors.push_back({desc.buffers[i].name, step.buffers[i]});
  }
  return tensors;
}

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

// With the running values that the step has left.
absl::StatusOr<Tensor> InferAfter(KernelRun& run, Values values, const StepResult& step) {
  values.buffers = step.buffers;
  GG_ASSIGN_OR_RETURN(StepResult inference, run.Infer(values));
  return std::move(inference.output);
}

}  // namespace

const std::map<std::string, GoldenCase>& GoldenFamily(const std::string& family) {
  static auto* const families = new std::map<std::string, std::map<std::string, GoldenCase>>;
  const auto found = families->find(family);
  if (found != families->end()) return found->second;
  return (*families)[family] =
             ReadGoldens(std::string(GG_KERNEL_TESTDATA) + "/" + family + ".golden");
}

double Tolerance(DataType precision) {
  switch (precision) {
    case DataType::kFloat32:
      return 1e-5;
    case DataType::kBfloat16:
      return 4e-2;
    case DataType::kFloat16:
      return 5e-3;
  }
  return 0;
}

absl::StatusOr<Values> Rounded(Device& device, const Values& values, DataType precision) {
  Values rounded = values;
  GG_ASSIGN_OR_RETURN(auto stream, device.MakeStream());
  std::vector<Tensor*> tensors = {&rounded.output_gradient};
  for (Tensor& input : rounded.inputs) tensors.push_back(&input);
  for (Tensor* tensor : tensors) {
    if (tensor->empty()) continue;
    const TensorDesc full = {.shape = {static_cast<int64_t>(tensor->size())}};
    const TensorDesc low = {.shape = full.shape, .type = precision};
    GG_ASSIGN_OR_RETURN(auto down, device.PrepareReorder(full, low));
    GG_ASSIGN_OR_RETURN(auto up, device.PrepareReorder(low, full));
    Tensor between(tensor->size());  // at least as large as any type needs
    GG_RETURN_IF_ERROR(RunMove(device, *stream, *down, full, tensor->data(), low, between.data()));
    GG_RETURN_IF_ERROR(RunMove(device, *stream, *up, low, between.data(), full, tensor->data()));
  }
  return rounded;
}

std::vector<TensorError> CompareSteps(const Case& c, const StepResult& want,
                                      const StepResult& got) {
  const model::OpDesc desc = c.Describe();
  const std::vector<NamedTensor> wanted = Named(desc, want), gotten = Named(desc, got);
  if (wanted.size() != gotten.size()) {
    return {{"number of tensors", std::numeric_limits<double>::infinity()}};
  }
  std::vector<TensorError> errors;
  for (size_t i = 0; i < wanted.size(); ++i) {
    errors.push_back({wanted[i].name, ErrorAgainst(wanted[i].values, gotten[i].values)});
  }
  return errors;
}

std::vector<TensorDesc> InputsOfType(const Case& c, DataType type) {
  std::vector<TensorDesc> inputs;
  for (const CaseInput& input : c.inputs) {
    inputs.push_back(
        {.shape = input.shape, .type = input.whole_below > 0 ? DataType::kFloat32 : type});
  }
  return inputs;
}

absl::StatusOr<std::vector<TensorError>> CompareCase(Device& device, DataType precision,
                                                     DataType input_type, const Case& c) {
  Values values = ValuesOf(c);
  if (precision != DataType::kFloat32) {
    GG_ASSIGN_OR_RETURN(values, Rounded(device, values, precision));
  }
  GG_ASSIGN_OR_RETURN(
      auto run,
      KernelRun::Make(device, c, {.precision = precision, .inputs = InputsOfType(c, input_type)}));
  GG_ASSIGN_OR_RETURN(const StepResult got, run->Step(values));
  const bool infers = !got.buffers.empty();
  Tensor inference;
  if (infers) {
    GG_ASSIGN_OR_RETURN(inference, InferAfter(*run, values, got));
  }
  if (precision == DataType::kFloat32) {
    return AgainstPyTorch(c, got, infers ? &inference : nullptr);
  }
  GG_ASSIGN_OR_RETURN(auto reference, MakeDevice("reference", {}));
  GG_ASSIGN_OR_RETURN(auto truth, KernelRun::Make(*reference, c, {}));
  GG_ASSIGN_OR_RETURN(const StepResult want, truth->Step(values));
  std::vector<TensorError> errors = CompareSteps(c, want, got);
  if (infers) {
    GG_ASSIGN_OR_RETURN(const Tensor wanted, InferAfter(*truth, values, want));
    errors.push_back({"inference", ErrorAgainst(wanted, inference)});
  }
  return errors;
}

Case DropoutCase(double probability, model::Shape shape) {
  return {"dropout",
          "test",
          std::make_shared<model::Dropout>(model::DropoutOptions{probability}),
          {{std::move(shape)}}};
}

StepResult DroppedOut(double probability, const Values& values, const RunOptions& options,
                      uint64_t step) {
  StepResult want;
  want.output = values.inputs[0];
  want.input_gradients = {values.output_gradient};
  Rng rng(options.seed, options.random_stream, step);
  const float scale = static_cast<float>(1 / (1 - probability));
  for (size_t i = 0; i < want.output.size(); ++i) {
    const float factor = rng.Uniform() < static_cast<float>(probability) ? 0.0f : scale;
    want.output[i] *= factor;
    want.input_gradients[0][i] *= factor;
  }
  return want;
}

absl::StatusOr<std::vector<TensorError>> CompareDropout(Device& device, DataType precision,
                                                        double probability) {
  const Case c = DropoutCase(probability, {2, 5, 3, 7});
  GG_ASSIGN_OR_RETURN(const Values values, Rounded(device, ValuesOf(c), precision));
  const RunOptions options = {.precision = precision, .inputs = InputsOfType(c, precision)};
  GG_ASSIGN_OR_RETURN(auto run, KernelRun::Make(device, c, options));
  GG_ASSIGN_OR_RETURN(const StepResult got, run->Step(values));
  return CompareSteps(c, DroppedOut(probability, values, options, 0), got);
}

}  // namespace gg::kernel_test
