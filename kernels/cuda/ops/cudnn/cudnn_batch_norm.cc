// SPDX-License-Identifier: Apache-2.0
//
// Batch normalisation by cuDNN, statistics in fp32. Its factor of the running values is the op's momentum, and its running
// variance the unbiased one. Not its persistent mode, which may overflow unseen. Never in place, which cuDNN does not promise.
// State: mean and 1 / deviation of the batch. Scratch (backward): dx where nobody wants it, for cuDNN always writes one.
#include <utility>

#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "model/ops/normalization.h"

namespace gg::cuda {
namespace {

constexpr cudnnBatchNormMode_t kByChannel = CUDNN_BATCHNORM_SPATIAL;
// The largest batch that PyTorch gives to cuDNN's inference.
constexpr int64_t kMostSamples = 65535;

class CudnnBatchNormKernel final : public CudaKernel {
 public:
  CudnnBatchNormKernel(const CudaRequest& made_from, TensorDescriptor images,
                       TensorDescriptor channels)
      : CudaKernel(made_from),
        options_(As<model::BatchNorm>(made_from).options),
        images_(std::move(images)),
        channels_(std::move(channels)) {
    KeepInput(0);
    if (training()) {
      traits_.state_bytes = 2 * statistic_bytes();
      if (!wants(0)) traits_.backward_scratch_bytes = traits_.inputs[0].bytes();
    }
    traits_.implementation = "cuDNN";
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass pass) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    const float *weight = m.parameters[0].data(), *bias = m.parameters[1].data();
    float *running_mean = m.buffers[0].data(), *running_variance = m.buffers[1].data();
    if (pass == Pass::kInfer) {
      GG_CUDA_CALL(libraries().cudnn.cudnnBatchNormalizationForwardInference, handle, kByChannel,
                   &kOne, &kZero, images_.get(), m.inputs[0], images_.get(), m.outputs[0],
                   channels_.get(), weight, bias, running_mean, running_variance, options_.epsilon);
      return absl::OkStatus();
    }
    GG_CUDA_CALL(libraries().cudnn.cudnnBatchNormalizationForwardTraining, handle, kByChannel,
                 &kOne, &kZero, images_.get(), m.inputs[0], images_.get(), m.outputs[0],
                 channels_.get(), weight, bias, options_.momentum, running_mean, running_variance,
                 options_.epsilon, m.state, InverseDeviation(m));
    return absl::OkStatus();
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr && wants(0)) {
      return absl::InvalidArgumentError("the input's gradient is wanted, but has no memory");
    }
    GG_CUDA_CALL(libraries().cudnn.cudnnBatchNormalizationBackward, handle, kByChannel, &kOne,
                 &kZero, &kOne, &kZero, images_.get(), m.inputs[0], images_.get(),
                 m.output_gradients[0], images_.get(), dx != nullptr ? dx : m.scratch,
                 channels_.get(), m.parameters[0].data(), m.parameter_gradients[0].data(),
                 m.parameter_gradients[1].data(), options_.epsilon, m.state, InverseDeviation(m));
    return absl::OkStatus();
  }

 private:
  size_t statistic_bytes() const {
    return Aligned(static_cast<size_t>(input_shape()[1]) * sizeof(float));
  }
  void* InverseDeviation(const KernelMemory& m) const {
    return static_cast<char*>(m.state) + statistic_bytes();
  }

  const model::BatchNormOptions options_;
  const TensorDescriptor images_, channels_;
};

// Images of one pixel are channels last as well, for which cuDNN has other kernels; PyTorch keeps vectors from it, too.
bool BatchNormSuits(const CudaRequest& made_from) {
  const auto [batch, channels, height, width] = AsImages(made_from.request.inputs[0].shape);
  return batch <= kMostSamples && height * width > 1 &&
         As<model::BatchNorm>(made_from).options.epsilon >= CUDNN_BN_MIN_EPSILON;
}

MadeKernel MakeCudnnBatchNorm(const CudaRequest& made_from) {
  const CudnnTable& cudnn = made_from.shared->libraries->cudnn;
  const model::Shape& shape = made_from.request.inputs[0].shape;
  GG_ASSIGN_OR_RETURN(auto images, DescribeTensor(cudnn, made_from.request.precision,
                                                  AsImages(shape), made_from.channels_last));
  GG_ASSIGN_OR_RETURN(auto channels,
                      DescribeTensor(cudnn, DataType::kFloat32, {1, shape[1], 1, 1}));
  return std::make_unique<CudnnBatchNormKernel>(made_from, std::move(images), std::move(channels));
}

}  // namespace

const CudnnOp kCudnnBatchNorm = {BatchNormSuits, MakeCudnnBatchNorm};

}  // namespace gg::cuda
