// SPDX-License-Identifier: Apache-2.0
//
// oneDNN reads a tensor three times forward and cannot add another one. Here it is read twice, the second time from the cache where
// a slice of channels fits into it, and all that follows is done on the way.
//
// Sums are of fp32 over a few thousand elements and in double over those; their order depends on the shape and the layout, not on the
// number of threads. Statistics are taken around a value of each group, so that it does not matter where the mean is.
#include "kernels/onednn/ops/batch_norm.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <vector>

#include "core/status.h"
#include "kernels/onednn/ops/channel_view.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/passes/channel_loops.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/row_norm.h"
#include "model/ops/elementwise.h"

namespace gg::onednn {
namespace {

constexpr int64_t kMostGroups = 8;
constexpr int64_t kLeastOfGroup = 16384;  // elements that are worth a sum of their own
constexpr int64_t kRowsOfCentre = 16;
constexpr int64_t kParallelFrom = 65536;  // elements; below, a second thread wakes up too late

class ChannelNorm {
 public:
  ChannelNorm(const Context& context, const TensorDesc& tensor, const model::BatchNormOptions& op,
              const Ending& ending, bool adds)
      : context_(context),
        view_(tensor),
        type_(tensor.type),
        options_(op),
        ending_(ending),
        adds_(adds),
        elements_(model::Elements(tensor.shape)),
        groups_(std::clamp<int64_t>(elements_ / view_.slices() / kLeastOfGroup, 1,
                                    std::min(kMostGroups, view_.parts()))) {}

  void AddTraining(ProgramKernel& kernel, Place dx) {
    const auto channels = static_cast<size_t>(view_.channels());
    mean_ = kernel.state.Add(channels * sizeof(float));
    inverse_ = kernel.state.Add(channels * sizeof(float));
    sums_ = kernel.forward.Scratch(BytesOfSums());
    kernel.forward.Add([norm = *this](const KernelMemory& m) {
      norm.Forward(m);
      return absl::OkStatus();
    });
    sums_ = kernel.backward.Scratch(BytesOfSums());
    kernel.backward.Add([norm = *this, dx](const KernelMemory& m) {
      norm.Backward(m, Find(m, dx));
      return absl::OkStatus();
    });
  }

  // By the running statistics.
  void AddInference(Program& program) {
    program.Add([norm = *this](const KernelMemory& m) {
      norm.InSlices(
          [](int64_t, int64_t) {}, [](int64_t) {},
          [&](int64_t slice, int64_t begin, int64_t end) {
            const auto inverse = [&](size_t c) { return norm.InverseOf(m.buffers[1][c]); };
            norm.Write(m, slice, begin, end, norm.NormalOf(m, slice, m.buffers[0].data(), inverse));
          });
      return absl::OkStatus();
    });
  }

 private:
  size_t BytesOfSums() const {
    return static_cast<size_t>(view_.slices() * groups_) * 2 * sizeof(ChannelSums);
  }
  // The two sums of a group.
  ChannelSums* SumsOf(const KernelMemory& m, int64_t slice, int64_t group) const {
    return Find<ChannelSums>(m, sums_) + 2 * (slice * groups_ + group);
  }
  int64_t PartOf(int64_t group) const { return view_.parts() * group / groups_; }
  double values() const {
    return static_cast<double>(view_.parts()) * static_cast<double>(view_.values_in_part());
  }
  float InverseOf(double variance) const {
    return static_cast<float>(1 / std::sqrt(variance + options_.epsilon));
  }

  // measure(slice, group), then conclude(slice), then write(slice, parts begin .. end-1) for all slices: one slice after another
  // where that keeps the threads busy, so that its values are still in the cache when they are written.
  template <typename Measure, typename Conclude, typename Write>
  void InSlices(const Measure& measure, const Conclude& conclude, const Write& write) const {
    const auto whole = [&](int64_t slice) {
      for (int64_t group = 0; group < groups_; ++group) measure(slice, group);
      conclude(slice);
      write(slice, 0, view_.parts());
    };
    if (context_.threads == 1 || elements_ < kParallelFrom) {
      for (int64_t slice = 0; slice < view_.slices(); ++slice) whole(slice);
    } else if (groups_ == 1 || view_.slices() >= 4 * context_.threads) {
      context_.ForEach(view_.slices(), whole);
    } else {
      const int64_t items = view_.slices() * groups_;
      context_.ForEach(items, [&](int64_t i) { measure(i / groups_, i % groups_); });
      for (int64_t slice = 0; slice < view_.slices(); ++slice) conclude(slice);
      context_.ForEach(items, [&](int64_t i) {
        write(i / groups_, PartOf(i % groups_), PartOf(i % groups_ + 1));
      });
    }
  }

  template <typename Add>
  void Sum(int64_t slice, int64_t group, const Add& add, ChannelSums* sums) const {
    view_.Sum(slice, PartOf(group), PartOf(group + 1), add, sums[0], sums[1]);
  }

  // The mean of the first rows of a group.
  Lanes CentreOf(const void* x, int64_t slice, int64_t group) const {
    Lanes sums{}, squares{};
    double count = 0;
    view_.ForRows(slice, PartOf(group), [&](int64_t at, Rows rows) {
      if (count > 0) return;
      rows.count = std::min(rows.count, kRowsOfCentre);
      AddMoments(type_, rows, At(type_, x, at), Lanes{}, sums, squares);
      count = static_cast<double>(rows.count *
                                  std::max<int64_t>(1, rows.width / view_.slice_channels()));
    });
    ChannelSums folded{};
    view_.Fold(sums, folded);
    return view_.Spread(slice, [&](int64_t c) {
      return static_cast<float>(folded[static_cast<size_t>(c)] / count);
    });
  }

  // Leaves mean and sum of squares around it of each channel.
  void Measure(const KernelMemory& m, int64_t slice, int64_t group) const {
    const void* x = m.inputs[0];
    const Lanes centre = CentreOf(x, slice, group);
    ChannelSums* sums = SumsOf(m, slice, group);
    Sum(
        slice, group,
        [&](int64_t at, const Rows& rows, Lanes& first, Lanes& second) {
          AddMoments(type_, rows, At(type_, x, at), centre, first, second);
        },
        sums);
    const double count = ValuesOf(group);
    for (int64_t c = 0; c < view_.slice_channels(); ++c) {
      const auto i = static_cast<size_t>(c);
      const double off = sums[0][i] / count;
      sums[0][i] = centre[i] + off;
      sums[1][i] -= off * off * count;
    }
  }
  double ValuesOf(int64_t group) const {
    return static_cast<double>((PartOf(group + 1) - PartOf(group)) * view_.values_in_part());
  }

  // The statistics of the groups together (Chan, Golub and LeVeque, 1983).
  void Conclude(const KernelMemory& m, int64_t slice) const {
    const double n = values();
    float *mean = Find<float>(m, mean_), *inverse = Find<float>(m, inverse_);
    ForChannels(slice, [&](size_t channel, size_t i) {
      double middle = 0, squares = 0;
      for (int64_t g = 0; g < groups_; ++g) {
        middle += SumsOf(m, slice, g)[0][i] * (ValuesOf(g) / n);
      }
      for (int64_t g = 0; g < groups_; ++g) {
        const ChannelSums* sums = SumsOf(m, slice, g);
        const double off = sums[0][i] - middle;
        squares += sums[1][i] + off * off * ValuesOf(g);
      }
      // Rounding may leave less than nothing; NaN stays.
      squares = squares < 0 ? 0 : squares;
      mean[channel] = static_cast<float>(middle);
      inverse[channel] = InverseOf(squares / n);
      const auto follow = [&](float& running, double batch) {
        running = static_cast<float>(running + options_.momentum * (batch - running));
      };
      follow(m.buffers[0][channel], middle);
      follow(m.buffers[1][channel], squares / (n - 1));
    });
  }

  // fn(channel, its number in the slice)
  template <typename Fn>
  void ForChannels(int64_t slice, const Fn& fn) const {
    const int64_t first = slice * view_.slice_channels();
    const int64_t count = std::min(view_.slice_channels(), view_.channels() - first);
    for (int64_t c = 0; c < count; ++c) fn(static_cast<size_t>(first + c), static_cast<size_t>(c));
  }

  // What is done to each channel, with its weight and bias.
  template <typename Inverse>
  Normal NormalOf(const KernelMemory& m, int64_t slice, const float* mean,
                  const Inverse& inverse) const {
    const int64_t first = slice * view_.slice_channels();
    const auto spread = [&](const auto& number) {
      return view_.Spread(slice, [&](int64_t c) { return number(static_cast<size_t>(first + c)); });
    };
    return {.mean = spread([&](size_t c) { return mean[c]; }),
            .scale = spread([&](size_t c) { return m.parameters[0][c] * inverse(c); }),
            .shift = spread([&](size_t c) { return m.parameters[1][c]; })};
  }
  Normal NormalOfBatch(const KernelMemory& m, int64_t slice) const {
    const float* inverse = Find<float>(m, inverse_);
    return NormalOf(m, slice, Find<float>(m, mean_), [=](size_t c) { return inverse[c]; });
  }

  void Write(const KernelMemory& m, int64_t slice, int64_t begin, int64_t end,
             const Normal& normal) const {
    const void* addend = adds_ ? m.inputs[1] : nullptr;
    for (int64_t part = begin; part < end; ++part) {
      view_.ForRows(slice, part, [&](int64_t at, const Rows& rows) {
        Normalize(type_, rows, ending_, normal, At(type_, m.inputs[0], at), At(type_, addend, at),
                  At(type_, m.outputs[0], at));
      });
    }
  }

  void Forward(const KernelMemory& m) const {
    InSlices([&](int64_t slice, int64_t group) { Measure(m, slice, group); },
             [&](int64_t slice) { Conclude(m, slice); },
             [&](int64_t slice, int64_t begin, int64_t end) {
               Write(m, slice, begin, end, NormalOfBatch(m, slice));
             });
  }

  // With an addend, its gradient dz is written first and read again; where nobody wants it, in the place of dx.
  void Backward(const KernelMemory& m, void* dx) const {
    const void *x = m.inputs[0], *dy = m.output_gradients[0], *known = nullptr;
    void* dz = nullptr;
    if (adds_) {
      dz = m.input_gradients[1] != nullptr ? m.input_gradients[1] : dx;
      if (ending_.reads_output()) known = m.outputs[0];
      if (ending_.reads_input()) known = m.inputs[1];
    }
    const Ending rest = adds_ ? Ending{} : ending_;
    const void* from = adds_ ? dz : dy;
    InSlices(
        [&](int64_t slice, int64_t group) {
          const Normal normal = NormalOfBatch(m, slice);
          Sum(
              slice, group,
              [&](int64_t at, const Rows& rows, Lanes& sums, Lanes& products) {
                AddGradients(type_, rows, ending_, normal, At(type_, x, at), At(type_, dy, at),
                             At(type_, known, at), At(type_, dz, at), sums, products);
              },
              SumsOf(m, slice, group));
        },
        [&](int64_t slice) { ConcludeGradients(m, slice); },
        [&](int64_t slice, int64_t begin, int64_t end) {
          const Normal normal = NormalOfBatch(m, slice);
          const Slopes slopes = SlopesOf(m, slice, normal);
          for (int64_t part = begin; part < end; ++part) {
            view_.ForRows(slice, part, [&](int64_t at, const Rows& rows) {
              NormalizeBackward(type_, rows, rest, normal, slopes, At(type_, x, at),
                                At(type_, from, at), At(type_, dx, at));
            });
          }
        });
  }

  void ConcludeGradients(const KernelMemory& m, int64_t slice) const {
    const float* inverse = Find<float>(m, inverse_);
    ForChannels(slice, [&](size_t channel, size_t i) {
      double sum = 0, product = 0;
      for (int64_t g = 0; g < groups_; ++g) {
        sum += SumsOf(m, slice, g)[0][i];
        product += SumsOf(m, slice, g)[1][i];
      }
      m.parameter_gradients[0][channel] = static_cast<float>(product * inverse[channel]);
      m.parameter_gradients[1][channel] = static_cast<float>(sum);
    });
  }

  // dx = scale (dz - dbias / n - normal dweight / n)
  Slopes SlopesOf(const KernelMemory& m, int64_t slice, const Normal& normal) const {
    const float* inverse = Find<float>(m, inverse_);
    const auto n = static_cast<float>(values());
    const auto spread = [&](const auto& number) {
      const int64_t first = slice * view_.slice_channels();
      return view_.Spread(slice, [&](int64_t c) {
        return -normal.scale[static_cast<size_t>(c)] * number(static_cast<size_t>(first + c)) / n;
      });
    };
    return {.of_dz = normal.scale,
            .of_x = spread([&](size_t c) { return m.parameter_gradients[0][c] * inverse[c]; }),
            .constant = spread([&](size_t c) { return m.parameter_gradients[1][c]; })};
  }

  const Context& context_;
  const ChannelView view_;
  const DataType type_;
  const model::BatchNormOptions options_;
  const Ending ending_;
  const bool adds_;
  const int64_t elements_;
  const int64_t groups_;  // of parts, whose sums are taken apart
  Place mean_{Place::kState}, inverse_{Place::kState}, sums_{Place::kScratch};
};

// The layout of the tensors: the input's own, or the addend's where only that one has been chosen by somebody.
TensorDesc LayoutFor(const Request& request) {
  const TensorDesc& x = request.x();
  const std::vector<TensorDesc>& inputs = request.kernel.inputs;
  const TensorDesc& like = x.dense() ? inputs.back() : x;
  if (like.type == x.type && HasView(like)) return like;
  const Format format = x.shape.size() == 4 ? Format::kChannelBlocks : Format::kDense;
  return TensorOf(DescOf(x.shape, x.type, format), x.shape, x.type);
}

}  // namespace

bool BatchNormTakes(const model::Op& next) {
  const auto* binary = dynamic_cast<const model::Binary*>(&next);
  if (binary != nullptr) return binary->options.kind == model::BinaryOptions::kAdd;
  return EndingOf(next).has_value();
}

PreparedKernel PrepareBatchNorm(const Environment& env, const Request& request,
                                const model::BatchNorm& op) {
  const KernelRequest& asked = request.kernel;
  GG_RETURN_IF_ERROR(CheckVariance(asked));
  const TensorDesc tensor = LayoutFor(request);
  const Ending ending = asked.activation == nullptr ? Ending{} : *EndingOf(*asked.activation);
  const bool adds = asked.adds_input;
  auto kernel = std::make_unique<ProgramKernel>(env.context, asked, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs.assign(asked.inputs.size(), tensor);
  traits.outputs = {tensor};
  traits.implementation = "vector loops";
  ChannelNorm norm(env.context, tensor, op.options, ending, adds);
  if (!asked.training) {
    traits.forward_in_place = true;
    norm.AddInference(kernel->forward);
  } else {
    traits.keeps_input[0] = true;
    if (adds) {
      traits.keeps_input[1] = ending.reads_input();
      traits.keeps_output[0] = ending.reads_output();
    }
    traits.backward_in_place = true;
    // The sums of gradients need a place for dz where nobody wants dx or the addend's.
    const Place dx = WantsGradient(asked, 0) ? Place{Place::kInputGradient, 0}
                                             : kernel->backward.Scratch(tensor.bytes());
    if (IsFloatChannelsLast(tensor)) {
      AddRowNorm(*kernel, env.context, op.options, ending, dx);
    } else {
      norm.AddTraining(*kernel, dx);
    }
    norm.AddInference(kernel->infer);
  }
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
