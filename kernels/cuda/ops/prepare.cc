// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/prepare.h"

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/kernel_checks.h"
#include "kernels/reference/ops/fused.h"

namespace gg::cuda {
namespace {

struct Row {
  absl::string_view kind;  // model::Op::kind()
  Factory make;
  const CudnnOp* cudnn = nullptr;  // tried before `make`
};

constexpr Row kTable[] = {
    {"batch_norm", MakeBatchNorm, &kCudnnBatchNorm},
    {"binary", MakeBinary},
    {"concat", MakeConcat},
    {"constant", MakeConstant},
    {"convolution", MakeConvolution},
    {"dropout", MakeDropout},
    {"embedding", MakeEmbedding},
    {"expand", MakeExpand},
    {"flatten", MakeIdentity},
    {"layer_norm", MakeLayerNorm},
    {"linear", MakeLinear},
    {"lrn", MakeLrn, &kCudnnLrn},
    {"matmul", MakeMatMul},
    {"pad", MakePad},
    {"parameter", MakeParameter},
    {"pool", MakePool, &kCudnnPool},
    {"reduce", MakeReduce},
    {"reshape", MakeIdentity},
    {"slice", MakeSlice},
    {"softmax", MakeSoftmax},
    {"transpose", MakeTranspose},
    {"unary", MakeUnary, &kCudnnActivation},
};

}  // namespace

// An activation would overwrite the output by which cuDNN finds the winners of a maximum.
bool CanFuse(const model::Op& op, const model::Op& activation) {
  return op.kind() != "pool" && reference::CanFuse(op, activation);
}

absl::StatusOr<std::unique_ptr<Kernel>> MakeKernel(const KernelRequest& request,
                                                   const Workshop& workshop) {
  GG_ASSIGN_OR_RETURN(const model::OpDesc desc, DescribeRequest(request));
  GG_RETURN_IF_ERROR(RefuseAddition(request));
  if (request.activation != nullptr) {
    if (!CanFuse(*request.op, *request.activation)) return RefuseActivation(request);
    return reference::MakeFused(
        request, [&](const KernelRequest& part) { return MakeKernel(part, workshop); });
  }
  for (const Row& row : kTable) {
    if (row.kind != request.op->kind()) continue;
    const CudaRequest made_from = {
        request, desc, workshop.shared, workshop.choices, workshop.stream, workshop.known};
    return row.cudnn == nullptr ? row.make(made_from)
                                : ByCudnnOrOwn(made_from, *row.cudnn, row.make);
  }
  return absl::UnimplementedError(
      absl::StrCat(request.op->kind(), ": device cuda has no kernel for this kind of op"));
}

}  // namespace gg::cuda
