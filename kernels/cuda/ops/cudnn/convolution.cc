// SPDX-License-Identifier: Apache-2.0
#include "model/ops/convolution.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/ops/bias.h"
#include "kernels/cuda/ops/cudnn/convolution_ways.h"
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
    padding = {.planes = in[0] * in[1], .image = {in[2], in[3]}, .padded = {}, .before = {}};
    shape = {
        .type = made_from.request.precision,
        .x = {in[0], in[1], in[2], in[3]},
        .w = {options.out_channels, in[1] / options.groups, window.kernel[0], window.kernel[1]},
        .y = {out[0], out[1], out[2], out[3]},
        .pad = {window.pad[0], window.pad[1]},
        .stride = window.stride,
        .dilation = window.dilation,
        .groups = options.groups,
        .backward_data = made_from.request.training && (made_from.request.wants_gradient.empty() ||
                                                        made_from.request.wants_gradient[0]),
        .backward_filter = made_from.request.training};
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
    return Aligned(static_cast<size_t>(padding.planes * padding.padded[0] * padding.padded[1]) *
                   SizeOf(shape.type));
  }
  int64_t weights() const { return shape.w[0] * shape.w[1] * shape.w[2] * shape.w[3]; }

  ConvolutionShape shape;
  Padding padding;
  bool pads = false;
};

// y = conv(x, w) + b. In a lower precision the weights are rounded once per step, and dw comes in that precision.
// Scratch: the padded image, its gradient (backward), dw before it becomes fp32 (backward), cuDNN's own.
class ConvolutionKernel final : public CudaKernel {
 public:
  ConvolutionKernel(const CudaRequest& made_from, const Geometry& geometry,
                    std::shared_ptr<const ConvolutionWays> ways)
      : CudaKernel(made_from),
        bias_(As<model::Convolution>(made_from).options.bias),
        geometry_(geometry),
        ways_(std::move(ways)) {
    KeepInput(0);
    if (packs()) traits_.packed_bytes = weight_bytes();
    traits_.forward_scratch_bytes = geometry_.padded_bytes() + ways_->forward.workspace_bytes;
    if (training()) {
      size_t own =
          std::max(ways_->backward_data.workspace_bytes, ways_->backward_filter.workspace_bytes);
      if (bias_) own = std::max(own, BiasScratchBytes(batch(), channels(), plane()));
      traits_.backward_scratch_bytes =
          2 * geometry_.padded_bytes() + (packs() ? Aligned(weight_bytes()) : 0) + own;
    }
    traits_.implementation = absl::StrCat("cuDNN ", static_cast<int>(ways_->forward.algorithm), "/",
                                          static_cast<int>(ways_->backward_data.algorithm), "/",
                                          static_cast<int>(ways_->backward_filter.algorithm),
                                          geometry_.pads ? ", padded before" : "");
  }

  absl::Status Load(Stream& stream, const KernelMemory& m) override {
    GG_RETURN_IF_ERROR(CheckLoad(m));
    if (!packs()) return absl::OkStatus();
    return Convert(Of(stream).raw(), geometry_.weights(), DataType::kFloat32,
                   m.parameters[0].data(), precision(), m.packed);
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_ASSIGN_OR_RETURN(const void* x, PaddedInput(stream, m));
    const auto& way = ways_->forward;
    GG_CUDA_CALL(libraries().cudnn.cudnnConvolutionForward, handle, &kOne, ways_->x.get(), x,
                 ways_->w.get(), Weight(m), way.convolution.get(), way.algorithm,
                 At(m.scratch, geometry_.padded_bytes()), way.workspace_bytes, &kZero,
                 ways_->y.get(), m.outputs[0]);
    if (!bias_) return absl::OkStatus();
    return AddBias(stream.raw(), batch(), channels(), plane(), precision(), m.parameters[1].data(),
                   m.outputs[0]);
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    void* const padded_dx = At(m.scratch, geometry_.padded_bytes());
    void* const low_dw = At(padded_dx, geometry_.padded_bytes());
    void* const own = At(low_dw, packs() ? Aligned(weight_bytes()) : 0);
    GG_RETURN_IF_ERROR(DifferentiateWeights(stream, m, low_dw, own));
    if (bias_) {
      GG_RETURN_IF_ERROR(BiasGradient(stream.raw(), batch(), channels(), plane(), precision(),
                                      m.output_gradients[0], own, m.parameter_gradients[1].data()));
    }
    void* const dx = InputGradient<void>(m);
    if (dx == nullptr) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    const auto& way = ways_->backward_data;
    GG_CUDA_CALL(libraries().cudnn.cudnnConvolutionBackwardData, handle, &kOne, ways_->w.get(),
                 Weight(m), ways_->y.get(), m.output_gradients[0], way.convolution.get(),
                 way.algorithm, own, way.workspace_bytes, &kZero, ways_->x.get(),
                 geometry_.pads ? padded_dx : dx);
    if (!geometry_.pads) return absl::OkStatus();
    return Crop(stream.raw(), geometry_.padding, precision(), padded_dx, dx);
  }

 private:
  bool packs() const { return precision() != DataType::kFloat32; }
  size_t weight_bytes() const {
    return static_cast<size_t>(geometry_.weights()) * SizeOf(precision());
  }
  int64_t batch() const { return output_shape()[0]; }
  int64_t channels() const { return output_shape()[1]; }
  int64_t plane() const { return output_shape()[2] * output_shape()[3]; }
  const void* Weight(const KernelMemory& m) const {
    return packs() ? m.packed : m.parameters[0].data();
  }
  static void* At(void* memory, size_t bytes) { return static_cast<char*>(memory) + bytes; }

  // The first part of the scratch, where padding comes before.
  absl::StatusOr<const void*> PaddedInput(CudaStream& stream, const KernelMemory& m) const {
    if (!geometry_.pads) return m.inputs[0];
    GG_RETURN_IF_ERROR(Pad(stream.raw(), geometry_.padding, precision(), m.inputs[0], m.scratch));
    return static_cast<const void*>(m.scratch);
  }

  absl::Status DifferentiateWeights(CudaStream& stream, const KernelMemory& m, void* low_dw,
                                    void* own) const {
    GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
    GG_ASSIGN_OR_RETURN(const void* x, PaddedInput(stream, m));
    float* const dw = m.parameter_gradients[0].data();
    const auto& way = ways_->backward_filter;
    GG_CUDA_CALL(libraries().cudnn.cudnnConvolutionBackwardFilter, handle, &kOne, ways_->x.get(), x,
                 ways_->y.get(), m.output_gradients[0], way.convolution.get(), way.algorithm, own,
                 way.workspace_bytes, &kZero, ways_->w.get(), packs() ? low_dw : dw);
    if (!packs()) return absl::OkStatus();
    return Convert(stream.raw(), geometry_.weights(), precision(), low_dw, DataType::kFloat32, dw);
  }

  const bool bias_;
  const Geometry geometry_;
  const std::shared_ptr<const ConvolutionWays> ways_;
};

}  // namespace

MadeKernel MakeConvolution(const CudaRequest& made_from) {
  const Geometry geometry(made_from, As<model::Convolution>(made_from).options);
  std::shared_ptr<const ConvolutionWays>& ways = made_from.known[geometry.shape.Text()];
  if (ways == nullptr) {
    auto found = FindWays(made_from.preparation, made_from.shared->libraries->cudnn,
                          made_from.choices, geometry.shape);
    if (!found.ok()) return Annotate(found.status(), "convolution");
    ways = *std::move(found);
  }
  return std::make_unique<ConvolutionKernel>(made_from, geometry, ways);
}

}  // namespace gg::cuda
