// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/loss_run.h"

#include <cmath>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/check/fill.h"
#include "kernels/reference/reference_device.h"

namespace gg::kernel_test {

std::vector<int32_t> Labels(int64_t samples, int64_t classes) {
  std::vector<int32_t> labels;
  for (int64_t i = 0; i < samples; ++i) labels.push_back(static_cast<int32_t>(i * 3 % classes));
  return labels;
}

absl::StatusOr<LossStep> RunLoss(Device& device, const LossRequest& request, const Tensor& logits,
                                 const std::vector<int32_t>& labels, float scale,
                                 const Tensor& float_targets) {
  const Targets targets(labels, float_targets);
  GG_ASSIGN_OR_RETURN(auto stream, device.MakeStream());
  GG_ASSIGN_OR_RETURN(auto kernel, device.PrepareLoss(request));
  const TensorDesc wanted = kernel->logits(), dense = Canonical(wanted);
  GG_ASSIGN_OR_RETURN(auto x, device.AllocateShared(wanted.bytes()));
  GG_ASSIGN_OR_RETURN(auto dx, device.AllocateShared(wanted.bytes()));
  GG_ASSIGN_OR_RETURN(auto scratch, device.AllocateShared(kernel->scratch_bytes() + 1));
  GG_ASSIGN_OR_RETURN(auto factor, device.AllocateShared(sizeof(scale)));
  for (Buffer* buffer : {x.get(), dx.get(), scratch.get()})
    std::memset(buffer->data(), kNanPoison, buffer->bytes());
  std::memcpy(factor->data(), &scale, sizeof(scale));
  const auto* of_gradient = scale == 1 ? nullptr : static_cast<const float*>(factor->data());
  GG_ASSIGN_OR_RETURN(auto in, device.PrepareReorder(dense, wanted));
  GG_RETURN_IF_ERROR(RunMove(device, *stream, *in, dense, logits.data(), wanted, x->data()));
  GG_ASSIGN_OR_RETURN(const LossResult loss, kernel->Run(*stream, x->data(), targets, of_gradient,
                                                         dx->data(), scratch->data()));
  GG_ASSIGN_OR_RETURN(const LossResult alone, kernel->Run(*stream, x->data(), targets, of_gradient,
                                                          nullptr, scratch->data()));
  if (loss.correct != alone.correct || loss.top5 != alone.top5 ||
      !(std::isnan(loss.loss_sum) || loss.loss_sum == alone.loss_sum)) {
    return absl::InternalError("without a gradient the loss is another");
  }
  LossStep step = {loss, Tensor(logits.size())};
  GG_ASSIGN_OR_RETURN(auto out, device.PrepareReorder(wanted, dense));
  GG_RETURN_IF_ERROR(
      RunMove(device, *stream, *out, wanted, dx->data(), dense, step.gradient.data()));
  return step;
}

std::vector<LossCase> LossCases() {
  const std::pair<const char*, model::Shape> shapes[] = {
      {"rows", {9, 7}}, {"one_sample", {1, 10}}, {"many_classes", {3, 40}}, {"one_class", {2, 1}}};
  std::vector<LossCase> cases;
  for (const LossOf& of : kLosses) {
    for (const auto& [name, shape] : shapes)
      cases.push_back({absl::StrCat(of.name, "_", name), of.loss, shape});
  }
  return cases;
}

Tensor LogitValues(const LossCase& c) {
  return Filled("x0", static_cast<size_t>(model::Elements(c.shape)), 4);
}

absl::StatusOr<LossOutputs> RunLossCase(Device& device, DataType precision, const LossCase& c,
                                        const Tensor& logits) {
  const LossRequest request = {
      .loss = c.loss, .logits = {.shape = c.shape, .type = precision}, .classes = c.shape[1]};
  GG_ASSIGN_OR_RETURN(LossStep step,
                      RunLoss(device, request, logits, Labels(c.shape[0], c.shape[1])));
  return LossOutputs{{static_cast<float>(step.loss.loss_sum / static_cast<double>(c.shape[0]))},
                     std::move(step.gradient)};
}

absl::StatusOr<std::vector<TensorError>> CompareLossWithReference(Device& device,
                                                                  DataType precision,
                                                                  const LossCase& c) {
  const auto reference = MakeReferenceDevice();
  Values values;
  values.inputs = {LogitValues(c)};
  GG_ASSIGN_OR_RETURN(values, Rounded(*reference, values, precision));
  GG_ASSIGN_OR_RETURN(const LossOutputs got, RunLossCase(device, precision, c, values.inputs[0]));
  GG_ASSIGN_OR_RETURN(const LossOutputs want,
                      RunLossCase(*reference, DataType::kFloat32, c, values.inputs[0]));
  return std::vector<TensorError>{{"loss", ErrorAgainst(want.mean, got.mean)},
                                  {"dx0", ErrorAgainst(want.gradient, got.gradient)}};
}

}  // namespace gg::kernel_test
