// SPDX-License-Identifier: Apache-2.0
//
// The functions of single elements that cuDNN has, with NaN that passes; in place as the own kernels are.
//
// The two that have corners take their gradient from the own kernel: the op lets it pass at NaN and stops it at the corners, as
// PyTorch does, and cuDNN does not say what it does there.
#include <cmath>
#include <optional>
#include <utility>

#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/cuda/ops/factories.h"
#include "model/ops/elementwise.h"

namespace gg::cuda {
namespace {

using ActivationDescriptor = Descriptor<cudnnActivationDescriptor_t>;

std::optional<cudnnActivationMode_t> ActivationModeOf(const CudaRequest& made_from) {
  using Options = model::UnaryOptions;
  const Options& options = As<model::Unary>(made_from).options;
  switch (options.kind) {
    case Options::kRelu:
      return CUDNN_ACTIVATION_RELU;
    case Options::kSigmoid:
      return CUDNN_ACTIVATION_SIGMOID;
    case Options::kTanh:
      return CUDNN_ACTIVATION_TANH;
    case Options::kSilu:
      return CUDNN_ACTIVATION_SWISH;
    case Options::kClip:
      if (options.a != 0 || !std::isfinite(options.b)) return std::nullopt;
      return CUDNN_ACTIVATION_CLIPPED_RELU;
    default:
      return std::nullopt;
  }
}

class CudnnActivationKernel final : public CudaKernel {
 public:
  // `own` computes the gradient, unless it is null.
  CudnnActivationKernel(const CudaRequest& made_from, ActivationDescriptor activation,
                        TensorDescriptor elements, std::unique_ptr<Kernel> own)
      : CudaKernel(made_from),
        activation_(std::move(activation)),
        elements_(std::move(elements)),
        own_(std::move(own)) {
    if (own_ != nullptr) {
      traits_ = own_->traits();
      traits_.implementation = "cuDNN, own backward";
      return;
    }
    KeepOutput();
    if (ActivationModeOf(made_from) == CUDNN_ACTIVATION_SWISH) KeepInput(0);
    traits_.forward_in_place = !traits_.keeps_input[0];
    traits_.backward_in_place = training();
    traits_.implementation = "cuDNN";
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_CUDA_CALL(libraries().cudnn.cudnnActivationForward, handle, activation_.get(), &kOne,
                 elements_.get(), m.inputs[0], &kZero, elements_.get(), m.outputs[0]);
    return absl::OkStatus();
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    if (own_ != nullptr) return own_->Backward(stream, m);
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    // Where the slope is a function of y, that stands for x, as it does after a forward pass in place.
    const void* const x = traits_.keeps_input[0] ? m.inputs[0] : m.outputs[0];
    GG_CUDA_CALL(libraries().cudnn.cudnnActivationBackward, handle, activation_.get(), &kOne,
                 elements_.get(), m.outputs[0], elements_.get(), m.output_gradients[0],
                 elements_.get(), x, &kZero, elements_.get(), dx);
    return absl::OkStatus();
  }

 private:
  const ActivationDescriptor activation_;
  const TensorDescriptor elements_;
  const std::unique_ptr<Kernel> own_;
};

bool ActivationSuits(const CudaRequest& made_from) {
  return ActivationModeOf(made_from).has_value();
}

MadeKernel MakeCudnnActivation(const CudaRequest& made_from) {
  const CudnnTable& cudnn = made_from.shared->libraries->cudnn;
  const KernelRequest& request = made_from.request;
  const cudnnActivationMode_t mode = *ActivationModeOf(made_from);
  const bool clips = mode == CUDNN_ACTIVATION_CLIPPED_RELU;
  GG_ASSIGN_OR_RETURN(auto activation,
                      ActivationDescriptor::Make(cudnn.cudnnCreateActivationDescriptor,
                                                 cudnn.cudnnDestroyActivationDescriptor));
  GG_CUDA_CALL(cudnn.cudnnSetActivationDescriptor, activation.get(), mode, CUDNN_PROPAGATE_NAN,
               clips ? As<model::Unary>(made_from).options.b : 0);
  if (mode == CUDNN_ACTIVATION_SWISH) {
    GG_CUDA_CALL(cudnn.cudnnSetActivationDescriptorSwishBeta, activation.get(), 1);
  }
  GG_ASSIGN_OR_RETURN(auto elements,
                      DescribeTensor(cudnn, request.precision,
                                     {1, 1, 1, model::Elements(request.inputs[0].shape)}));
  std::unique_ptr<Kernel> own;
  if (request.training && (clips || mode == CUDNN_ACTIVATION_RELU)) {
    GG_ASSIGN_OR_RETURN(own, MakeUnary(made_from));
  }
  return std::make_unique<CudnnActivationKernel>(made_from, std::move(activation),
                                                 std::move(elements), std::move(own));
}

}  // namespace

const CudnnOp kCudnnActivation = {ActivationSuits, MakeCudnnActivation};

}  // namespace gg::cuda
