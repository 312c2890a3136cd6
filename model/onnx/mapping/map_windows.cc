// SPDX-License-Identifier: Apache-2.0
#include <algorithm>

#include "core/status.h"
#include "model/onnx/operators.h"
#include "model/ops/convolution.h"
#include "model/ops/pooling.h"

namespace gg::model::onnx {
namespace {

absl::Status RefuseRank(const Shape& shape) {
  return Refuse("its input is ", ToString(shape),
                ", only sequences (batch, channels, length) and images (batch, channels, height, "
                "width) are supported");
}

// Input 0 of a layer with windows. A sequence is an image of one row.
struct Images {
  ValueId value;
  bool sequence;
};

absl::StatusOr<Images> ReadImages(Call& call) {
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  const Shape& shape = call.assembly().ShapeOf(input);
  if (shape.size() == 4) return Images{input, false};
  if (shape.size() != 3) return RefuseRank(shape);
  GG_ASSIGN_OR_RETURN(const ValueId image, call.assembly().AsImage(input));
  return Images{image, true};
}

absl::Status BindLike(Call& call, const Images& input, ValueId output) {
  if (input.sequence) {
    GG_ASSIGN_OR_RETURN(output, call.assembly().AsSequence(output));
  }
  return call.Bind(0, output);
}

// `numbers` are pairs of height and width; the attribute of a sequence has only the widths.
template <size_t N>
absl::Status ReadInts(Call& call, const char* name, std::array<int64_t, N>* numbers,
                      bool sequence = false) {
  if (!call.HasAttribute(name)) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const auto given, call.Ints(name, {}));
  const size_t count = sequence ? N / 2 : N;
  if (given.size() != count) {
    return Refuse("attribute ", name, " has ", given.size(), " numbers, must have ", count);
  }
  for (size_t i = 0; i < count; ++i) (*numbers)[sequence ? 2 * i + 1 : i] = given[i];
  return absl::OkStatus();
}

// SAME: as many windows as the stride divides the image into; what is missing is added on both sides, of an odd number the rest
// below and right (UPPER) or above and left (LOWER).
absl::Status PadSame(bool upper, const Shape& image, Window* window) {
  for (size_t d = 0; d < 2; ++d) {
    const int64_t size = image[2 + d], stride = window->stride[d];
    constexpr int64_t kMost = int64_t{1} << 30;
    for (const int64_t n : {size, stride, window->kernel[d], window->dilation[d]}) {
      if (n < 1 || n > kMost) return Refuse("auto_pad of a window with ", n);
    }
    const int64_t windows = (size + stride - 1) / stride;
    const int64_t reach = Reach(*window, static_cast<int>(d));
    const int64_t pad = std::max<int64_t>(0, (windows - 1) * stride + reach - size);
    window->pad[d] = upper ? pad / 2 : pad - pad / 2;
    window->pad[d + 2] = pad - window->pad[d];
  }
  return absl::OkStatus();
}

absl::StatusOr<Window> ReadWindow(Call& call, std::array<int64_t, 2> kernel, const Images& input) {
  Window window = {.kernel = kernel};
  GG_RETURN_IF_ERROR(ReadInts(call, "strides", &window.stride, input.sequence));
  GG_RETURN_IF_ERROR(ReadInts(call, "dilations", &window.dilation, input.sequence));
  GG_RETURN_IF_ERROR(ReadInts(call, "pads", &window.pad, input.sequence));
  enum { kNotSet, kValid, kSameUpper, kSameLower };
  GG_ASSIGN_OR_RETURN(const size_t auto_pad,
                      call.Choice("auto_pad", {"NOTSET", "VALID", "SAME_UPPER", "SAME_LOWER"}));
  if (auto_pad == kValid) window.pad = {0, 0, 0, 0};
  if (auto_pad == kSameUpper || auto_pad == kSameLower) {
    GG_RETURN_IF_ERROR(
        PadSame(auto_pad == kSameUpper, call.assembly().ShapeOf(input.value), &window));
  }
  return window;
}

absl::Status MapPool(Call& call, PoolOptions options) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 1));
  GG_ASSIGN_OR_RETURN(const Images input, ReadImages(call));
  if (!call.HasAttribute("kernel_shape")) return Refuse("attribute kernel_shape is missing");
  std::array<int64_t, 2> kernel = {1, 1};
  GG_RETURN_IF_ERROR(ReadInts(call, "kernel_shape", &kernel, input.sequence));
  GG_ASSIGN_OR_RETURN(options.window, ReadWindow(call, kernel, input));
  GG_ASSIGN_OR_RETURN(const int64_t ceil_mode, call.Int("ceil_mode", 0));
  options.window.ceil_mode = ceil_mode != 0;
  GG_ASSIGN_OR_RETURN(const int64_t count_pad, call.Int("count_include_pad", 0));
  options.count_include_pad =
      count_pad != 0 && options.window.pad != std::array<int64_t, 4>{0, 0, 0, 0};
  if (options.window.kernel == std::array<int64_t, 2>{1, 1} &&
      options.window.stride == std::array<int64_t, 2>{1, 1} &&
      options.window.pad == std::array<int64_t, 4>{0, 0, 0, 0}) {
    return BindLike(call, input, input.value);  // an adaptive pool of images that have its size
  }
  GG_ASSIGN_OR_RETURN(const ValueId output, call.Emit<Pool>(options, {input.value}));
  return BindLike(call, input, output);
}

// PyTorch's LocalResponseNorm: a mean along the first of three dimensions is one along the height of an image whose rows are planes.
absl::Status MapMeanOfPlanes(Call& call, ValueId input) {
  std::array<int64_t, 3> kernel = {1, 1, 1}, strides = {1, 1, 1}, dilations = {1, 1, 1};
  std::array<int64_t, 6> pads = {};
  GG_RETURN_IF_ERROR(ReadInts(call, "kernel_shape", &kernel));
  GG_RETURN_IF_ERROR(ReadInts(call, "strides", &strides));
  GG_RETURN_IF_ERROR(ReadInts(call, "dilations", &dilations));
  GG_RETURN_IF_ERROR(ReadInts(call, "pads", &pads));
  GG_RETURN_IF_ERROR(call.Choice("auto_pad", {"NOTSET", "VALID"}).status());
  constexpr std::array<int64_t, 3> kOnes = {1, 1, 1};
  if (kernel[1] != 1 || kernel[2] != 1 || strides != kOnes || dilations != kOnes ||
      pads != std::array<int64_t, 6>{}) {
    return RefuseRank(call.assembly().ShapeOf(input));
  }
  // Without strides and padding they change nothing.
  call.Ignore("ceil_mode");
  call.Ignore("count_include_pad");
  Shapes volumes = call.assembly().ShapesOf(input), images;
  for (size_t probe = 0; probe < volumes.size(); ++probe) {
    const Shape& in = volumes[probe];
    images[probe] = {in[0], in[1], in[2], in[3] * in[4]};
  }
  GG_ASSIGN_OR_RETURN(ValueId value, ReshapeTo(call, input, images));
  GG_ASSIGN_OR_RETURN(
      value, call.Emit<Pool>({.kind = PoolOptions::kAverage, .window = {.kernel = {kernel[0], 1}}},
                             {value}));
  for (Shape& shape : volumes) shape[2] -= kernel[0] - 1;
  GG_ASSIGN_OR_RETURN(value, ReshapeTo(call, value, volumes));
  return call.Bind(0, value);
}

absl::Status MapGlobalPool(Call& call, PoolOptions::Kind kind) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 1));
  GG_ASSIGN_OR_RETURN(const Images input, ReadImages(call));
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      call.Emit<Pool>({.kind = kind, .global = true}, {input.value}));
  return BindLike(call, input, output);
}

}  // namespace

absl::Status MapConv(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(2, 3));
  GG_ASSIGN_OR_RETURN(const Images input, ReadImages(call));
  GG_ASSIGN_OR_RETURN(const TensorPtr weight, call.Known(1, "the weight"));
  if (weight->shape.size() != (input.sequence ? 3 : 4)) {
    return Refuse("its weight is ", ToString(weight->shape), ", must have ",
                  input.sequence ? "three" : "four", " dimensions");
  }
  if (weight->trainable) call.NameByWeight(weight->weight);
  std::array<int64_t, 2> kernel = {input.sequence ? 1 : weight->shape[2], weight->shape.back()};
  GG_RETURN_IF_ERROR(ReadInts(call, "kernel_shape", &kernel, input.sequence));
  ConvolutionOptions options = {.out_channels = weight->shape[0], .bias = call.Has(2)};
  GG_ASSIGN_OR_RETURN(options.window, ReadWindow(call, kernel, input));
  GG_ASSIGN_OR_RETURN(options.groups, call.Int("group", 1));
  const int64_t channels = call.assembly().ShapeOf(input.value)[1];
  if (options.groups < 1 || channels % options.groups != 0) {
    return Refuse("attribute group is ", options.groups, ", must divide the ", channels,
                  " channels of its input");
  }
  Shape stored = {options.out_channels, channels / options.groups, kernel[0], kernel[1]};
  if (input.sequence) stored.erase(stored.begin() + 2);
  GG_ASSIGN_OR_RETURN(Weight values, call.AsParameter(1, "weight", stored));
  values.row_in_files = input.sequence;
  std::vector<Weight> parameters = {std::move(values)};
  if (options.bias) {
    GG_ASSIGN_OR_RETURN(Weight bias, call.AsParameter(2, "bias", {options.out_channels}));
    parameters.push_back(std::move(bias));
  }
  GG_ASSIGN_OR_RETURN(const ValueId output,
                      call.Emit<Convolution>(options, {input.value}, std::move(parameters)));
  return BindLike(call, input, output);
}

absl::Status MapMaxPool(Call& call) {
  GG_RETURN_IF_ERROR(
      call.Require("storage_order", 0, 0, "it says how indices are counted, which are not made"));
  return MapPool(call, {.kind = PoolOptions::kMax});
}

absl::Status MapAveragePool(Call& call) {
  GG_RETURN_IF_ERROR(call.CheckInputs(1, 1));
  GG_ASSIGN_OR_RETURN(const ValueId input, call.Activation(0));
  if (call.assembly().ShapeOf(input).size() == 5) return MapMeanOfPlanes(call, input);
  return MapPool(call, {.kind = PoolOptions::kAverage});
}

absl::Status MapGlobalAveragePool(Call& call) {
  return MapGlobalPool(call, PoolOptions::kAverage);
}

absl::Status MapGlobalMaxPool(Call& call) {
  return MapGlobalPool(call, PoolOptions::kMax);
}

}  // namespace gg::model::onnx
