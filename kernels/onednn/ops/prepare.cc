// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/prepare.h"

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/kernel_checks.h"
#include "kernels/onednn/ops/batch_norm.h"
#include "kernels/onednn/ops/convolution.h"
#include "kernels/onednn/ops/elementwise.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/linear.h"
#include "kernels/onednn/ops/matmul.h"
#include "kernels/onednn/ops/normalization.h"
#include "kernels/onednn/ops/passes/moving.h"
#include "kernels/onednn/ops/pool.h"
#include "kernels/onednn/ops/rows/attention.h"
#include "kernels/onednn/ops/rows/broadcast.h"
#include "kernels/onednn/ops/softmax.h"
#include "kernels/onednn/ops/tuning/choices.h"

namespace gg::onednn {
namespace {

struct Row {
  absl::string_view kind;  // model::Op::kind()
  PreparedKernel (*prepare)(const Environment&, const Request&);
};

template <typename Op, PreparedKernel (*kPrepare)(const Environment&, const Request&, const Op&)>
PreparedKernel As(const Environment& environment, const Request& request) {
  return kPrepare(environment, request, static_cast<const Op&>(*request.kernel.op));
}

constexpr Row kTable[] = {
    {"attention", As<model::Attention, PrepareAttention>},
    {"batch_norm", As<model::BatchNorm, PrepareBatchNorm>},
    {"binary", As<model::Binary, PrepareBinary>},
    {"concat", As<model::Concat, PrepareConcat>},
    {"convolution", As<model::Convolution, PrepareConvolution>},
    {"dropout", As<model::Dropout, PrepareDropout>},
    {"flatten", PrepareIdentity},
    {"layer_norm", As<model::LayerNorm, PrepareLayerNorm>},
    {"linear", As<model::Linear, PrepareLinear>},
    {"lrn", As<model::Lrn, PrepareLrn>},
    {"matmul", As<model::MatMul, PrepareMatMul>},
    {"pool", As<model::Pool, PreparePool>},
    {"reduce", As<model::Reduce, PrepareReduce>},
    {"reshape", PrepareIdentity},
    {"softmax", As<model::Softmax, PrepareSoftmax>},
    {"transpose", As<model::Transpose, PrepareTranspose>},
    {"unary", As<model::Unary, PrepareUnary>},
};

PreparedKernel PrepareRow(const Row& row, const Environment& environment, const Request& request) {
  try {
    return row.prepare(environment, request);
  } catch (const dnnl::error& error) {
    return FromException(RequestName(request.kernel), error);
  }
}

}  // namespace

PreparedKernel PrepareOp(const Environment& environment, const KernelRequest& request) {
  GG_ASSIGN_OR_RETURN(const model::OpDesc desc, DescribeRequest(request));
  const model::Binary add({});
  if (request.activation != nullptr && !CanFuse(*request.op, *request.activation)) {
    return RefuseActivation(request);
  }
  if (request.adds_input && !CanFuse(*request.op, add)) return RefuseAddition(request);
  environment.context.UseThreads();  // a primitive is planned for the number of threads at hand
  for (const Row& row : kTable) {
    if (row.kind != request.op->kind()) continue;
    PreparedKernel kernel = PrepareRow(row, environment, {request, desc});
    if (!environment.choices.Blames(kernel.ok())) return kernel;
    return PrepareRow(row, environment, {request, desc});
  }
  return absl::UnavailableError(absl::StrCat(request.op->kind(), ": not an op of this device"));
}

bool IsProduct(const model::Op& op) {
  return op.kind() == "convolution" || op.kind() == "linear";
}

bool CanFuse(const model::Op& op, const model::Op& activation) {
  const Fused fused = FusedOf(&activation);
  if (IsProduct(op)) return fused != Fused::kNone;
  if (op.kind() == "batch_norm") return BatchNormTakes(activation);
  const auto* pool = dynamic_cast<const model::Pool*>(&op);
  const bool maximum = pool != nullptr && pool->options.kind == model::PoolOptions::kMax;
  const auto* binary = dynamic_cast<const model::Binary*>(&op);
  const bool adds = binary != nullptr && binary->options.kind == model::BinaryOptions::kAdd;
  return fused == Fused::kRelu && (adds || maximum);
}

}  // namespace gg::onednn
