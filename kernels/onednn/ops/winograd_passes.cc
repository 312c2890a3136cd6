// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/winograd_passes.h"

#include <array>
#include <optional>

#include "kernels/onednn/ops/layout.h"

namespace gg::onednn {
namespace {

std::optional<WinogradShape::Images> ImagesOf(const Desc& desc) {
  const Dims dims = DimsOf(desc);
  const Format format = FormatOf(desc);
  const bool last = format == Format::kChannelsLast;
  const bool vectors = last ? dims[1] % ChannelBlock() == 0 : format == Format::kChannelBlocks;
  if (!vectors || TypeOf(desc) != TypeOf(DataType::kFloat32)) return std::nullopt;
  return WinogradShape::Images{dims[1], dims[2], dims[3], last};
}

}  // namespace

SharedWinograd WinogradOf(const Context& context, const model::Convolution& op, const Desc& x,
                          const Desc& y) {
  const model::Window& window = op.options.window;
  constexpr std::array<int64_t, 2> kOne = {1, 1};
  if (op.options.groups != 1 || window.kernel[0] != window.kernel[1] || window.stride != kOne ||
      window.dilation != kOne) {
    return nullptr;
  }
  const WinogradLoops* const loops = FindWinogradLoops(ChannelBlock(), window.kernel[0]);
  const auto in = ImagesOf(x), out = ImagesOf(y);
  if (loops == nullptr || !in.has_value() || !out.has_value()) return nullptr;
  return std::make_shared<Winograd>(
      context, *loops, WinogradShape{DimsOf(x)[0], *in, *out, window.pad[0], window.pad[1]});
}

void AddWinogradForward(ProgramKernel& kernel, const Context& context,
                        const SharedWinograd& winograd, Fused activation) {
  const Place y{Place::kOutput, 0};
  const bool relu = activation == Fused::kRelu;
  kernel.forward.AddWithPad(winograd->scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    winograd->Forward(Find<float>(m, {Place::kInput, 0}), Find<float>(m, {Place::kParameter, 0}),
                      Find<float>(m, {Place::kParameter, 1}), relu, pad, Find<float>(m, y));
  });
  if (!relu) AddActivation(kernel.forward, context, activation, kernel.traits().outputs[0], y);
}

void AddWinogradBackwardData(Program& program, const SharedWinograd& winograd, Place dy) {
  const Place dx{Place::kInputGradient, 0};
  program.AddWithPad(
      winograd->scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        winograd->BackwardData(Find<float>(m, dy), Find<float>(m, {Place::kParameter, 0}), pad,
                               Find<float>(m, dx));
      },
      dx);
}

void AddWinogradBackwardParameters(Program& program, const SharedWinograd& winograd, Place dy) {
  const Place dw{Place::kParameterGradient, 0};
  program.AddWithPad(
      winograd->scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        winograd->BackwardParameters(Find<float>(m, {Place::kInput, 0}), Find<float>(m, dy), pad,
                                     Find<float>(m, dw),
                                     Find<float>(m, {Place::kParameterGradient, 1}));
      },
      dw);
}

}  // namespace gg::onednn
