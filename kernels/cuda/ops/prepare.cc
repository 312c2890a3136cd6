// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/prepare.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/ops/cudnn/cudnn_ops.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/kernel_checks.h"
#include "kernels/reference/ops/fused.h"

namespace gg::cuda {
namespace {

// Each of these rules says whether an op computes in channels-last order.
bool Never(const CudaRequest&) {
  return false;
}

bool AsAnyInput(const CudaRequest& made_from) {
  const auto& inputs = made_from.request.inputs;
  return std::any_of(inputs.begin(), inputs.end(), [](const auto& x) { return !x.dense(); });
}

// Tensors of fewer dimensions are dense, so their order must not matter.
bool AsBroadcastInputs(const CudaRequest& made_from) {
  const auto& inputs = made_from.request.inputs;
  return AsAnyInput(made_from) && std::all_of(inputs.begin(), inputs.end(), [](const auto& x) {
           return x.shape.size() == 4 || (x.shape.size() < 4 && !OrderMatters(x.shape));
         });
}

bool AsReducedInput(const CudaRequest& made_from) {
  const model::ReduceOptions& options = As<model::Reduce>(made_from).options;
  return AsAnyInput(made_from) &&
         (options.keep || !OrderMatters(KeptShape(options, made_from.request.inputs[0].shape)));
}

// Values by channel are expanded in order to be combined with a convolution's output.
bool AsExpandedInput(const CudaRequest& made_from) {
  const TensorDesc& x = made_from.request.inputs[0];
  if (x.shape.size() != 4 || made_from.desc.outputs[0].size() != 4) return false;
  return !x.dense() || (UsesTensorCores(made_from) && x.shape[2] * x.shape[3] == 1);
}

struct Row {
  absl::string_view kind;  // model::Op::kind()
  Factory make;
  bool (*channels_last)(const CudaRequest&) = Never;
  const CudnnOp* cudnn = nullptr;  // tried before `make`
};

constexpr Row kTable[] = {
    {"batch_norm", MakeBatchNorm, AsAnyInput, &kCudnnBatchNorm},
    {"binary", MakeBinary, AsBroadcastInputs},
    {"concat", MakeConcat, AsAnyInput},
    {"constant", MakeConstant},
    {"convolution", MakeConvolution, UsesTensorCores},
    {"dropout", MakeDropout, AsAnyInput},
    {"embedding", MakeEmbedding},
    {"expand", MakeExpand, AsExpandedInput},
    {"flatten", MakeIdentity},
    {"layer_norm", MakeLayerNorm},
    {"linear", MakeLinear},
    {"lrn", MakeLrn, AsAnyInput, &kCudnnLrn},
    {"matmul", MakeMatMul},
    {"pad", MakePad, AsAnyInput},
    {"parameter", MakeParameter},
    {"pool", MakePool, AsAnyInput, &kCudnnPool},
    {"reduce", MakeReduce, AsReducedInput},
    {"reshape", MakeIdentity},
    {"slice", MakeSlice, AsAnyInput},
    {"softmax", MakeSoftmax},
    {"transpose", MakeTranspose},
    {"unary", MakeUnary, AsAnyInput, &kCudnnActivation},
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
    CudaRequest made_from = {request,         desc,          workshop.shared, workshop.choices,
                             workshop.stream, workshop.tuner};
    made_from.channels_last = row.channels_last(made_from);
    return row.cudnn == nullptr ? row.make(made_from)
                                : ByCudnnOrOwn(made_from, *row.cudnn, row.make);
  }
  return absl::UnimplementedError(
      absl::StrCat(request.op->kind(), ": device cuda has no kernel for this kind of op"));
}

}  // namespace gg::cuda
