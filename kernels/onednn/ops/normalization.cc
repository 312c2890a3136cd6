// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/normalization.h"

#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/ops/formats.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

using PropKind = dnnl::prop_kind;

constexpr int64_t kBlock = 16;

void Describe(ProgramKernel& kernel, const Request& request, const Desc& desc,
              const char* implementation) {
  const TensorDesc& x = request.x();
  KernelTraits& traits = kernel.edit_traits();
  traits.inputs = {TensorOf(desc, x.shape, x.type)};
  traits.outputs = {TensorOf(desc, x.shape, x.type)};
  traits.keeps_input[0] = request.kernel.training;
  traits.implementation = implementation;
}

// Where the input's gradient goes: primitives compute it even where nobody wants it.
Place GradientPlace(const Request& request, Program& program, const Desc& desc) {
  return WantsGradient(request.kernel, 0) ? kDx : program.Scratch(desc.get_size());
}

PreparedKernel LayerNormIn(const Environment& env, const Request& request,
                           const model::LayerNorm& op, int64_t width) {
  const TensorDesc& x = request.x();
  const dnnl::engine& engine = env.context.engine;
  const int64_t rows = model::Elements(x.shape) / width;
  const Desc desc = DenseDesc({rows, width}, x.type);
  const Desc per_row = DenseDesc({rows}, DataType::kFloat32),
             per_column = DenseDesc({width}, DataType::kFloat32);
  const auto epsilon = static_cast<float>(op.options.epsilon);
  const NormFlags flags =
      op.options.affine ? NormFlags::use_scale | NormFlags::use_shift : NormFlags::none;
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  const auto with_parameters = [&](std::vector<Argument> arguments) {
    if (!op.options.affine) return arguments;
    arguments.push_back({DNNL_ARG_SCALE, per_column, {Place::kParameter, 0}});
    arguments.push_back({DNNL_ARG_SHIFT, per_column, {Place::kParameter, 1}});
    return arguments;
  };
  const auto inference =
      LayerNormForward(engine, PropKind::forward_inference, desc, epsilon, flags);
  GG_RETURN_IF_ERROR(RefuseReference("layer_norm inference", inference.impl_info_str()));
  Describe(*kernel, request, desc, inference.impl_info_str());
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {{.shape = x.shape, .type = x.type}};
  traits.outputs = traits.inputs;
  (request.kernel.training ? kernel->infer : kernel->forward)
      .Add(dnnl::layer_normalization_forward(inference), inference.scratchpad_desc(),
           with_parameters({{DNNL_ARG_SRC, desc, kX}, {DNNL_ARG_DST, desc, kY}}));
  if (request.kernel.training) {
    const auto forward = LayerNormForward(engine, PropKind::forward_training, desc, epsilon, flags);
    const auto backward = LayerNormBackward(engine, desc, epsilon, flags, forward);
    GG_RETURN_IF_ERROR(RefuseReference("layer_norm forward", forward.impl_info_str()));
    GG_RETURN_IF_ERROR(RefuseReference("layer_norm backward", backward.impl_info_str()));
    const Place mean = kernel->state.Add(per_row.get_size()),
                variance = kernel->state.Add(per_row.get_size());
    kernel->forward.Add(dnnl::layer_normalization_forward(forward), forward.scratchpad_desc(),
                        with_parameters({{DNNL_ARG_SRC, desc, kX},
                                         {DNNL_ARG_DST, desc, kY},
                                         {DNNL_ARG_MEAN, per_row, mean},
                                         {DNNL_ARG_VARIANCE, per_row, variance}}));
    std::vector<Argument> arguments =
        with_parameters({{DNNL_ARG_SRC, desc, kX},
                         {DNNL_ARG_DIFF_DST, desc, kDy},
                         {DNNL_ARG_DIFF_SRC, desc, GradientPlace(request, kernel->backward, desc)},
                         {DNNL_ARG_MEAN, per_row, mean},
                         {DNNL_ARG_VARIANCE, per_row, variance}});
    if (op.options.affine) {
      arguments.push_back({DNNL_ARG_DIFF_SCALE, per_column, {Place::kParameterGradient, 0}});
      arguments.push_back({DNNL_ARG_DIFF_SHIFT, per_column, {Place::kParameterGradient, 1}});
    }
    kernel->backward.Add(dnnl::layer_normalization_backward(backward), backward.scratchpad_desc(),
                         std::move(arguments));
  }
  kernel->Seal();
  return kernel;
}

PreparedKernel LrnIn(const Environment& env, const Request& request, const model::Lrn& op,
                     const Desc& desc) {
  const dnnl::engine& engine = env.context.engine;
  const LrnShape shape{desc, op.options.size, static_cast<float>(op.options.alpha),
                       static_cast<float>(op.options.beta), static_cast<float>(op.options.bias)};
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  const auto inference = LrnForward(engine, PropKind::forward_inference, shape);
  GG_RETURN_IF_ERROR(RefuseReference("lrn inference", inference.impl_info_str()));
  Describe(*kernel, request, desc, inference.impl_info_str());
  (request.kernel.training ? kernel->infer : kernel->forward)
      .Add(dnnl::lrn_forward(inference), inference.scratchpad_desc(),
           {{DNNL_ARG_SRC, desc, kX}, {DNNL_ARG_DST, desc, kY}});
  if (request.kernel.training) {
    const auto forward = LrnForward(engine, PropKind::forward_training, shape);
    const auto backward = LrnBackward(engine, shape, forward);
    GG_RETURN_IF_ERROR(RefuseReference("lrn forward", forward.impl_info_str()));
    GG_RETURN_IF_ERROR(RefuseReference("lrn backward", backward.impl_info_str()));
    const Desc powers = forward.workspace_desc();
    const Place state = kernel->state.Add(powers.get_size());
    const auto with_state = [&](std::vector<Argument> arguments) {
      if (powers.get_size() > 0) arguments.push_back({DNNL_ARG_WORKSPACE, powers, state});
      return arguments;
    };
    kernel->forward.Add(dnnl::lrn_forward(forward), forward.scratchpad_desc(),
                        with_state({{DNNL_ARG_SRC, desc, kX}, {DNNL_ARG_DST, desc, kY}}));
    kernel->backward.Add(dnnl::lrn_backward(backward), backward.scratchpad_desc(),
                         with_state({{DNNL_ARG_SRC, desc, kX},
                                     {DNNL_ARG_DIFF_DST, desc, kDy},
                                     {DNNL_ARG_DIFF_SRC, desc, kDx}}),
                         kDx);
  }
  kernel->Seal();
  return kernel;
}

}  // namespace

PreparedKernel PrepareLayerNorm(const Environment& env, const Request& request,
                                const model::LayerNorm& op) {
  const model::Shape& shape = request.x().shape;
  const model::Shape last(shape.end() - op.options.dimensions, shape.end());
  return LayerNormIn(env, request, op, model::Elements(last));
}

PreparedKernel PrepareLrn(const Environment& env, const Request& request, const model::Lrn& op) {
  const TensorDesc& x = request.x();
  // PyTorch's windows of an even size reach further down than up, oneDNN's do not; and oneDNN 2.6 crashes while it makes code
  // for one channel.
  if (op.options.size % 2 == 0 || x.shape.size() != 4 || x.shape[1] % kBlock != 0) {
    return absl::UnavailableError(
        "lrn: oneDNN knows windows of an odd size over images of whole blocks of channels");
  }
  return InFirstFormat(x, false, [&](const Desc& desc) { return LrnIn(env, request, op, desc); });
}

}  // namespace gg::onednn
