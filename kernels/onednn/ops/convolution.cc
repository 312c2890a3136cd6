// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/convolution.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/packed_weights.h"
#include "kernels/onednn/ops/passes/product_passes.h"
#include "kernels/onednn/ops/passes/winograd_passes.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/direct_passes.h"
#include "kernels/onednn/ops/rows/group_convolution.h"
#include "kernels/onednn/ops/samples_convolution.h"
#include "kernels/onednn/ops/tuning/choices.h"

namespace gg::onednn {
namespace {

constexpr Algorithm kAlgorithms[] = {Algorithm::convolution_direct,
                                     Algorithm::convolution_winograd};
// The ways after those. oneDNN's Winograd is for 3x3 filters with AVX-512, and gone since version 3.
constexpr size_t kOwnWinograd = std::size(kAlgorithms), kOwnLargeWinograd = kOwnWinograd + 1,
                 kOwnProduct = kOwnLargeWinograd + 1, kOwnNarrowWinograd = kOwnProduct + 1,
                 kDirectGemm = kOwnNarrowWinograd + 1, kWayCount = kDirectGemm + 1;

const char* WinogradName(size_t way) {
  if (way == kOwnNarrowWinograd) return "own winograd, few channels";
  return way == kOwnWinograd ? "own winograd" : "own winograd, large tiles";
}

// Whether it is a linear layer over the pixels of a channels-last input.
bool IsLinearOverPixels(const Request& request, const model::Convolution& op) {
  const TensorDesc& x = request.x();
  const model::Window &window = op.options.window, pixel;
  return request.kernel.precision == DataType::kFloat32 && op.options.groups == 1 &&
         window.kernel == pixel.kernel && window.stride == pixel.stride &&
         window.pad == pixel.pad && (IsFloatChannelsLast(x) || x.shape[2] * x.shape[3] == 1);
}

// A convolution in one layout, each pass in any of the ways.
class Builder {
 public:
  // kOther: the layout that oneDNN prefers.
  Builder(const Environment& environment, const Request& request, const model::Convolution& op,
          Format format)
      : env_(environment),
        engine_(environment.context.engine),
        request_(request),
        type_(request.kernel.precision),
        fused_(FusedOf(request.kernel.activation)),
        x_shape_(request.x().shape),
        y_shape_(request.y()),
        bias_(request.desc.parameters.size() > 1),
        shape_(ShapeOf(op, format)) {
    const auto pd = ConvForward(engine_, shape_);
    if (IsReference(pd.impl_info_str())) {
      throw dnnl::error(dnnl_unimplemented, "no optimised convolution in this layout");
    }
    shape_.x = pd.src_desc();
    shape_.y = pd.dst_desc();
    winograds_[kOwnWinograd] = WinogradOf(env_.context, op, shape_.x, shape_.y, Tiles::kUsual);
    winograds_[kOwnLargeWinograd] =
        WinogradOf(env_.context, op, shape_.x, shape_.y, Tiles::kLarger);
    narrow_ = NarrowWinogradOf(env_.context, op, shape_.x, shape_.y);
    product_ = ProductPasses::OfConvolution(env_.context, op, shape_.x, shape_.y);
    if (format == Format::kChannelsLast && IsLinearOverPixels(request, op)) {
      direct_ = {&env_.context, model::Elements(x_shape_) / x_shape_[1], x_shape_[1], y_shape_[1]};
    }
  }

  bool has_direct_gemm() const { return direct_.has_value(); }
  bool has_own_loops() const { return Can(kOwnWinograd) || Can(kOwnProduct); }
  bool SameLayouts(const Builder& other) const {
    return SameLayout(shape_.x, other.shape_.x) && SameLayout(shape_.y, other.shape_.y);
  }

  PreparedKernel Build(const Ways& ways) {
    for (size_t way = kOwnWinograd; way < kWayCount; ++way) {
      if (ways.Has(way) && !Can(way)) {
        return absl::UnavailableError("convolution: not one for these loops");
      }
    }
    if (ways.data == kOwnNarrowWinograd) {
      return absl::UnavailableError(
          "convolution: the loops for few channels have no backward data");
    }
    auto kernel = std::make_unique<ProgramKernel>(env_.context, request_.kernel, request_.desc);
    KernelTraits& traits = kernel->edit_traits();
    traits.inputs = {TensorOf(shape_.x, x_shape_, type_)};
    traits.outputs = {TensorOf(shape_.y, y_shape_, type_)};
    traits.keeps_input[0] = request_.kernel.training;
    traits.keeps_output[0] = request_.kernel.training && fused_ != Fused::kNone;
    if (ways.forward.has_value()) GG_RETURN_IF_ERROR(AddForward(*kernel, *ways.forward));
    if (ways.data.has_value() || ways.parameters.has_value()) {
      const Place dy =
          AddActivationGradient(kernel->backward, env_.context, fused_, traits.outputs[0],
                                {Place::kOutput, 0}, {Place::kOutputGradient, 0});
      if (ways.parameters.has_value()) {
        GG_RETURN_IF_ERROR(AddBackwardParameters(*kernel, *ways.parameters, dy));
      }
      if (ways.data.has_value()) GG_RETURN_IF_ERROR(AddBackwardData(*kernel, *ways.data, dy));
    }
    kernel->Seal();
    return kernel;
  }

 private:
  // Of an own way.
  bool Can(size_t way) const {
    if (way == kDirectGemm) return direct_.has_value();
    if (way == kOwnNarrowWinograd) return narrow_ != nullptr;
    return way == kOwnProduct ? product_.has_value() : winograds_[way] != nullptr;
  }

  ConvShape ShapeOf(const model::Convolution& op, Format format) {
    const model::Window& window = op.options.window;
    const model::Shape& w = request_.desc.parameters[0].shape;
    const int64_t groups = op.options.groups;
    const auto weight_type = TypeOf(type_);
    if (groups == 1) {
      w_dims_ = Dims(w.begin(), w.end());
    } else {
      w_dims_ = {groups, w[0] / groups, w[1], w[2], w[3]};
    }
    const auto image = [&](const model::Shape& shape) {
      return format == Format::kOther ? Desc(Dims(shape.begin(), shape.end()), TypeOf(type_),
                                             dnnl::memory::format_tag::any)
                                      : DescOf(shape, type_, format);
    };
    return {.x = image(x_shape_),
            .w = Desc(w_dims_, weight_type, dnnl::memory::format_tag::any),
            .b = bias_ ? DenseDesc({w[0]}, DataType::kFloat32) : Desc(),
            .y = image(y_shape_),
            .strides = {window.stride[0], window.stride[1]},
            .pad = {window.pad[0], window.pad[1]},
            .pad_end = {EndPad(window, 0), EndPad(window, 1)},
            .dilates = {window.dilation[0] - 1, window.dilation[1] - 1}};
  }

  // What the last window reaches over the lower or right edge; oneDNN wants no more.
  int64_t EndPad(const model::Window& window, int d) const {
    const int64_t in = x_shape_[static_cast<size_t>(d) + 2],
                  out = y_shape_[static_cast<size_t>(d) + 2];
    const int64_t last = (out - 1) * window.stride[d] + model::Reach(window, d);
    return std::max<int64_t>(0, last - in - window.pad[d]);
  }

  ConvShape With(size_t way) const {
    ConvShape shape = shape_;
    shape.algorithm = kAlgorithms[way];
    return shape;
  }

  static absl::Status Note(ProgramKernel& kernel, absl::string_view pass,
                           const char* implementation) {
    GG_RETURN_IF_ERROR(RefuseReference(absl::StrCat("convolution ", pass), implementation));
    std::string& text = kernel.edit_traits().implementation;
    absl::StrAppend(&text, text.empty() ? "" : "; ", pass, " ", implementation);
    return absl::OkStatus();
  }

  // The weight's gradient, and in fp32 the weight, as they lie outside.
  Desc Canonical() const { return DenseDesc(w_dims_, DataType::kFloat32); }

  absl::Status AddForward(ProgramKernel& kernel, size_t way) {
    if (winograds_[way] != nullptr) {
      AddWinogradForward(kernel, env_.context, winograds_[way], fused_);
      return Note(kernel, "forward", WinogradName(way));
    }
    if (way == kOwnNarrowWinograd) {
      AddWinogradForward(kernel, env_.context, narrow_, fused_);
      return Note(kernel, "forward", WinogradName(way));
    }
    if (way == kDirectGemm) {
      direct_->AddForward(kernel, fused_);
      return Note(kernel, "forward", kDirectName);
    }
    if (way == kOwnProduct) {
      product_->AddForward(kernel, fused_);
      return Note(kernel, "forward", kProductName);
    }
    const ConvShape shape = With(way);
    Fused after = Fused::kNone;
    const auto pd = [&] {
      try {
        return ConvForward(engine_, shape, EndingWith(fused_));
      } catch (const dnnl::error&) {  // does not end with an activation: one more pass
        if (fused_ == Fused::kNone) throw;
        after = fused_;
        return ConvForward(engine_, shape);
      }
    }();
    GG_RETURN_IF_ERROR(Note(kernel, "forward", pd.impl_info_str()));
    Program& program = kernel.forward;
    std::vector<Argument> arguments = {{DNNL_ARG_SRC, shape.x, {Place::kInput, 0}},
                                       {DNNL_ARG_WEIGHTS, pd.weights_desc(),
                                        WeightsIn(pd.weights_desc(), Canonical(), kernel, program)},
                                       {DNNL_ARG_DST, shape.y, {Place::kOutput, 0}}};
    if (bias_) arguments.push_back({DNNL_ARG_BIAS, shape.b, {Place::kParameter, 1}});
    program.Add(dnnl::convolution_forward(pd), pd.scratchpad_desc(), std::move(arguments));
    AddActivation(program, env_.context, after, kernel.traits().outputs[0], {Place::kOutput, 0});
    return absl::OkStatus();
  }

  absl::Status AddBackwardData(ProgramKernel& kernel, size_t way, Place dy) {
    if (winograds_[way] != nullptr) {
      AddWinogradBackwardData(kernel.backward, winograds_[way], dy);
      return Note(kernel, "backward data", WinogradName(way));
    }
    if (way == kDirectGemm) {
      direct_->AddBackwardData(kernel, dy);
      return Note(kernel, "backward data", kDirectName);
    }
    if (way == kOwnProduct) {
      product_->AddBackwardData(kernel, dy);
      return Note(kernel, "backward data", kProductName);
    }
    const ConvShape shape = With(way);
    const auto pd = ConvBackwardData(engine_, shape, ConvForward(engine_, shape));
    GG_RETURN_IF_ERROR(Note(kernel, "backward data", pd.impl_info_str()));
    const Place dx{Place::kInputGradient, 0};
    kernel.backward.Add(dnnl::convolution_backward_data(pd), pd.scratchpad_desc(),
                        {{DNNL_ARG_DIFF_DST, shape.y, dy},
                         {DNNL_ARG_WEIGHTS, pd.weights_desc(),
                          WeightsIn(pd.weights_desc(), Canonical(), kernel, kernel.backward, dx)},
                         {DNNL_ARG_DIFF_SRC, shape.x, dx}},
                        dx);
    return absl::OkStatus();
  }

  absl::Status AddBackwardParameters(ProgramKernel& kernel, size_t way, Place dy) {
    if (winograds_[way] != nullptr) {
      AddWinogradBackwardParameters(kernel.backward, winograds_[way], dy);
      return Note(kernel, "backward weights", WinogradName(way));
    }
    if (way == kOwnNarrowWinograd) {
      AddWinogradBackwardParameters(kernel.backward, narrow_, dy);
      return Note(kernel, "backward weights", WinogradName(way));
    }
    if (way == kDirectGemm) {
      direct_->AddBackwardParameters(kernel, dy);
      return Note(kernel, "backward weights", kDirectName);
    }
    if (way == kOwnProduct) {
      GG_RETURN_IF_ERROR(product_->AddBackwardParameters(kernel, dy, bias_));
      return Note(kernel, "backward weights", kProductName);
    }
    const ConvShape forward = With(way);
    ConvShape shape = forward;
    // Sums of bf16 products are fp32.
    shape.w = Desc(w_dims_, TypeOf(DataType::kFloat32), dnnl::memory::format_tag::any);
    const auto pd = ConvBackwardWeights(engine_, shape, ConvForward(engine_, forward));
    GG_RETURN_IF_ERROR(Note(kernel, "backward weights", pd.impl_info_str()));
    Program& program = kernel.backward;
    const Place outside{Place::kParameterGradient, 0};
    const Desc dw_desc = pd.diff_weights_desc();
    const bool direct = SameLayout(dw_desc, Canonical());
    const Place dw = direct ? outside : program.Scratch(dw_desc.get_size());
    std::vector<Argument> arguments = {{DNNL_ARG_SRC, shape.x, {Place::kInput, 0}},
                                       {DNNL_ARG_DIFF_DST, shape.y, dy},
                                       {DNNL_ARG_DIFF_WEIGHTS, dw_desc, dw}};
    if (bias_) arguments.push_back({DNNL_ARG_DIFF_BIAS, shape.b, {Place::kParameterGradient, 1}});
    program.Add(dnnl::convolution_backward_weights(pd), pd.scratchpad_desc(), std::move(arguments),
                outside);
    if (!direct) program.Reorder(dw_desc, dw, Canonical(), outside, outside);
    return absl::OkStatus();
  }

  const Environment& env_;
  const dnnl::engine& engine_;
  const Request request_;
  const DataType type_;
  const Fused fused_;
  const model::Shape x_shape_, y_shape_;
  const bool bias_;
  Dims w_dims_;
  ConvShape shape_;
  std::array<SharedWinograd, kWayCount> winograds_;  // by way
  SharedNarrowWinograd narrow_;
  std::optional<ProductPasses> product_;
  std::optional<DirectPasses> direct_;
};

PreparedKernel PrepareIn(Format format, const Environment& env, const Request& request,
                         const model::Convolution& op) {
  Builder builder(env, request, op, format);
  // Blocks that oneDNN does not prefer are worth their timing for own loops only, which need whole vectors of channels.
  if (format == Format::kChannelBlocks &&
      (!builder.has_own_loops() ||
       builder.SameLayouts(Builder(env, request, op, Format::kOther)))) {
    return absl::UnavailableError("convolution: nothing new in blocks of channels");
  }
  // The passes do not see the layout that the input comes in.
  KernelRequest named = request.kernel;
  named.inputs[0].layout = nullptr;
  const ChoiceKey key = KeyOf(named).With(absl::StrCat(
      " in format ", static_cast<int>(format), builder.has_direct_gemm() ? " as rows" : ""));
  GG_ASSIGN_OR_RETURN(const Ways ways,
                      FastestWays(env, key, request, kWayCount,
                                  [&](const Ways& some) { return builder.Build(some); }));
  return builder.Build(ways);
}

PreparedKernel PrepareExactly(const Environment& env, const Request& request,
                              const model::Convolution& op) {
  // oneDNN 2.6 makes the filters' gradient of such images from scratch memory that it has not written.
  if (request.kernel.precision == DataType::kBfloat16 &&
      request.x().shape[3] < op.options.window.stride[1]) {
    return absl::UnavailableError("convolution: not in bf16 for images narrower than the stride");
  }
  if (auto kernel = PrepareGroupConvolution(env.context, request, op, AllDirectLoops().front());
      kernel.ok()) {
    return kernel;
  }
  std::vector<KernelMaker> makers;
  if (PrefersSamples(request, op)) {
    makers.push_back([&] { return PrepareSamplesConvolution(env, request, op); });
  }
  for (const Format format : {Format::kOther, Format::kChannelsLast, Format::kChannelBlocks}) {
    makers.push_back([&, format] { return PrepareIn(format, env, request, op); });
  }
  GG_ASSIGN_OR_RETURN(const size_t best, env.choices.Fastest(env.context, KeyOf(request.kernel),
                                                             request, Part(), makers));
  PreparedKernel kernel = makers[best]();
  if (kernel.ok() && !request.kernel.is_urgent) {
    // Who gives it the layout that it wants gets the same kernel.
    KernelRequest again = request.kernel;
    again.inputs = (*kernel)->traits().inputs;
    env.choices.Remember(KeyOf(again).exact, best);
  }
  return kernel;
}

}  // namespace

PreparedKernel PrepareConvolution(const Environment& env, const Request& request,
                                  const model::Convolution& op) {
  return PrepareOrInFloat32(request, [&](const Request& r) { return PrepareExactly(env, r, op); });
}

}  // namespace gg::onednn
