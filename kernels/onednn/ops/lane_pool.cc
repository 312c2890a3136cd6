// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/lane_pool.h"

#include <algorithm>
#include <array>
#include <memory>

#include "kernels/onednn/base/pool_loops.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

// The most lanes, and the only number but where oneDNN takes blocks of 8 channels.
constexpr int64_t kMostLanes = 16;

// At which byte plane number i begins. What lies together, `lanes` channels or samples, is one plane or two.
struct Origins {
  int64_t planes, per_image;  // planes that lie together, and how often that in an image
  int64_t image, together, plane;
  int64_t At(int64_t i) const {
    return i / planes / per_image * image + i / planes % per_image * together + i % planes * plane;
  }
};

const PoolLoops& LoopsFor(int64_t lanes, DataType type) {
  return *std::find_if(AllPoolLoops().begin(), AllPoolLoops().end(), [&](const PoolLoops& loops) {
    return loops.width <= lanes && loops.bfloat16 == (type == DataType::kBfloat16);
  });
}

bool HasLanes(const TensorDesc& x) {
  const Format format = FormatOf(DescOf(x));
  return (format == Format::kSamplesInnermost && x.shape[0] % kMostLanes == 0) ||
         format == Format::kChannelBlocks ||
         (format == Format::kChannelsLast && x.shape[1] % kMostLanes == 0);
}

}  // namespace

bool PrefersLanes(const Request& request, const model::Pool& op, const model::Window& window) {
  const bool max = op.options.kind == model::PoolOptions::kMax;
  // A mean's gradient is summed where it lies: over many windows bf16 would round too often.
  const DataType type = request.x().type;
  const bool possible = (type == DataType::kFloat32 || (max && type == DataType::kBfloat16)) &&
                        window.dilation == std::array<int64_t, 2>{1, 1} &&
                        window.kernel[0] * window.kernel[1] <= kMostPoolTaps;
  return possible && (max || HasLanes(request.x()));
}

PreparedKernel PrepareLanePool(const Environment& env, const Request& request,
                               const model::Pool& op, const model::Window& window) {
  const TensorDesc& x = request.x();
  const model::Shape& y_shape = request.y();
  const Format format = HasLanes(x) ? FormatOf(DescOf(x)) : Format::kChannelBlocks;
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {TensorOf(DescOf(x.shape, x.type, format), x.shape, x.type)};
  traits.outputs = {TensorOf(DescOf(y_shape, x.type, format), y_shape, x.type)};
  traits.implementation = "loops over vectors";
  const bool last = format == Format::kChannelsLast;
  const bool samples = format == Format::kSamplesInnermost;
  const int64_t lanes = format == Format::kChannelBlocks ? ChannelBlock() : kMostLanes;
  const PoolLoops& loops = LoopsFor(lanes, x.type);
  const auto axis = [&](size_t d) {
    return PoolPlane::Axis{x.shape[d + 2],   y_shape[d + 2], window.kernel[d],
                           window.stride[d], window.pad[d],  window.pad[d + 2]};
  };
  const PoolPlane plane = {.lines = axis(0),
                           .columns = axis(1),
                           .pixel = last ? x.shape[1] : lanes,
                           .include_pad = op.options.count_include_pad,
                           .relu = request.kernel.activation != nullptr};
  const int64_t images = samples ? x.shape[0] / lanes : x.shape[0];
  const int64_t per_image = samples ? x.shape[1] : (x.shape[1] + lanes - 1) / lanes;
  const auto origins = [&](int64_t pixels) {
    const auto element = static_cast<int64_t>(SizeOf(x.type));
    return Origins{.planes = lanes / loops.width,
                   .per_image = per_image,
                   .image = per_image * pixels * lanes * element,
                   .together = (last ? 1 : pixels) * lanes * element,
                   .plane = loops.width * element};
  };
  const int64_t out_pixels = y_shape[2] * y_shape[3];
  const Origins in = origins(x.shape[2] * x.shape[3]), out = origins(out_pixels);
  const bool max = op.options.kind == model::PoolOptions::kMax;
  const int64_t count = images * per_image * in.planes, plane_taps = out_pixels * loops.width;
  const size_t winners_bytes = max ? static_cast<size_t>(count * plane_taps) : 0;
  const Context& context = env.context;
  const auto forward = [=, &context, &loops](Place taps_place) {
    return [=, &context, &loops](const KernelMemory& m) {
      const auto* from = Find<char>(m, {Place::kInput, 0});
      auto* to = Find<char>(m, {Place::kOutput, 0});
      auto* taps = Find<uint8_t>(m, taps_place);
      context.ForEach(count, [&](int64_t i) {
        if (max) {
          loops.max_forward(plane, from + in.At(i), to + out.At(i), taps + i * plane_taps);
        } else {
          loops.mean_forward(plane, from + in.At(i), to + out.At(i));
        }
      });
      return absl::OkStatus();
    };
  };
  // At inference nobody reads the winners.
  kernel->infer.Add(forward(kernel->infer.Scratch(winners_bytes)));
  const Place winners = kernel->state.Add(request.kernel.training ? winners_bytes : 0);
  kernel->forward.Add(forward(winners));
  const Place dx{Place::kInputGradient, 0};
  kernel->backward.Add(
      [=, &context, &loops](const KernelMemory& m) {
        const auto* from = Find<char>(m, {Place::kOutputGradient, 0});
        auto* to = Find<char>(m, dx);
        const auto* taps = Find<uint8_t>(m, winners);
        context.ForEach(count, [&](int64_t i) {
          if (max) {
            loops.max_backward(plane, from + out.At(i), taps + i * plane_taps, to + in.At(i));
          } else {
            loops.mean_backward(plane, from + out.At(i), to + in.At(i));
          }
        });
        return absl::OkStatus();
      },
      dx);
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
