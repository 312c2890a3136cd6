// SPDX-License-Identifier: Apache-2.0
//
// Ops that have two ways: cuDNN, where it computes what the op means, and an own kernel (factories.h) for all else.
//
// cuDNN has no call that says beforehand whether it takes one of these; it refuses when it is to compute. So its kernel is run
// once while it is prepared, with the shapes of the request, and no step meets a refusal. Nothing is timed: the same library on
// the same GPU gives the same way each time.
// Thread-safety: pure functions, but for the stream of the preparation; for the kernels see kernels/kernel.h.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CUDNN_OPS_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CUDNN_OPS_H_

#include "kernels/cuda/ops/cuda_kernel.h"

namespace gg::cuda {

using Factory = MadeKernel (*)(const CudaRequest&);

struct CudnnOp {
  // Whether cuDNN means the same as the op, and the request is within its limits. Its tensors fit (descriptors.h).
  bool (*suits)(const CudaRequest&);
  // Of a request that suits. Errors: those of cuDNN's descriptors.
  Factory make;
};

extern const CudnnOp kCudnnActivation, kCudnnBatchNorm, kCudnnLrn, kCudnnPool;

// cuDNN's kernel where it suits and has passed its trial, else that of `own`; the implementation in its traits says which, and
// what cuDNN has refused. Allocates the op's tensors for the trial, and waits for it.
// Errors: those of `own`; kResourceExhausted: no memory for the trial; those of a GPU that has failed.
MadeKernel ByCudnnOrOwn(const CudaRequest& made_from, const CudnnOp& cudnn, Factory own);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CUDNN_OPS_H_
