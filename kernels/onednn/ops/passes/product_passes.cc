// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/passes/product_passes.h"

#include <array>
#include <cstring>

#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/loops.h"

namespace gg::onednn {
namespace {

Factors FactorsOf(bool bfloat16) {
  return bfloat16 ? Factors::kBfloat16 : Factors::kFloat32;
}

// The pixels of `images` that make those of `y`, as rows.
std::optional<MatrixLayout> PixelsOf(const Desc& images, const Dims& y,
                                     const std::array<int64_t, 2>& stride) {
  const Dims dims = DimsOf(images);
  const int64_t channels = dims[1], plane = dims[2] * dims[3];
  const Format format = FormatOf(images);
  const bool last = format == Format::kChannelsLast;
  // Nobody would write the zeros that fill up a block.
  const bool whole_blocks = format == Format::kChannelBlocks && ChannelBlock() == kSliverLanes &&
                            channels % kSliverLanes == 0;
  if (!last && !whole_blocks) return std::nullopt;
  const int64_t pixel = last ? channels : kSliverLanes;
  return MatrixLayout{.rows = y[0] * y[2] * y[3],
                      .columns = channels,
                      .bfloat16 = TypeOf(images) == TypeOf(DataType::kBfloat16),
                      .strip = last ? kSliverLanes : plane * kSliverLanes,
                      .image = channels * plane,
                      .lines = y[2],
                      .line = stride[0] * dims[3] * pixel,
                      .pixels = y[3],
                      .pixel = stride[1] * pixel};
}

}  // namespace

void AddBiasGradient(ProgramKernel& kernel, const Context& context, int64_t rows, int64_t columns,
                     Place dy) {
  kernel.backward.Add([=, &context, type = kernel.traits().outputs[0].type](const KernelMemory& m) {
    ColumnSums(context, type, rows, columns, Find(m, dy),
               Find<float>(m, {Place::kParameterGradient, 1}));
    return absl::OkStatus();
  });
}

ProductPasses::ProductPasses(const Context& context, const MatrixLayout& x, const MatrixLayout& y)
    : context_(&context),
      factors_(FactorsOf(x.bfloat16)),
      x_(x),
      y_(y),
      w_(MatrixLayout::Dense(y.columns, x.columns, /*bfloat16=*/false)) {}

std::optional<ProductPasses> ProductPasses::OfLinear(const Context& context, int64_t rows,
                                                     int64_t in, int64_t out, DataType type) {
  const bool bfloat16 = type == DataType::kBfloat16;
  if (!HasSlivers(FactorsOf(bfloat16))) return std::nullopt;
  return ProductPasses(context, MatrixLayout::Dense(rows, in, bfloat16),
                       MatrixLayout::Dense(rows, out, bfloat16));
}

std::optional<ProductPasses> ProductPasses::OfConvolution(const Context& context,
                                                          const model::Convolution& op,
                                                          const Desc& x, const Desc& y) {
  const model::Window& window = op.options.window;
  if (op.options.groups != 1 || window.kernel != std::array<int64_t, 2>{1, 1} ||
      window.pad != decltype(window.pad){}) {
    return std::nullopt;
  }
  const auto in = PixelsOf(x, DimsOf(y), window.stride), out = PixelsOf(y, DimsOf(y), {1, 1});
  if (!in.has_value() || !out.has_value() || !HasSlivers(FactorsOf(in->bfloat16))) {
    return std::nullopt;
  }
  return ProductPasses(context, *in, *out);
}

void ProductPasses::AddForward(ProgramKernel& kernel, Fused activation) const {
  const Product product(*context_, factors_, {x_}, {w_, /*transposed=*/true}, y_);
  const bool relu = activation == Fused::kRelu;
  kernel.forward.AddWithPad(product.scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    product.Run(Find(m, kX), Find(m, kW), Find<float>(m, {Place::kParameter, 1}), relu, pad,
                Find(m, kY));
  });
  if (!relu) AddActivation(kernel.forward, *context_, activation, kernel.traits().outputs[0], kY);
}

void ProductPasses::AddBackwardData(ProgramKernel& kernel, Place dy) const {
  const TensorDesc& x = kernel.traits().inputs[0];
  if (x_.rows * x_.columns < model::Elements(x.shape)) {  // a stride leaves pixels out
    kernel.backward.Add(
        [context = context_, bytes = static_cast<int64_t>(x.bytes())](const KernelMemory& m) {
          context->ForRanges(bytes, [&](int64_t begin, int64_t end) {
            std::memset(Find<char>(m, kDx) + begin, 0, static_cast<size_t>(end - begin));
          });
          return absl::OkStatus();
        },
        kDx);
  }
  const Product product(*context_, factors_, {y_}, {w_}, x_);
  kernel.backward.AddWithPad(
      product.scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        product.Run(Find(m, dy), Find(m, kW), /*bias=*/nullptr, /*relu=*/false, pad, Find(m, kDx));
      },
      kDx);
}

absl::Status ProductPasses::AddBackwardParameters(ProgramKernel& kernel, Place dy,
                                                  bool bias) const {
  if (bias && y_.strip != kSliverLanes) {
    return absl::UnavailableError("own product: no sums over blocks of channels for a bias");
  }
  const Product product(*context_, factors_, {y_, /*transposed=*/true}, {x_}, w_);
  kernel.backward.AddWithPad(
      product.scratch_bytes(),
      [=](const KernelMemory& m, float* pad) {
        product.Run(Find(m, dy), Find(m, kX), /*bias=*/nullptr, /*relu=*/false, pad, Find(m, kDw));
      },
      kDw);
  if (bias) {
    AddBiasGradient(kernel, *context_, y_.rows, y_.columns, dy);
  }
  return absl::OkStatus();
}

}  // namespace gg::onednn
