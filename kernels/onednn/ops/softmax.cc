// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/softmax.h"

#include <memory>

#include "core/status.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/loops.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {}  // namespace

PreparedKernel PrepareSoftmax(const Environment& env, const Request& request,
                              const model::Softmax& op) {
  const model::Shape& shape = request.y();
  const auto axis = static_cast<int>(
      op.options.axis < 0 ? op.options.axis + static_cast<int64_t>(shape.size()) : op.options.axis);
  const Algorithm algorithm = op.options.log ? Algorithm::softmax_log : Algorithm::softmax_accurate;
  const Desc desc = DenseDesc(shape, DataType::kFloat32);
  const auto forward = SoftmaxForward(env.context.engine, algorithm, desc, axis);
  const auto backward = SoftmaxBackward(env.context.engine, algorithm, desc, axis, forward);
  GG_RETURN_IF_ERROR(RefuseReference("softmax forward", forward.impl_info_str()));
  // Without AVX-512 oneDNN has no code for the gradient.
  const bool own = IsReference(backward.impl_info_str()) && !op.options.log &&
                   static_cast<size_t>(axis) + 1 == shape.size();
  if (!own) {
    GG_RETURN_IF_ERROR(RefuseReference("softmax backward", backward.impl_info_str()));
  }
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {{.shape = shape}};
  traits.outputs = {{.shape = shape}};
  traits.keeps_output[0] = request.kernel.training;
  traits.implementation = forward.impl_info_str();
  kernel->forward.Add(SoftmaxForwardPrimitive(forward), forward.scratchpad_desc(),
                      {{DNNL_ARG_SRC, desc, {Place::kInput, 0}}, {DNNL_ARG_DST, desc, kY}});
  if (own) {
    const int64_t columns = shape.back(), rows = model::Elements(shape) / columns;
    kernel->backward.Add(
        [&context = env.context, rows, columns](const KernelMemory& m) {
          SoftmaxGradient(context, rows, columns, Find<float>(m, kY),
                          Find<float>(m, {Place::kOutputGradient, 0}), Find<float>(m, kDx));
          return absl::OkStatus();
        },
        kDx);
  } else {
    kernel->backward.Add(SoftmaxBackwardPrimitive(backward), backward.scratchpad_desc(),
                         {{DNNL_ARG_DST, desc, kY},
                          {DNNL_ARG_DIFF_DST, desc, {Place::kOutputGradient, 0}},
                          {DNNL_ARG_DIFF_SRC, desc, kDx}},
                         kDx);
  }
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
