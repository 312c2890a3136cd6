// SPDX-License-Identifier: Apache-2.0
//
// Pooling by cuDNN: windows without holes, the same padding on opposite sides. It computes as many windows as the output has
// pixels, so that the one over the edge (ceil_mode) needs nothing else. Of its two maxima the one whose gradient is added up
// without atomics; that finds the winners again, from input and output.
#include <utility>

#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/reference/ops/pool_window.h"
#include "model/ops/pooling.h"

namespace gg::cuda {
namespace {

struct PoolDescriptors {
  Descriptor<cudnnPoolingDescriptor_t> pooling;
  TensorDescriptor x, y;
};

reference::PoolWindow WindowOf(const CudaRequest& made_from) {
  return {As<model::Pool>(made_from).options, made_from.request.inputs[0].shape,
          made_from.desc.outputs[0]};
}

cudnnPoolingMode_t PoolingModeOf(const CudaRequest& made_from) {
  const model::PoolOptions& options = As<model::Pool>(made_from).options;
  if (options.kind == model::PoolOptions::kMax) return CUDNN_POOLING_MAX_DETERMINISTIC;
  return options.count_include_pad ? CUDNN_POOLING_AVERAGE_COUNT_INCLUDE_PADDING
                                   : CUDNN_POOLING_AVERAGE_COUNT_EXCLUDE_PADDING;
}

class CudnnPoolKernel final : public CudaKernel {
 public:
  CudnnPoolKernel(const CudaRequest& made_from, PoolDescriptors descriptors)
      : CudaKernel(made_from),
        max_(PoolingModeOf(made_from) == CUDNN_POOLING_MAX_DETERMINISTIC),
        of_(std::move(descriptors)) {
    if (max_) {
      KeepInput(0);
      KeepOutput();
    }
    traits_.implementation = "cuDNN";
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_CUDA_CALL(libraries().cudnn.cudnnPoolingForward, handle, of_.pooling.get(), &kOne,
                 of_.x.get(), m.inputs[0], &kZero, of_.y.get(), m.outputs[0]);
    return absl::OkStatus();
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    const void* const dy = m.output_gradients[0];
    // The gradient of a mean depends on neither x nor y: any memory of their sizes serves.
    GG_CUDA_CALL(libraries().cudnn.cudnnPoolingBackward, handle, of_.pooling.get(), &kOne,
                 of_.y.get(), max_ ? m.outputs[0] : dy, of_.y.get(), dy, of_.x.get(),
                 max_ ? m.inputs[0] : dx, &kZero, of_.x.get(), dx);
    return absl::OkStatus();
  }

 private:
  const bool max_;
  const PoolDescriptors of_;
};

bool PoolSuits(const CudaRequest& made_from) {
  const reference::PoolWindow w = WindowOf(made_from);
  const bool counts_padding =
      PoolingModeOf(made_from) == CUDNN_POOLING_AVERAGE_COUNT_INCLUDE_PADDING;
  for (int d = 0; d < 2; ++d) {
    if (w.dilation[d] != 1 || w.pad_before[d] != w.pad_after[d]) return false;
    const int64_t padded = w.in[d] + 2 * w.pad_before[d];
    if (!FitsCudnn({padded + w.stride[d]})) return false;  // places are ints, too
    // cuDNN divides by the whole window, the op only by its part inside image and padding.
    if (counts_padding && (w.out[d] - 1) * w.stride[d] + w.kernel[d] > padded) return false;
  }
  return true;
}

MadeKernel MakeCudnnPool(const CudaRequest& made_from) {
  const CudnnTable& cudnn = made_from.shared->libraries->cudnn;
  const KernelRequest& request = made_from.request;
  const reference::PoolWindow w = WindowOf(made_from);
  PoolDescriptors of;
  GG_ASSIGN_OR_RETURN(
      of.pooling, Descriptor<cudnnPoolingDescriptor_t>::Make(cudnn.cudnnCreatePoolingDescriptor,
                                                             cudnn.cudnnDestroyPoolingDescriptor));
  GG_CUDA_CALL(cudnn.cudnnSetPooling2dDescriptor, of.pooling.get(), PoolingModeOf(made_from),
               CUDNN_PROPAGATE_NAN, static_cast<int>(w.kernel[0]), static_cast<int>(w.kernel[1]),
               static_cast<int>(w.pad_before[0]), static_cast<int>(w.pad_before[1]),
               static_cast<int>(w.stride[0]), static_cast<int>(w.stride[1]));
  GG_ASSIGN_OR_RETURN(of.x,
                      DescribeTensor(cudnn, request.precision, AsImages(request.inputs[0].shape),
                                     made_from.channels_last));
  GG_ASSIGN_OR_RETURN(of.y,
                      DescribeTensor(cudnn, request.precision, AsImages(made_from.desc.outputs[0]),
                                     made_from.channels_last));
  return std::make_unique<CudnnPoolKernel>(made_from, std::move(of));
}

}  // namespace

const CudnnOp kCudnnPool = {PoolSuits, MakeCudnnPool};

}  // namespace gg::cuda
