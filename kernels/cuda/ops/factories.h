// SPDX-License-Identifier: Apache-2.0
//
// One factory for each kind of op; prepare.cc knows which. The op has accepted the shapes of the request.
// Thread-safety: pure functions. Errors: kUnimplemented, as for Device::Prepare.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_FACTORIES_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_FACTORIES_H_

#include "kernels/cuda/ops/cuda_kernel.h"
#include "model/ops/reductions.h"

namespace gg::cuda {

MadeKernel MakeBatchNorm(const CudaRequest& made_from);
MadeKernel MakeBinary(const CudaRequest& made_from);
MadeKernel MakeConcat(const CudaRequest& made_from);
MadeKernel MakeConstant(const CudaRequest& made_from);
MadeKernel MakeConvolution(const CudaRequest& made_from);
MadeKernel MakeDropout(const CudaRequest& made_from);
MadeKernel MakeEmbedding(const CudaRequest& made_from);
MadeKernel MakeExpand(const CudaRequest& made_from);
MadeKernel MakeIdentity(const CudaRequest& made_from);  // reshape, flatten
MadeKernel MakeLayerNorm(const CudaRequest& made_from);
MadeKernel MakeLinear(const CudaRequest& made_from);
MadeKernel MakeLrn(const CudaRequest& made_from);
MadeKernel MakeMatMul(const CudaRequest& made_from);
MadeKernel MakePad(const CudaRequest& made_from);
MadeKernel MakeParameter(const CudaRequest& made_from);
MadeKernel MakePool(const CudaRequest& made_from);
MadeKernel MakeReduce(const CudaRequest& made_from);
MadeKernel MakeSlice(const CudaRequest& made_from);
MadeKernel MakeSoftmax(const CudaRequest& made_from);
MadeKernel MakeTranspose(const CudaRequest& made_from);
MadeKernel MakeUnary(const CudaRequest& made_from);

// An identity between two layouts, for a transposition that the change of layout undoes.
MadeKernel MakeIdentityBetween(const CudaRequest& made_from, const TensorDesc& from,
                               const TensorDesc& to);
// The shape of a reduction's output, with its reduced dimensions as ones.
model::Shape KeptShape(const model::ReduceOptions& options, model::Shape in);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_FACTORIES_H_
