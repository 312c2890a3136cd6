// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/memory.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/cuda/ops/moves.h"
#include "kernels/kernel_trial.h"

namespace gg::cuda {
namespace {

// Runs a step of training, or inference, on zeros. What cuDNN says against it goes into `refusal`; what is returned is no
// matter of this op.
absl::Status TryOnce(const CudaRequest& made_from, Factory make, bool training,
                     absl::Status& refusal) {
  MadeKernel kernel = make(made_from);
  refusal = kernel.status();
  if (!kernel.ok()) return absl::OkStatus();
  KernelRequest request = made_from.request;
  request.inputs = (*kernel)->traits().inputs;
  request.training = training;
  const RuntimeTable& runtime = made_from.shared->libraries->runtime;
  GG_ASSIGN_OR_RETURN(
      const auto trial,
      KernelTrial::Make(
          *std::move(kernel), request, {},
          [&](size_t bytes) { return AllocateOnGpu(runtime, bytes); }, MakeReorder));
  refusal = trial->Run(made_from.preparation);
  // Or the next own kernel takes a launch that failed inside cuDNN for its own.
  if (!refusal.ok()) (void)runtime.cudaGetLastError();
  return made_from.preparation.Synchronize();
}

// A kernel for training infers, too, which may be another function of cuDNN.
absl::Status TryAllPasses(const CudaRequest& made_from, Factory make, absl::Status& refusal) {
  GG_RETURN_IF_ERROR(made_from.preparation.cudnn().status());
  GG_RETURN_IF_ERROR(TryOnce(made_from, make, /*training=*/false, refusal));
  if (refusal.ok() && made_from.request.training) {
    GG_RETURN_IF_ERROR(TryOnce(made_from, make, /*training=*/true, refusal));
  }
  // The way, and with it the bits of a job, must not depend on how much memory happens to be free.
  return absl::IsResourceExhausted(refusal) ? refusal : absl::OkStatus();
}

}  // namespace

MadeKernel ByCudnnOrOwn(const CudaRequest& made_from, const CudnnOp& cudnn, Factory own) {
  const bool fits =
      FitsCudnn(made_from.request.inputs[0].shape) && FitsCudnn(made_from.desc.outputs[0]);
  if (!fits || !cudnn.suits(made_from)) return own(made_from);
  absl::Status refusal;
  GG_RETURN_IF_ERROR(Annotate(TryAllPasses(made_from, cudnn.make, refusal),
                              absl::StrCat(made_from.request.op->kind(), ": trying cuDNN")));
  if (refusal.ok()) return cudnn.make(made_from);
  CudaRequest refused = made_from;
  refused.refusal = refusal.message();
  return own(refused);
}

}  // namespace gg::cuda
