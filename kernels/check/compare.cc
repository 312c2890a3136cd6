// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/compare.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "kernels/reference/reference_device.h"
#include "model/ops/elementwise.h"

namespace gg::kernel_test {

std::vector<NamedTensor> Named(const model::OpDesc& desc, const StepResult& step) {
  std::vector<NamedTensor> tensors = {{"y", step.output}};
  for (size_t i = 0; i < step.input_gradients.size(); ++i) {
    tensors.push_back({absl::StrCat("dx", i), step.input_gradients[i]});
  }
  for (size_t i = 0; i < step.parameter_gradients.size(); ++i) {
    tensors.push_back({absl::StrCat("d", desc.parameters[i].name), step.parameter_gradients[i]});
  }
  for (size_t i = 0; i < step.buffers.size(); ++i) {
    tensors.push_back({desc.buffers[i].name, step.buffers[i]});
  }
  return tensors;
}

absl::StatusOr<CaseOutputs> RunCase(Device& device, const Case& c, const RunOptions& options,
                                    const Values& values) {
  GG_ASSIGN_OR_RETURN(auto run, KernelRun::Make(device, c, options));
  CaseOutputs outputs;
  GG_ASSIGN_OR_RETURN(outputs.step, run->Step(values));
  if (outputs.step.buffers.empty()) return outputs;
  Values after = values;
  after.buffers = outputs.step.buffers;
  GG_ASSIGN_OR_RETURN(StepResult inference, run->Infer(after));
  outputs.inference = std::move(inference.output);
  return outputs;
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

absl::StatusOr<std::vector<TensorError>> CompareWithReference(Device& device, DataType precision,
                                                              std::vector<TensorDesc> inputs,
                                                              const Case& c) {
  const auto reference = MakeReferenceDevice();
  // Not by `device`: if it lost the values, both sides would agree on zeros.
  GG_ASSIGN_OR_RETURN(const Values values, Rounded(*reference, ValuesOf(c), precision));
  // As in a model, whose parameters are aligned to a float only.
  const RunOptions options = {
      .precision = precision, .inputs = std::move(inputs), .parameters_off = 1};
  GG_ASSIGN_OR_RETURN(const CaseOutputs got, RunCase(device, c, options, values));
  GG_ASSIGN_OR_RETURN(const CaseOutputs want, RunCase(*reference, c, {}, values));
  std::vector<TensorError> errors = CompareSteps(c, want.step, got.step);
  if (!want.inference.empty()) {
    errors.push_back({"inference", ErrorAgainst(want.inference, got.inference)});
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
  GG_ASSIGN_OR_RETURN(const Values values, Rounded(*MakeReferenceDevice(), ValuesOf(c), precision));
  const RunOptions options = {.precision = precision, .inputs = InputsOfType(c, precision)};
  GG_ASSIGN_OR_RETURN(auto run, KernelRun::Make(device, c, options));
  GG_ASSIGN_OR_RETURN(const StepResult got, run->Step(values));
  return CompareSteps(c, DroppedOut(probability, values, options, 0), got);
}

}  // namespace gg::kernel_test
