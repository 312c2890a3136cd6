// SPDX-License-Identifier: Apache-2.0
//
// Ops of graphs on the GPU: which kernel computes which.
// Thread-safety: pure functions; for the kernels see kernels/kernel.h.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_PREPARE_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_PREPARE_H_

#include <memory>

#include "absl/status/statusor.h"
#include "kernels/cuda/ops/cuda_kernel.h"
#include "kernels/kernel.h"

namespace gg::cuda {

// What kernels are made with, besides the request.
struct Workshop {
  std::shared_ptr<Shared> shared;
  Choices choices;
  CudaStream& stream;  // used while a kernel is made
  ConvolutionTuner& tuner;
};

// As Device::CanFuse.
bool CanFuse(const model::Op& op, const model::Op& activation);

// Errors: as for Device::Prepare.
absl::StatusOr<std::unique_ptr<Kernel>> MakeKernel(const KernelRequest& request,
                                                   const Workshop& workshop);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_PREPARE_H_
