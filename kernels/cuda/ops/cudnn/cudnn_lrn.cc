// SPDX-License-Identifier: Apache-2.0
//
// Local response normalisation by cuDNN, which divides alpha by the window's size as the op does. Backward reads input and
// output. Never in place, which cuDNN does not promise.
#include <utility>

#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "model/ops/normalization.h"

namespace gg::cuda {
namespace {

using LrnDescriptor = Descriptor<cudnnLRNDescriptor_t>;

class CudnnLrnKernel final : public CudaKernel {
 public:
  CudnnLrnKernel(const CudaRequest& made_from, LrnDescriptor lrn, TensorDescriptor images)
      : CudaKernel(made_from), lrn_(std::move(lrn)), images_(std::move(images)) {
    KeepInput(0);
    KeepOutput();
    traits_.implementation = "cuDNN";
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_CUDA_CALL(libraries().cudnn.cudnnLRNCrossChannelForward, handle, lrn_.get(),
                 CUDNN_LRN_CROSS_CHANNEL_DIM1, &kOne, images_.get(), m.inputs[0], &kZero,
                 images_.get(), m.outputs[0]);
    return absl::OkStatus();
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_CUDA_CALL(libraries().cudnn.cudnnLRNCrossChannelBackward, handle, lrn_.get(),
                 CUDNN_LRN_CROSS_CHANNEL_DIM1, &kOne, images_.get(), m.outputs[0], images_.get(),
                 m.output_gradients[0], images_.get(), m.inputs[0], &kZero, images_.get(), dx);
    return absl::OkStatus();
  }

 private:
  const LrnDescriptor lrn_;
  const TensorDescriptor images_;
};

// An even window has its extra channel after the centre in cuDNN, before it in the op. And cuDNN may round alpha, beta and the
// bias to the type of the tensors, which in 16 bits makes another op of it.
bool LrnSuits(const CudaRequest& made_from) {
  const model::LrnOptions& options = As<model::Lrn>(made_from).options;
  return made_from.request.precision == DataType::kFloat32 && options.size % 2 == 1 &&
         options.size <= CUDNN_LRN_MAX_N && options.bias >= CUDNN_LRN_MIN_K &&
         options.beta >= CUDNN_LRN_MIN_BETA;
}

MadeKernel MakeCudnnLrn(const CudaRequest& made_from) {
  const CudnnTable& cudnn = made_from.shared->libraries->cudnn;
  const model::LrnOptions& options = As<model::Lrn>(made_from).options;
  GG_ASSIGN_OR_RETURN(auto lrn, LrnDescriptor::Make(cudnn.cudnnCreateLRNDescriptor,
                                                    cudnn.cudnnDestroyLRNDescriptor));
  GG_CUDA_CALL(cudnn.cudnnSetLRNDescriptor, lrn.get(), static_cast<unsigned>(options.size),
               options.alpha, options.beta, options.bias);
  GG_ASSIGN_OR_RETURN(auto images, DescribeTensor(cudnn, made_from.request.precision,
                                                  AsImages(made_from.request.inputs[0].shape),
                                                  made_from.channels_last));
  return std::make_unique<CudnnLrnKernel>(made_from, std::move(lrn), std::move(images));
}

}  // namespace

const CudnnOp kCudnnLrn = {LrnSuits, MakeCudnnLrn};

}  // namespace gg::cuda
