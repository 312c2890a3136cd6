// SPDX-License-Identifier: Apache-2.0
//
// Each pass copies a band of rows of one vector of channels to a stage with zeros around it, so the
// inner loops know neither borders nor layouts. Forward and backward data are both correlations;
// with a stride, backward data has one for each phase of the stride, with the taps that meet it.
#include "kernels/onednn/ops/rows/group_convolution.h"

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

// Strides of a batch of images, in floats.
struct VectorImages {
  VectorImages(const model::Shape& shape, bool in_blocks, int64_t lanes)
      : size{shape[2], shape[3]},
        blocks(in_blocks),
        pixel(blocks ? lanes : shape[1]),
        line(pixel * size[1]),
        vector(blocks ? line * size[0] : lanes),
        image(blocks ? vector * Parts(shape[1], lanes) : line * size[0]) {}

  std::array<int64_t, 2> size;
  bool blocks;
  int64_t pixel, line, vector, image;
};

// One dimension of a correlation. Step i reads the source at i source_step + offset for each tap
// of a phase, and makes the pixel i phases + phase of the target.
struct TapAxis {
  struct Tap {
    int64_t index, offset;
  };

  TapAxis(const model::Window& window, size_t d, bool backward, int64_t target_size)
      : source_step(backward ? 1 : window.stride[d]),
        phases(backward ? window.stride[d] : 1),
        steps(Parts(target_size, phases)),
        taps(static_cast<size_t>(phases)) {
    for (int64_t phase = 0; phase < phases; ++phase) {
      for (int64_t k = 0; k < window.kernel[d]; ++k) {
        const int64_t reach = k * window.dilation[d] - window.pad[d];
        if ((phase - reach) % phases != 0) continue;
        const int64_t offset = backward ? (phase - reach) / phases : reach;
        taps[static_cast<size_t>(phase)].push_back({k, offset});
        low = std::min(low, offset);
        high = std::max(high, offset);
      }
    }
  }
  int64_t Staged(int64_t count) const { return (count - 1) * source_step + high - low + 1; }

  int64_t source_step, phases, steps;
  std::vector<std::vector<Tap>> taps;  // by phase
  int64_t low = 0, high = 0;           // bounds of the offsets
};

class GroupCorrelation {
 public:
  // `backward`: from y to x.
  GroupCorrelation(const Context& context, const DirectLoops& loops, const model::Convolution& op,
                   int64_t batch, const VectorImages& x, const VectorImages& y, bool backward)
      : context_(context),
        loops_(loops),
        source_(backward ? y : x),
        target_(backward ? x : y),
        down_(op.options.window, 0, backward, target_.size[0]),
        across_(op.options.window, 1, backward, target_.size[1]),
        channels_(op.options.out_channels),
        group_(channels_ / op.options.groups),
        taps_(op.options.window.kernel[0] * op.options.window.kernel[1]),
        vectors_(Parts(channels_, loops.width)),
        columns_(across_.Staged(across_.steps)),
        band_(BandSteps()),
        bands_(Parts(down_.steps, band_)),
        items_(batch * bands_ * vectors_),
        threads_(std::min<int64_t>(context.threads, items_)),
        stage_floats_(OddLines(down_.Staged(band_) * columns_ * loops.width)),
        vector_floats_((taps_ * group_ + 1) * loops.width),
        filter_floats_(OddLines(vectors_ * vector_floats_)) {
    for (int64_t row = 0; row < down_.phases; ++row) {
      for (int64_t column = 0; column < across_.phases; ++column) {
        AddPhase(row, column, op.options.window.kernel[1], backward);
      }
    }
    context.TakeThreadMemory();
  }

  size_t scratch_bytes() const {
    return static_cast<size_t>(threads_ * (stage_floats_ + filter_floats_)) * sizeof(float);
  }

  // `bias` may be null.
  void Run(const float* source, const float* weights, const float* bias, float* pad,
           float* target) const {
    context_.ForEach(vectors_, [&](int64_t v) {
      float* const filters = pad + v * vector_floats_;
      std::fill_n(filters, vector_floats_, 0.0f);
      const float* from = weights + v * loops_.width * group_ * taps_;
      ForWeights(v, [&](int64_t packed, int64_t dense) { filters[packed] = from[dense]; });
      if (bias != nullptr) std::copy_n(bias + v * loops_.width, Lanes(v), BiasOf(filters));
    });
    context_.ForEach(threads_, [&](int64_t t) {
      ForPixels(t, source, target, pad,
                [&](const GroupPixels& pixels, int64_t v, int64_t tap, int64_t at) {
                  float* const filters = pad + v * vector_floats_;
                  loops_.correlate(pixels, filters + tap * group_ * loops_.width, BiasOf(filters),
                                   target + at);
                });
    });
  }

  // Of the forward correlation. `dbias` may be null.
  void Differentiate(const float* x, const float* dy, float* pad, float* dweights,
                     float* dbias) const {
    context_.ForEach(threads_, [&](int64_t t) {
      float* const sums = pad + t * filter_floats_;
      std::fill_n(sums, filter_floats_, 0.0f);
      ForPixels(t, x, dy, pad, [&](const GroupPixels& pixels, int64_t v, int64_t, int64_t at) {
        float* const filters = sums + v * vector_floats_;
        loops_.add_gradients(pixels, dy + at, filters,
                             dbias == nullptr ? nullptr : BiasOf(filters));
      });
    });
    context_.ForEach(vectors_, [&](int64_t v) {
      float* const filters = pad + v * vector_floats_;
      for (int64_t t = 1; t < threads_; ++t) {
        for (int64_t i = 0; i < vector_floats_; ++i) filters[i] += filters[t * filter_floats_ + i];
      }
      float* const to = dweights + v * loops_.width * group_ * taps_;
      ForWeights(v, [&](int64_t packed, int64_t dense) { to[dense] = filters[packed]; });
      if (dbias != nullptr) std::copy_n(BiasOf(filters), Lanes(v), dbias + v * loops_.width);
    });
  }

 private:
  // The pixels of a full band; a shorter band has the first of them.
  struct Phase {
    int64_t steps, columns;  // in the whole image
    int64_t first_tap, tap_count;
    std::vector<int64_t> taps, from, to;
  };

  // So many that the stage fills most of the first-level cache, and its margin is small.
  int64_t BandSteps() const {
    constexpr int64_t kStageFloats = 8192;
    const int64_t margin = down_.high - down_.low;
    const int64_t rows = std::max(kStageFloats / (columns_ * loops_.width), 4 * margin + 1);
    return Parts(down_.steps, Parts(down_.steps, Parts(rows - margin, down_.source_step)));
  }

  void AddPhase(int64_t row, int64_t column, int64_t kernel_width, bool backward) {
    const int64_t width = loops_.width;
    Phase phase{.steps = Parts(target_.size[0] - row, down_.phases),
                .columns = Parts(target_.size[1] - column, across_.phases),
                .first_tap = static_cast<int64_t>(dense_.size()) / (group_ * width),
                .tap_count = 0,
                .taps = {},
                .from = {},
                .to = {}};
    for (const TapAxis::Tap& y : down_.taps[static_cast<size_t>(row)]) {
      for (const TapAxis::Tap& x : across_.taps[static_cast<size_t>(column)]) {
        ++phase.tap_count;
        phase.taps.push_back(((y.offset - down_.low) * columns_ + x.offset - across_.low) * width);
        for (int64_t i = 0; i < group_ * width; ++i) {
          const int64_t lane = i % width, partner = lane ^ (i / width);
          const int64_t out = backward ? lane : partner, in = backward ? partner : lane;
          dense_.push_back((out * group_ + in % group_) * taps_ + y.index * kernel_width + x.index);
        }
      }
    }
    for (int64_t y = 0; y < band_; ++y) {
      for (int64_t x = 0; x < phase.columns; ++x) {
        phase.from.push_back((y * down_.source_step * columns_ + x * across_.source_step) * width);
        phase.to.push_back((y * down_.phases + row) * target_.line +
                           (x * across_.phases + column) * target_.pixel);
      }
    }
    phase.taps.resize(phase.taps.size() + kGroupSlack);
    phase.from.resize(phase.from.size() + kGroupSlack);
    phases_.push_back(std::move(phase));
  }

  int64_t Lanes(int64_t v) const { return std::min(loops_.width, channels_ - v * loops_.width); }
  float* BiasOf(float* filters) const { return filters + vector_floats_ - loops_.width; }

  // fn(place in the filters of vector v, place in the dense weights of its channels)
  template <typename Fn>
  void ForWeights(int64_t v, const Fn& fn) const {
    const int64_t lanes = Lanes(v), width = loops_.width;
    const int64_t* dense = dense_.data();
    for (int64_t at = 0; at < static_cast<int64_t>(dense_.size()); at += width) {
      for (int64_t i = at; i < at + lanes; ++i) fn(i, dense[i]);
    }
  }

  // fn(pixels, vector, first tap, offset in the target) for the share of thread t.
  template <typename Fn>
  void ForPixels(int64_t t, const float* source, const float* target, float* pad,
                 const Fn& fn) const {
    float* const stage =
        ThreadMemory(stage_floats_, pad + threads_ * filter_floats_ + t * stage_floats_);
    const Range items = Range{0, items_}.Part(t, threads_);
    for (int64_t i = items.begin; i < items.end; ++i) {
      const int64_t v = i % vectors_, image = i / vectors_ / bands_;
      const int64_t first = i / vectors_ % bands_ * band_;
      loops_.stage({.image = source + image * source_.image + v * source_.vector,
                    .height = source_.size[0],
                    .width = source_.size[1],
                    .line = source_.line,
                    .pixel = source_.pixel,
                    .top = first * down_.source_step + down_.low,
                    .left = across_.low,
                    .rows = down_.Staged(band_),
                    .columns = columns_,
                    .lanes = Lanes(v)},
                   stage);
      const int64_t to = image * target_.image + first * down_.phases * target_.line;
      VectorsAhead reads = NextBand(source_, source + image * source_.image, v,
                                    first * down_.source_step + down_.high, down_.source_step);
      VectorsAhead writes = NextBand(target_, target + to, v, 0, down_.phases);
      reads.per_pixel *= down_.source_step * across_.source_step;
      for (const Phase& phase : phases_) {
        const int64_t count = std::min(band_, phase.steps - first) * phase.columns;
        fn({.group = group_,
            .stage = stage,
            .from = phase.from.data(),
            .to = phase.to.data(),
            .count = count,
            .taps = phase.taps.data(),
            .tap_count = phase.tap_count,
            .lanes = target_.blocks ? loops_.width : Lanes(v),  // blocks are filled with zeros
            .source = reads,
            .target = writes},
           v, phase.first_tap, to + v * target_.vector);
        reads.per_pixel = 0;
        writes.address += static_cast<uintptr_t>(count * loops_.width) * sizeof(float);
      }
    }
  }

  // Vector v's part of the band after the one that begins with this row. The CPU does not
  // prefetch a vector of each pixel well, so each vector asks for a contiguous part.
  VectorsAhead NextBand(const VectorImages& images, const float* data, int64_t v, int64_t row,
                        int64_t rows_per_step) const {
    if (images.blocks) return {};
    const int64_t band = band_ * rows_per_step * images.line;
    const int64_t at = (bands_ == 1 ? 0 : row * images.line) + band + band * v / vectors_;
    return {reinterpret_cast<uintptr_t>(data) + static_cast<uintptr_t>(at) * sizeof(float), 1};
  }

  const Context& context_;
  const DirectLoops& loops_;
  const VectorImages source_, target_;
  const TapAxis down_, across_;
  const int64_t channels_, group_, taps_, vectors_;
  const int64_t columns_;  // of the stage
  const int64_t band_, bands_, items_, threads_;
  // The filters of a vector of channels end with its bias.
  const int64_t stage_floats_, vector_floats_, filter_floats_;
  std::vector<Phase> phases_;
  std::vector<int64_t> dense_;  // by place in a vector's filters
};

}  // namespace

PreparedKernel PrepareGroupConvolution(const Context& context, const Request& request,
                                       const model::Convolution& op, const DirectLoops& loops) {
  const KernelRequest& asked = request.kernel;
  const model::Shape& shape = request.x().shape;
  const int64_t group = shape[1] / op.options.groups;
  if (asked.precision != DataType::kFloat32 || op.options.groups == 1 ||
      op.options.out_channels != shape[1] || group >= loops.width ||
      !std::has_single_bit(static_cast<uint64_t>(group))) {
    return absl::UnavailableError("convolution: not one of narrow groups in fp32");
  }
  constexpr int64_t kMaxStride = 8, kMaxReach = 256;  // the tables and the stage grow with them
  const model::Window& window = op.options.window;
  if (std::max(window.stride[0], window.stride[1]) > kMaxStride ||
      std::max(model::Reach(window, 0), model::Reach(window, 1)) > kMaxReach) {
    return absl::UnavailableError("convolution: the window is too large for the loops of groups");
  }
  const bool blocks =
      FormatOf(DescOf(request.x())) == Format::kChannelBlocks && ChannelBlock() == loops.width;
  const auto tensor = [](const model::Shape& of, Format format) {
    return TensorOf(DescOf(of, DataType::kFloat32, format), of, DataType::kFloat32);
  };
  const Fused fused = FusedOf(asked.activation);
  auto kernel = std::make_unique<ProgramKernel>(context, asked, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {tensor(shape, blocks ? Format::kChannelBlocks : Format::kChannelsLast)};
  traits.outputs = {tensor(request.y(), Format::kChannelsLast)};
  traits.keeps_input[0] = asked.training;
  traits.keeps_output[0] = asked.training && fused != Fused::kNone;
  traits.implementation = absl::StrCat("groups in vectors, ", loops.name);
  const auto make = [&](bool backward) {
    return std::make_shared<const GroupCorrelation>(
        context, loops, op, shape[0], VectorImages(shape, blocks, loops.width),
        VectorImages(request.y(), /*in_blocks=*/false, loops.width), backward);
  };
  const Place x{Place::kInput, 0}, y{Place::kOutput, 0}, w{Place::kParameter, 0},
      dx{Place::kInputGradient, 0}, dw{Place::kParameterGradient, 0};
  const auto forward = make(/*backward=*/false);
  kernel->forward.AddWithPad(forward->scratch_bytes(), [=](const KernelMemory& m, float* pad) {
    forward->Run(Find<float>(m, x), Find<float>(m, w), Find<float>(m, {Place::kParameter, 1}), pad,
                 Find<float>(m, y));
  });
  AddActivation(kernel->forward, context, fused, traits.outputs[0], y);
  if (asked.training) {
    const Place dy = AddActivationGradient(kernel->backward, context, fused, traits.outputs[0], y,
                                           {Place::kOutputGradient, 0});
    const auto parameters = [=](const KernelMemory& m, float* pad) {
      forward->Differentiate(Find<float>(m, x), Find<float>(m, dy), pad, Find<float>(m, dw),
                             Find<float>(m, {Place::kParameterGradient, 1}));
    };
    kernel->backward.AddWithPad(forward->scratch_bytes(), parameters, dw);
    const auto backward = make(/*backward=*/true);
    const auto data = [=](const KernelMemory& m, float* pad) {
      backward->Run(Find<float>(m, dy), Find<float>(m, w), nullptr, pad, Find<float>(m, dx));
    };
    kernel->backward.AddWithPad(backward->scratch_bytes(), data, dx);
  }
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
