// SPDX-License-Identifier: Apache-2.0
#include "kernels/kernel_checks.h"

#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

template <typename... Parts>
absl::Status Refused(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Words are put together for errors only: these checks run in every step.
absl::Status CheckCount(absl::string_view what, size_t got, size_t want) {
  if (got == want) return absl::OkStatus();
  return Refused(got, " ", what, "s given, it has ", want);
}

absl::Status CheckThere(absl::string_view what, const void* memory, size_t bytes) {
  if (memory != nullptr || bytes == 0) return absl::OkStatus();
  return Refused(what, " is null, needs ", bytes, " bytes");
}

// Parameters, their gradients or buffers, by `descs`.
template <typename Desc>
absl::Status CheckFlats(absl::string_view what, const std::vector<Desc>& descs,
                        absl::Span<const Flat> given) {
  GG_RETURN_IF_ERROR(CheckCount(what, given.size(), descs.size()));
  for (size_t i = 0; i < descs.size(); ++i) {
    const int64_t floats = model::Elements(descs[i].shape);
    if (static_cast<int64_t>(given[i].size()) == floats) continue;
    return Refused(what, " ", descs[i].name, " has ", given[i].size(), " floats, must be ", floats);
  }
  return absl::OkStatus();
}

template <typename Pointer>
absl::Status CheckTensors(absl::string_view what, const std::vector<TensorDesc>& descs,
                          absl::Span<Pointer const> given, const std::vector<bool>* needed) {
  GG_RETURN_IF_ERROR(CheckCount(what, given.size(), descs.size()));
  for (size_t i = 0; i < descs.size(); ++i) {
    if (given[i] != nullptr || (needed != nullptr && !(*needed)[i])) continue;
    return Refused(what, " ", i, " is null, needs ", descs[i].Text());
  }
  return absl::OkStatus();
}

absl::Status CheckBackward(const KernelTraits& traits, const model::OpDesc& desc,
                           const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(CheckTensors("input", traits.inputs, memory.inputs, &traits.keeps_input));
  GG_RETURN_IF_ERROR(CheckTensors("output", traits.outputs, memory.outputs, &traits.keeps_output));
  GG_RETURN_IF_ERROR(
      CheckCount("output gradient", memory.output_gradients.size(), traits.outputs.size()));
  GG_RETURN_IF_ERROR(
      CheckCount("input gradient", memory.input_gradients.size(), traits.inputs.size()));
  GG_RETURN_IF_ERROR(
      CheckFlats("gradient of parameter", desc.parameters, memory.parameter_gradients));
  return CheckThere("scratch", memory.scratch, traits.backward_scratch_bytes);
}

}  // namespace

absl::StatusOr<model::OpDesc> DescribeRequest(const KernelRequest& request) {
  if (request.op == nullptr) return Refused("a kernel is asked for without an op");
  const size_t wants = request.wants_gradient.size();
  if (wants != 0 && wants != request.inputs.size()) {
    return Refused(request.op->kind(), ": wants_gradient has ", wants, " entries for ",
                   request.inputs.size(), " inputs, must be empty or one for each");
  }
  std::vector<model::Shape> shapes;
  for (const TensorDesc& input : request.inputs) shapes.push_back(input.shape);
  model::Shape addend;
  if (request.adds_input) {
    if (shapes.empty()) return Refused(RequestName(request), ": there is no input to add");
    addend = std::move(shapes.back());
    shapes.pop_back();
  }
  auto desc = request.op->Describe(shapes);
  if (!desc.ok()) return Annotate(desc.status(), request.op->kind());
  if (request.adds_input && desc->outputs[0] != addend) {
    return Refused(RequestName(request), ": adds ", model::ToString(addend), " to ",
                   model::ToString(desc->outputs[0]), ", the shapes must be equal");
  }
  return desc;
}

absl::Status CheckVariance(const KernelRequest& request) {
  const model::Shape& in = request.inputs[0].shape;
  if (!request.training || model::Elements(in) != in[1]) return absl::OkStatus();
  return Refused("batch_norm: its input ", model::ToString(in),
                 " has one value per channel, which has no variance: a training batch needs at "
                 "least two samples, or images of more than one pixel");
}

absl::Status RefuseAddition(const KernelRequest& request) {
  if (!request.adds_input) return absl::OkStatus();
  return absl::UnimplementedError(
      absl::StrCat(RequestName(request), ": not as one kernel, add on its own"));
}

absl::Status RefuseActivation(const KernelRequest& request) {
  return absl::UnimplementedError(
      absl::StrCat(RequestName(request), ": not as one kernel, prepare the activation on its own"));
}

absl::Status CheckMemory(const KernelTraits& traits, const model::OpDesc& desc, Pass pass,
                         const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(CheckFlats("parameter", desc.parameters, memory.parameters));
  GG_RETURN_IF_ERROR(CheckThere("packed", memory.packed, traits.packed_bytes));
  if (pass == Pass::kLoad) return absl::OkStatus();
  if (pass != Pass::kInfer) {
    GG_RETURN_IF_ERROR(CheckThere("state", memory.state, traits.state_bytes));
  }
  if (pass == Pass::kBackward) return CheckBackward(traits, desc, memory);
  GG_RETURN_IF_ERROR(CheckTensors("input", traits.inputs, memory.inputs, nullptr));
  GG_RETURN_IF_ERROR(CheckTensors("output", traits.outputs, memory.outputs, nullptr));
  GG_RETURN_IF_ERROR(CheckFlats("buffer", desc.buffers, memory.buffers));
  return CheckThere("scratch", memory.scratch, traits.forward_scratch_bytes);
}

absl::Status CheckLossRequest(const LossRequest& request) {
  const model::Shape& shape = request.logits.shape;
  GG_RETURN_IF_ERROR(model::CheckShape(shape, "loss: the shape of its logits"));
  if (shape.empty() || request.classes < 1 ||
      model::Elements(shape) / shape[0] != request.classes) {
    return absl::InvalidArgumentError(
        absl::StrCat("loss: logits ", model::ToString(shape), " for ", request.classes,
                     " classes: must be the batch and one for each class"));
  }
  const double smoothing = request.loss.label_smoothing;
  if (!(smoothing >= 0 && smoothing < 1)) {
    return absl::InvalidArgumentError(
        absl::StrCat("loss: label_smoothing is ", smoothing, ", must be at least 0 and below 1"));
  }
  if (!std::isfinite(request.weight)) {
    return absl::InvalidArgumentError(
        absl::StrCat("loss: weight is ", request.weight, ", must be finite"));
  }
  return absl::OkStatus();
}

absl::Status CheckTargets(const LossRequest& request, Targets targets) {
  const absl::Span<const int32_t> labels = targets.labels;
  const int64_t samples = request.logits.shape[0], classes = request.classes;
  if (labels.empty() || static_cast<int64_t>(labels.size()) > samples) {
    return absl::InvalidArgumentError(absl::StrCat(
        "loss: ", labels.size(), " labels, must be 1 to ", samples, ", one for each sample"));
  }
  if (!targets.values.empty()) {
    if (request.loss.kind == model::Loss::kSoftmaxCrossEntropy) {
      return absl::InvalidArgumentError(
          "loss: softmax-cross-entropy needs class labels, but the data has float targets: set "
          "spec.model.loss to mean-squared-error or binary-cross-entropy");
    }
    if (targets.values.size() == labels.size() * static_cast<size_t>(classes))
      return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("loss: ", targets.values.size(), " float targets for ", labels.size(),
                     " samples, must be ", classes, " for each sample"));
  }
  for (size_t i = 0; i < labels.size(); ++i) {
    if (labels[i] >= 0 && labels[i] < classes) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("loss: label ", labels[i], " of sample ", i, " of the batch is outside 0 .. ",
                     classes - 1, ": check the data set and the number of classes"));
  }
  return absl::OkStatus();
}

absl::Status CheckMove(absl::string_view what, const TensorDesc& from, const TensorDesc& to) {
  if (from.shape != to.shape || !from.dense() || !to.dense()) {
    return Refused(what, " of ", from.Text(), " to ", to.Text(),
                   ": must be of one shape, and dense where the device has no layouts of its own");
  }
  return model::CheckShape(from.shape, "reorder: the shape of its tensor");
}

std::string RequestName(const KernelRequest& request) {
  return absl::StrCat(std::string(request.op->kind()), request.adds_input ? " + add" : "",
                      request.activation == nullptr ? "" : " + ",
                      request.activation == nullptr ? "" : request.activation->Text());
}

}  // namespace gg
