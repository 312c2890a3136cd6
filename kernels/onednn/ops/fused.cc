// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/fused.h"

#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/loops.h"
#include "model/ops/elementwise.h"

namespace gg::onednn {
namespace {

// oneDNN's ReLU is the processor's maximum with zero, which is zero for NaN: a diverged run would
// look healthy. With a slope it multiplies, and NaN passes. This slope vanishes in every sum.
constexpr float kSlope = 0x1p-100f;

EltwiseShape ForwardShape(Fused activation, const Desc& desc) {
  switch (activation) {
    case Fused::kSigmoid:
      return {Algorithm::eltwise_logistic, desc};
    case Fused::kTanh:
      return {Algorithm::eltwise_tanh, desc};
    case Fused::kNone:
    case Fused::kRelu:
      break;
  }
  return {Algorithm::eltwise_relu, desc, kSlope};
}

// Where blocks are filled up, oneDNN has reference code only for functions that make something of zero.
template <typename Pd>
void CheckOptimised(const Pd& pd) {
  if (IsReference(pd.impl_info_str())) {
    throw dnnl::error(dnnl_unimplemented, "no optimised activation in this layout");
  }
}

}  // namespace

Fused FusedOf(const model::Op* activation) {
  const auto* unary = dynamic_cast<const model::Unary*>(activation);
  if (unary == nullptr) return Fused::kNone;
  switch (unary->options.kind) {
    case model::UnaryOptions::kRelu:
      return Fused::kRelu;
    case model::UnaryOptions::kSigmoid:
      return Fused::kSigmoid;
    case model::UnaryOptions::kTanh:
      return Fused::kTanh;
    default:
      return Fused::kNone;
  }
}

std::optional<Ending> EndingOf(const model::Op& activation) {
  const auto* unary = dynamic_cast<const model::Unary*>(&activation);
  if (unary == nullptr) return std::nullopt;
  const model::UnaryOptions& options = unary->options;
  switch (options.kind) {
    case model::UnaryOptions::kRelu:
      return Ending{Ending::kRelu};
    case model::UnaryOptions::kClip:
      if (options.a > 0 || options.b < 0) return std::nullopt;
      return Ending{Ending::kClip, static_cast<float>(options.a), static_cast<float>(options.b)};
    case model::UnaryOptions::kHardSwish:
      return Ending{Ending::kHardSwish};
    case model::UnaryOptions::kSilu:
      return Ending{Ending::kSilu};
    default:
      return std::nullopt;
  }
}

Attributes EndingWith(Fused activation) {
  Attributes attr = UserScratchpad();
  if (activation == Fused::kNone) return attr;
  const EltwiseShape shape = ForwardShape(activation, Desc());
  AppendEltwise(attr, shape.algorithm, shape.alpha, shape.beta);
  return attr;
}

void AddFunction(Program& program, const Context& context, Fused function, const TensorDesc& tensor,
                 Place x, Place y) {
  if (function == Fused::kRelu) {
    program.Add([&context, n = ElementsOf(tensor), x, y](const KernelMemory& memory) {
      Apply(context, n, {Ending::kRelu}, Find(memory, x), Find(memory, y));
      return absl::OkStatus();
    });
    return;
  }
  const Desc desc = DescOf(tensor);
  const auto pd = EltwiseForward(context.engine, ForwardShape(function, desc));
  CheckOptimised(pd);
  program.Add(dnnl::eltwise_forward(pd), pd.scratchpad_desc(),
              {{DNNL_ARG_SRC, desc, x}, {DNNL_ARG_DST, desc, y}});
}

void AddFunctionGradient(Program& program, const Context& context, Fused function,
                         const TensorDesc& tensor, Place y, Place dy, Place dx) {
  if (function == Fused::kRelu) {
    program.Add(
        [&context, n = ElementsOf(tensor), y, dy, dx](const KernelMemory& memory) {
          ApplyBackward(context, n, {Ending::kRelu}, Find(memory, y), Find(memory, dy),
                        Find(memory, dx));
          return absl::OkStatus();
        },
        dx);
    return;
  }
  const Desc desc = DescOf(tensor);
  const auto forward = EltwiseForward(context.engine, ForwardShape(function, desc));
  const EltwiseShape shape{function == Fused::kSigmoid ? Algorithm::eltwise_logistic_use_dst_for_bwd
                                                       : Algorithm::eltwise_tanh_use_dst_for_bwd,
                           desc};
  const auto pd = EltwiseBackward(context.engine, shape, forward);
  CheckOptimised(pd);
  program.Add(
      dnnl::eltwise_backward(pd), pd.scratchpad_desc(),
      {{DNNL_ARG_DST, desc, y}, {DNNL_ARG_DIFF_DST, desc, dy}, {DNNL_ARG_DIFF_SRC, desc, dx}}, dx);
}

void AddActivation(Program& program, const Context& context, Fused activation,
                   const TensorDesc& tensor, Place y) {
  if (activation != Fused::kNone) AddFunction(program, context, activation, tensor, y, y);
}

Place AddActivationGradient(Program& program, const Context& context, Fused activation,
                            const TensorDesc& tensor, Place y, Place dy) {
  if (activation == Fused::kNone) return dy;
  const Place masked = program.Scratch(tensor.bytes());
  AddFunctionGradient(program, context, activation, tensor, y, dy, masked);
  return masked;
}

}  // namespace gg::onednn
