// SPDX-License-Identifier: Apache-2.0
#include "model/ops/convolution.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/bias.h"
#include "kernels/cuda/ops/cudnn/convolution_tuner.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/cuda/ops/moves.h"
#include "kernels/cuda/ops/padding.h"

namespace gg::cuda {
namespace {

// What cuDNN computes, and the padding before it where that is not the same on opposite sides. Then the image is made just as
// large as the windows reach.
struct Geometry {
  Geometry(const CudaRequest& made_from, const model::ConvolutionOptions& options) {
    const model::Shape &in = made_from.request.inputs[0].shape, &out = made_from.desc.outputs[0];
    const model::Window& window = options.window;
    const int64_t depth = made_from.channels_last ? in[1] : 1;
    padding = {.planes = in[0] * in[1] / depth,
               .depth = depth,
               .image = {in[2], in[3]},
               .padded = {},
               .before = {}};
    const KernelRequest& request = made_from.request;
    const bool wants_dx = request.wants_gradient.empty() || request.wants_gradient[0];
    shape = {
        .type = request.precision,
        .channels_last = made_from.channels_last,
        .x = {in[0], in[1], in[2], in[3]},
        .w = {options.out_channels, in[1] / options.groups, window.kernel[0], window.kernel[1]},
        .y = {out[0], out[1], out[2], out[3]},
        .pad = {window.pad[0], window.pad[1]},
        .stride = window.stride,
        .dilation = window.dilation,
        .groups = options.groups,
        .needs = {true, request.training && wants_dx, request.training}};
    for (size_t d = 0; d < 2; ++d) {
      const int64_t reach = model::Reach(window, static_cast<int>(d));
      const int64_t with_padding = in[d + 2] + 2 * window.pad[d];
      pads = pads || with_padding < reach ||
             (with_padding - reach) / window.stride[d] + 1 != out[d + 2];
      padding.padded[d] = (out[d + 2] - 1) * window.stride[d] + reach;
      padding.before[d] = window.pad[d];
    }
    if (!pads) return;
    shape.x[2] = padding.padded[0];
    shape.x[3] = padding.padded[1];
    shape.pad = {0, 0};
  }

  size_t padded_bytes() const {
    if (!pads) return 0;
    return Aligned(static_cast<size_t>(shape.x[0] * shape.x[1] * shape.x[2] * shape.x[3]) *
                   SizeOf(shape.type));
  }

  ConvolutionShape shape;
  Padding padding;
  bool pads = false;
};

// y = conv(x, w) + b. cuDNN never sees the parameters' own memory, which is aligned to a float only:
// Load copies the filters, in the precision and layout of the images, and dw comes back that way.
// Scratch: the padded image, its gradient (backward), dw as cuDNN writes it (backward), cuDNN's own.
class ConvolutionKernel final : public CudaKernel {
 public:
  ConvolutionKernel(const CudaRequest& made_from, const Geometry& geometry, TunedConvolution tuned)
      : CudaKernel(made_from),
        bias_(As<model::Convolution>(made_from).options.bias),
        geometry_(geometry),
        tuned_(std::move(tuned)),
        filters_{made_from.desc.parameters[0].shape},
        packed_{filters_.shape, precision()} {
    if (channels_last()) packed_ = InChannelsLast(packed_);
    KeepInput(0);
    traits_.packed_bytes = packed_.bytes();
    const auto& algorithms = tuned_.algorithms;
    traits_.forward_scratch_bytes = geometry_.padded_bytes() + algorithms[kPassY].workspace_bytes;
    if (training()) {
      size_t own =
          std::max(algorithms[kPassDx].workspace_bytes, algorithms[kPassDw].workspace_bytes);
      if (bias_) own = std::max(own, BiasScratchBytes(rows(), channels(), plane()));
      traits_.backward_scratch_bytes =
          2 * geometry_.padded_bytes() + Aligned(packed_.bytes()) + own;
    }
    traits_.implementation =
        absl::StrCat(tuned_.implementation, geometry_.pads ? ", padded before" : "");
  }

  absl::Status Load(Stream& stream, const KernelMemory& m) override {
    GG_RETURN_IF_ERROR(CheckLoad(m));
    return Convert(Of(stream).raw(), filters_, m.parameters[0].data(), packed_, m.packed);
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    GG_ASSIGN_OR_RETURN(const void* x, PaddedInput(stream, m));
    GG_RETURN_IF_ERROR(tuned_.Run(stream, libraries().cudnn, kPassY, x, m.packed,
                                  At(m.scratch, geometry_.padded_bytes()), m.outputs[0]));
    if (!bias_) return absl::OkStatus();
    return AddBias(stream.raw(), rows(), channels(), plane(), precision(), m.parameters[1].data(),
                   m.outputs[0]);
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    void* const padded_dx = At(m.scratch, geometry_.padded_bytes());
    void* const dw = At(padded_dx, geometry_.padded_bytes());
    void* const own = At(dw, Aligned(packed_.bytes()));
    const void* const dy = m.output_gradients[0];
    GG_ASSIGN_OR_RETURN(const void* x, PaddedInput(stream, m));
    GG_RETURN_IF_ERROR(tuned_.Run(stream, libraries().cudnn, kPassDw, x, dy, own, dw));
    GG_RETURN_IF_ERROR(
        Convert(stream.raw(), packed_, dw, filters_, m.parameter_gradients[0].data()));
    if (bias_) {
      GG_RETURN_IF_ERROR(BiasGradient(stream.raw(), rows(), channels(), plane(), precision(), dy,
                                      own, m.parameter_gradients[1].data()));
    }
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr) return absl::OkStatus();
    GG_RETURN_IF_ERROR(tuned_.Run(stream, libraries().cudnn, kPassDx, m.packed, dy, own,
                                  geometry_.pads ? padded_dx : dx));
    if (!geometry_.pads) return absl::OkStatus();
    return Crop(stream.raw(), geometry_.padding, precision(), padded_dx, dx);
  }

 private:
  // The output as the bias sees it: rows x channels x plane.
  int64_t rows() const { return output_elements() / (channels() * plane()); }
  int64_t channels() const { return output_shape()[1]; }
  int64_t plane() const { return channels_last() ? 1 : output_shape()[2] * output_shape()[3]; }
  static void* At(void* memory, size_t bytes) { return static_cast<char*>(memory) + bytes; }

  // The first part of the scratch, where padding comes before.
  absl::StatusOr<const void*> PaddedInput(CudaStream& stream, const KernelMemory& m) const {
    if (!geometry_.pads) return m.inputs[0];
    GG_RETURN_IF_ERROR(Pad(stream.raw(), geometry_.padding, precision(), m.inputs[0], m.scratch));
    return static_cast<const void*>(m.scratch);
  }

  const bool bias_;
  const Geometry geometry_;
  const TunedConvolution tuned_;
  const TensorDesc filters_;  // as a parameter
  TensorDesc packed_;         // as cuDNN reads them
};

}  // namespace

MadeKernel MakeConvolution(const CudaRequest& made_from) {
  const Geometry geometry(made_from, As<model::Convolution>(made_from).options);
  auto tuned =
      made_from.tuner.Tune(made_from.preparation, geometry.shape, made_from.request.is_urgent);
  if (!tuned.ok()) return Annotate(tuned.status(), "convolution");
  return std::make_unique<ConvolutionKernel>(made_from, geometry, *std::move(tuned));
}

}  // namespace gg::cuda
