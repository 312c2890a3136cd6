// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/passes/winograd_passes.h"

#include <array>
#include <optional>

#include "kernels/onednn/ops/layout.h"

namespace gg::onednn {
namespace {

// Of a tensor that has its channels last, or lies in the other format.
std::optional<WinogradShape::Images> ImagesOf(const Desc& desc, Format other) {
  const Dims dims = DimsOf(desc);
  const Format format = FormatOf(desc);
  const bool last = format == Format::kChannelsLast;
  if (!last && format != other) return std::nullopt;
  return WinogradShape::Images{dims[1], dims[2], dims[3], last};
}

std::optional<WinogradShape> ShapeOf(const model::Convolution& op, const Desc& x, Format of_x,
                                     const Desc& y) {
  const model::Window& window = op.options.window;
  const auto in = ImagesOf(x, of_x), out = ImagesOf(y, Format::kChannelBlocks);
  if (op.options.groups != 1 || window.kernel[0] != window.kernel[1] ||
      window.stride[0] != window.stride[1] || window.dilation != std::array<int64_t, 2>{1, 1} ||
      !in.has_value() || !out.has_value()) {
    return std::nullopt;
  }
  return WinogradShape{.batch = DimsOf(x)[0],
                       .x = *in,
                       .y = *out,
                       .taps = window.kernel[0],
                       .stride = window.stride[0],
                       .top = window.pad[0],
                       .left = window.pad[1],
                       .bfloat16 = TypeOf(x) == TypeOf(DataType::kBfloat16)};
}

}  // namespace

SharedWinograd WinogradOf(const Context& context, const model::Convolution& op, const Desc& x,
                          const Desc& y, Tiles tiles) {
  const WinogradTable* const table = WinogradTableOf(ChannelBlock());
  const std::optional<WinogradShape> usual = ShapeOf(op, x, Format::kChannelBlocks, y);
  if (table == nullptr || !usual.has_value()) return nullptr;
  WinogradShape shape = *usual;
  if (tiles == Tiles::kLarger) {
    const std::optional<int64_t> larger = LargerTile(shape);
    if (!larger.has_value()) return nullptr;
    shape.tile = *larger;
  }
  const WinogradLoops* const loops = FindWinogradLoops(*table, shape);
  if (loops == nullptr) return nullptr;
  return std::make_shared<Winograd>(context, *loops, shape,
                                    Winograd::DivisionFor(*loops, shape, context.threads),
                                    Winograd::ProductsFor(*loops, shape));
}

SharedNarrowWinograd NarrowWinogradOf(const Context& context, const model::Convolution& op,
                                      const Desc& x, const Desc& y) {
  const WinogradTable* const table = WinogradTableOf(ChannelBlock());
  const std::optional<WinogradShape> shape = ShapeOf(op, x, Format::kDense, y);
  if (table == nullptr || !shape.has_value()) return nullptr;
  const WinogradLoops* const loops = FindNarrowLoops(*table, *shape);
  return loops == nullptr ? nullptr : std::make_shared<NarrowWinograd>(context, *loops, *shape);
}

template <typename Shared>
void AddWinogradForward(ProgramKernel& kernel, const Context& context, const Shared& winograd,
                        Fused activation) {
  const Place y{Place::kOutput, 0};
  const bool relu = activation == Fused::kRelu;
  kernel.forward.AddWithPad(winograd->scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    winograd->Forward(Find(m, {Place::kInput, 0}), Find<float>(m, {Place::kParameter, 0}),
                      Find<float>(m, {Place::kParameter, 1}), relu, pad, Find(m, y));
  });
  if (!relu) AddActivation(kernel.forward, context, activation, kernel.traits().outputs[0], y);
}

void AddWinogradBackwardData(Program& program, const SharedWinograd& winograd, Place dy) {
  const Place dx{Place::kInputGradient, 0};
  program.AddWithPad(
      winograd->scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        winograd->BackwardData(Find(m, dy), Find<float>(m, {Place::kParameter, 0}), pad,
                               Find(m, dx));
      },
      dx);
}

template <typename Shared>
void AddWinogradBackwardParameters(Program& program, const Shared& winograd, Place dy) {
  const Place dw{Place::kParameterGradient, 0};
  program.AddWithPad(
      winograd->scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        winograd->BackwardParameters(Find(m, {Place::kInput, 0}), Find(m, dy), pad,
                                     Find<float>(m, dw),
                                     Find<float>(m, {Place::kParameterGradient, 1}));
      },
      dw);
}

template void AddWinogradForward(ProgramKernel&, const Context&, const SharedWinograd&, Fused);
template void AddWinogradForward(ProgramKernel&, const Context&, const SharedNarrowWinograd&,
                                 Fused);
template void AddWinogradBackwardParameters(Program&, const SharedWinograd&, Place);
template void AddWinogradBackwardParameters(Program&, const SharedNarrowWinograd&, Place);

}  // namespace gg::onednn
