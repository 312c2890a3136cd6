// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/elementwise.h"

#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/ops/formats.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/gate.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/loops.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/broadcast.h"
#include "kernels/onednn/ops/rows/row_loops.h"

namespace gg::onednn {
namespace {

// A function of oneDNN whose slope, at x, is PyTorch's.
std::optional<EltwiseShape> FunctionOf(const model::UnaryOptions& options, const Desc& x) {
  using Kind = model::UnaryOptions;
  const auto a = static_cast<float>(options.a), b = static_cast<float>(options.b);
  switch (options.kind) {
    case Kind::kLeakyRelu:
      return EltwiseShape{Algorithm::eltwise_relu, x, a};
    case Kind::kGelu:
      return EltwiseShape{Algorithm::eltwise_gelu_erf, x};
    case Kind::kGeluTanh:
      return EltwiseShape{Algorithm::eltwise_gelu_tanh, x};
    case Kind::kAffine:
      return EltwiseShape{Algorithm::eltwise_linear, x, a, b};
    default:
      return std::nullopt;
  }
}

std::unique_ptr<ProgramKernel> InLayout(const Environment& env, const Request& request,
                                        const Desc& desc, absl::string_view implementation) {
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {TensorOf(desc, request.y(), request.x().type)};
  traits.outputs = traits.inputs;
  traits.implementation = std::string(implementation);
  return kernel;
}

// Its gradient follows from its output: x may be lost.
PreparedKernel PrepareFromOutput(const Environment& env, const Request& request, Fused function,
                                 const Desc& desc) {
  auto kernel = InLayout(env, request, desc, "vector loops");
  KernelTraits& traits = kernel->edit_traits();
  traits.keeps_output[0] = request.kernel.training;
  traits.forward_in_place = traits.backward_in_place = true;
  AddFunction(kernel->forward, env.context, function, traits.outputs[0], kX, kY);
  AddFunctionGradient(kernel->backward, env.context, function, traits.outputs[0], kY, kDy, kDx);
  kernel->Seal();
  return kernel;
}

PreparedKernel PrepareFromInput(const Environment& env, const Request& request,
                                const EltwiseShape& shape) {
  const auto forward = EltwiseForward(env.context.engine, shape);
  const auto backward = EltwiseBackward(env.context.engine, shape, forward);
  GG_RETURN_IF_ERROR(RefuseReference("unary forward", forward.impl_info_str()));
  GG_RETURN_IF_ERROR(RefuseReference("unary backward", backward.impl_info_str()));
  auto kernel = InLayout(env, request, shape.x, forward.impl_info_str());
  kernel->edit_traits().keeps_input[0] = request.kernel.training;
  kernel->edit_traits().backward_in_place = true;
  kernel->forward.Add(dnnl::eltwise_forward(forward), forward.scratchpad_desc(),
                      {{DNNL_ARG_SRC, shape.x, kX}, {DNNL_ARG_DST, shape.x, kY}});
  kernel->backward.Add(dnnl::eltwise_backward(backward), backward.scratchpad_desc(),
                       {{DNNL_ARG_SRC, shape.x, kX},
                        {DNNL_ARG_DIFF_DST, shape.x, kDy},
                        {DNNL_ARG_DIFF_SRC, shape.x, kDx}},
                       kDx);
  kernel->Seal();
  return kernel;
}

// Its gradient is computed from x.
PreparedKernel PrepareEnding(const Environment& env, const Request& request, const Ending& function,
                             const Desc& desc) {
  auto kernel = InLayout(env, request, desc, "vector loops");
  KernelTraits& traits = kernel->edit_traits();
  traits.keeps_input[0] = request.kernel.training;
  traits.backward_in_place = true;
  const Elements n = ElementsOf(traits.inputs[0]);
  kernel->forward.Add([&context = env.context, n, function](const KernelMemory& m) {
    Apply(context, n, function, m.inputs[0], m.outputs[0]);
    return absl::OkStatus();
  });
  kernel->backward.Add(
      [&context = env.context, n, function](const KernelMemory& m) {
        ApplyBackward(context, n, function, m.inputs[0], m.output_gradients[0],
                      m.input_gradients[0]);
        return absl::OkStatus();
      },
      kDx);
  kernel->Seal();
  return kernel;
}

// In fp32.
PreparedKernel PrepareGelu(const Environment& env, const Request& request, bool tanh,
                           const Desc& desc) {
  auto kernel = InLayout(env, request, desc, "vector loops");
  KernelTraits& traits = kernel->edit_traits();
  traits.keeps_input[0] = request.kernel.training;
  traits.backward_in_place = true;
  const int64_t n = ElementsOf(traits.inputs[0]).count;
  kernel->forward.Add([&context = env.context, n, tanh](const KernelMemory& m) {
    context.ForRanges(n, [&](int64_t begin, int64_t end) {
      rows::Gelu(end - begin, tanh, Find<float>(m, kX) + begin, Find<float>(m, kY) + begin);
    });
    return absl::OkStatus();
  });
  kernel->backward.Add(
      [&context = env.context, n, tanh](const KernelMemory& m) {
        context.ForRanges(n, [&](int64_t begin, int64_t end) {
          rows::GeluBackward(end - begin, tanh, Find<float>(m, kX) + begin,
                             Find<float>(m, kDy) + begin, Find<float>(m, kDx) + begin);
        });
        return absl::OkStatus();
      },
      kDx);
  kernel->Seal();
  return kernel;
}

// In a layout without fill: its zeros would become something else.
PreparedKernel PreparePower(const Environment& env, const Request& request, int quarters,
                            const Desc& desc) {
  auto kernel = InLayout(env, request, desc, "vector loops");
  KernelTraits& traits = kernel->edit_traits();
  const Elements n = ElementsOf(traits.inputs[0]);
  if (n.count != model::Elements(request.x().shape)) {
    return absl::UnavailableError("power: the layout has fill");
  }
  traits.keeps_input[0] = request.kernel.training;
  traits.backward_in_place = true;
  kernel->forward.Add([&context = env.context, n, quarters](const KernelMemory& m) {
    Power(context, n, quarters, m.inputs[0], m.outputs[0]);
    return absl::OkStatus();
  });
  kernel->backward.Add(
      [&context = env.context, n, quarters](const KernelMemory& m) {
        PowerBackward(context, n, quarters, m.inputs[0], m.output_gradients[0],
                      m.input_gradients[0]);
        return absl::OkStatus();
      },
      kDx);
  kernel->Seal();
  return kernel;
}

// Of two tensors of one shape, in the layout of one of them.
PreparedKernel PrepareMultiply(const Environment& env, const Request& request,
                               const TensorDesc& tensor) {
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {tensor, tensor};
  traits.outputs = {tensor};
  // Each is the other's slope.
  traits.keeps_input = {WantsGradient(request.kernel, 1), WantsGradient(request.kernel, 0)};
  traits.implementation = "vector loops";
  const Context& context = env.context;
  const Elements n = ElementsOf(tensor);
  kernel->forward.Add([&context, n](const KernelMemory& m) {
    Multiply(context, n, m.inputs[0], m.inputs[1], m.outputs[0]);
    return absl::OkStatus();
  });
  for (const size_t of : {0, 1}) {
    kernel->backward.Add(
        [&context, n, of](const KernelMemory& m) {
          Multiply(context, n, m.inputs[1 - of], m.output_gradients[0], m.input_gradients[of]);
          return absl::OkStatus();
        },
        Place{Place::kInputGradient, of});
  }
  kernel->Seal();
  return kernel;
}

}  // namespace

PreparedKernel PrepareUnary(const Environment& env, const Request& request,
                            const model::Unary& op) {
  const std::optional<int> quarters =
      op.options.kind == model::UnaryOptions::kPower ? QuartersOf(op.options.a) : std::nullopt;
  return InFirstFormat(request.x(), true, [&](const Desc& desc) -> PreparedKernel {
    if (quarters.has_value()) return PreparePower(env, request, *quarters, desc);
    if (const Fused function = FusedOf(&op); function != Fused::kNone) {
      return PrepareFromOutput(env, request, function, desc);
    }
    if (const auto function = EndingOf(op)) return PrepareEnding(env, request, *function, desc);
    const bool tanh = op.options.kind == model::UnaryOptions::kGeluTanh;
    if ((tanh || op.options.kind == model::UnaryOptions::kGelu) &&
        request.x().type == DataType::kFloat32) {
      return PrepareGelu(env, request, tanh, desc);
    }
    const auto shape = FunctionOf(op.options, desc);
    if (!shape.has_value()) {
      return absl::UnavailableError(absl::StrCat("unary: oneDNN has no ", op.Text()));
    }
    return PrepareFromInput(env, request, *shape);
  });
}

PreparedKernel PrepareBinary(const Environment& env, const Request& request,
                             const model::Binary& op) {
  const TensorDesc &a = request.x(), &b = request.kernel.inputs[1];
  const Fused fused = FusedOf(request.kernel.activation);
  const bool fuses = request.kernel.activation == nullptr || fused == Fused::kRelu;
  const bool adds = op.options.kind == model::BinaryOptions::kAdd,
             multiplies = op.options.kind == model::BinaryOptions::kMultiply;
  if (const auto gate = GateOf(a.shape, b.shape); multiplies && gate.has_value()) {
    if (IsFloatChannelsLast(request.kernel.inputs[1 - *gate])) {
      if (auto kernel = PrepareBroadcast(env, request, op); kernel.ok()) return kernel;
    }
    return PrepareGate(env, request, *gate);
  }
  if (a.shape != b.shape) return PrepareBroadcast(env, request, op);
  if ((!adds && !multiplies) || !fuses) {
    return absl::UnavailableError("binary: loops of this device add and multiply");
  }
  // Where the two lie differently, it is in the layout that somebody has chosen.
  const TensorDesc tensor = a.dense() ? b : a;
  if (multiplies) return PrepareMultiply(env, request, tensor);
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {tensor, tensor};
  traits.outputs = {tensor};
  traits.keeps_output[0] = request.kernel.training && fused == Fused::kRelu;
  traits.forward_in_place = traits.backward_in_place = true;
  traits.implementation = "vector loops";
  const Context& context = env.context;
  kernel->forward.Add([&context, fused, n = ElementsOf(tensor)](const KernelMemory& m) {
    (fused == Fused::kRelu ? AddRelu : Add)(context, n, m.inputs[0], m.inputs[1], m.outputs[0]);
    return absl::OkStatus();
  });
  kernel->backward.Add([&context, fused, n = ElementsOf(tensor),
                        bytes = static_cast<int64_t>(tensor.bytes())](const KernelMemory& m) {
    const void* dy = m.output_gradients[0];
    for (void* dx : m.input_gradients) {
      if (dx == nullptr) continue;
      if (fused == Fused::kRelu) {
        ApplyBackward(context, n, {Ending::kRelu}, m.outputs[0], dy, dx);
      } else {
        Copy(context, bytes, dy, dx);
      }
    }
    return absl::OkStatus();
  });
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
