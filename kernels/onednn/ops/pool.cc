// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/pool.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "core/status.h"
#include "kernels/onednn/ops/formats.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/lane_pool.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

model::Window WindowOf(const model::Pool& op, const model::Shape& x) {
  if (!op.options.global) return op.options.window;
  return {.kernel = {x[2], x[3]}};
}

// oneDNN counts the whole window, PyTorch not what lies beyond the padding (ceil_mode).
bool MeanDiffers(const model::Pool& op, const model::Window& window, const PoolShape& shape) {
  return op.options.kind == model::PoolOptions::kAverage && op.options.count_include_pad &&
         (shape.pad_end[0] > window.pad[2] || shape.pad_end[1] > window.pad[3]);
}

PoolShape PoolShapeOf(const model::Pool& op, const model::Window& window, const model::Shape& x,
                      const model::Shape& y, const Desc& x_desc, DataType type) {
  // What the last window reaches over the edge.
  const auto end = [&](size_t d) {
    const int64_t last =
        (y[d + 2] - 1) * window.stride[d] + model::Reach(window, static_cast<int>(d));
    return std::max<int64_t>(0, last - x[d + 2] - window.pad[d]);
  };
  Algorithm algorithm = Algorithm::pooling_max;
  if (op.options.kind == model::PoolOptions::kAverage) {
    algorithm = op.options.count_include_pad ? Algorithm::pooling_avg_include_padding
                                             : Algorithm::pooling_avg_exclude_padding;
  }
  return {.algorithm = algorithm,
          .x = x_desc,
          .y = DescOf(y, type, FormatOf(x_desc)),
          .strides = {window.stride[0], window.stride[1]},
          .kernel = {window.kernel[0], window.kernel[1]},
          .pad_begin = {window.pad[0], window.pad[1]},
          .pad_end = {end(0), end(1)},
          .dilates = {window.dilation[0] - 1, window.dilation[1] - 1}};
}

// Returns what the primitive leaves for its backward pass: nothing at inference.
absl::StatusOr<PoolForwardPrimitive::primitive_desc> AddForward(Program& program,
                                                                const dnnl::engine& engine,
                                                                const PoolShape& shape,
                                                                Pieces* state) {
  using Kind = dnnl::prop_kind;
  const auto pd = PoolForward(engine, shape,
                              state != nullptr ? Kind::forward_training : Kind::forward_inference);
  GG_RETURN_IF_ERROR(RefuseReference("pool forward", pd.impl_info_str()));
  std::vector<Argument> arguments = {{DNNL_ARG_SRC, shape.x, {Place::kInput, 0}},
                                     {DNNL_ARG_DST, shape.y, {Place::kOutput, 0}}};
  const Desc winners = pd.workspace_desc();
  if (state != nullptr && winners.get_size() > 0) {
    arguments.push_back({DNNL_ARG_WORKSPACE, winners, state->Add(winners.get_size())});
  }
  program.Add(PoolForwardPrimitive(pd), pd.scratchpad_desc(), std::move(arguments));
  return pd;
}

PreparedKernel PreparePoolIn(const Desc& x_desc, const Environment& env, const Request& request,
                             const model::Pool& op) {
  const TensorDesc& x = request.x();
  const model::Window window = WindowOf(op, x.shape);
  const PoolShape shape = PoolShapeOf(op, window, x.shape, request.y(), x_desc, x.type);
  if (MeanDiffers(op, window, shape)) {
    return absl::UnavailableError("pool: oneDNN counts what lies beyond the padding");
  }
  const dnnl::engine& engine = env.context.engine;
  const Fused fused = FusedOf(request.kernel.activation);
  const Place y{Place::kOutput, 0};
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {TensorOf(shape.x, x.shape, x.type)};
  traits.outputs = {TensorOf(shape.y, request.y(), x.type)};
  GG_ASSIGN_OR_RETURN(const auto forward,
                      AddForward(kernel->forward, engine, shape,
                                 request.kernel.training ? &kernel->state : nullptr));
  traits.implementation = forward.impl_info_str();
  traits.keeps_output[0] = request.kernel.training && fused != Fused::kNone;
  AddActivation(kernel->forward, env.context, fused, traits.outputs[0], y);
  if (request.kernel.training) {
    GG_RETURN_IF_ERROR(AddForward(kernel->infer, engine, shape, nullptr).status());
    AddActivation(kernel->infer, env.context, fused, traits.outputs[0], y);
  }
  if (WantsGradient(request.kernel, 0)) {
    const auto backward = PoolBackward(engine, shape, forward);
    GG_RETURN_IF_ERROR(RefuseReference("pool backward", backward.impl_info_str()));
    const Place dx{Place::kInputGradient, 0};
    const Place dy = AddActivationGradient(kernel->backward, env.context, fused, traits.outputs[0],
                                           y, {Place::kOutputGradient, 0});
    std::vector<Argument> arguments = {{DNNL_ARG_DIFF_DST, shape.y, dy},
                                       {DNNL_ARG_DIFF_SRC, shape.x, dx}};
    const Desc winners = forward.workspace_desc();
    if (winners.get_size() > 0) {
      arguments.push_back({DNNL_ARG_WORKSPACE, winners, {Place::kState, 0}});
    }
    kernel->backward.Add(PoolBackwardPrimitive(backward), backward.scratchpad_desc(),
                         std::move(arguments), dx);
  }
  kernel->Seal();
  return kernel;
}

}  // namespace

PreparedKernel PreparePool(const Environment& env, const Request& request, const model::Pool& op) {
  const TensorDesc& x = request.x();
  const model::Window window = WindowOf(op, x.shape);
  if (PrefersLanes(request, op, window)) {
    return PrepareLanePool(env, request, op, window);
  }
  return InFirstFormat(x, false,
                       [&](const Desc& format) { return PreparePoolIn(format, env, request, op); });
}

}  // namespace gg::onednn
