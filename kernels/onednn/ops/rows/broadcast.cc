// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/rows/broadcast.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/row_loops.h"
#include "kernels/reference/ops/walk.h"

namespace gg::onednn {
namespace {

// The large tensor as (sets, rows, width), and the numbers as (sets, width).
class RowSets {
 public:
  // Nothing if the two do not lie like that in any layout.
  static std::optional<RowSets> Of(const Context& context, const TensorDesc& large,
                                   const model::Shape& small) {
    if (large.type != DataType::kFloat32) return std::nullopt;
    constexpr int64_t kMinWidth = 8;
    for (const Format format : {Format::kDense, Format::kChannelsLast}) {
      model::Shape shape = large.shape;
      reference::Strides steps = reference::BroadcastStrides(small, shape);
      if (format == Format::kChannelsLast) {
        if (shape.size() != 4) break;
        std::rotate(shape.begin() + 1, shape.begin() + 2, shape.end());
        std::rotate(steps.begin() + 1, steps.begin() + 2, steps.end());
      }
      const auto dims = reference::Walk<1>(shape, {steps}).dimensions();
      const size_t n = dims.size();
      if (n < 2 || n > 3 || dims[n - 1].steps[0] != 1 || dims[n - 2].steps[0] != 0) continue;
      const int64_t width = dims[n - 1].size;
      if (width < kMinWidth || (n == 3 && dims[0].steps[0] != width)) continue;
      return RowSets(context,
                     TensorOf(DescOf(large.shape, large.type, format), large.shape, large.type),
                     n == 3 ? dims[0].size : 1, dims[n - 2].size, width);
    }
    return std::nullopt;
  }

  const TensorDesc& tensor() const { return tensor_; }
  int64_t rows() const { return rows_; }
  size_t sums_bytes() const {
    return static_cast<size_t>(sets_ * pieces_ * width_) * sizeof(float);
  }

  // fn(span, offset of its numbers, offset of its sums)
  template <typename Fn>
  void ForPieces(const Fn& fn) const {
    context_->ForEach(sets_ * pieces_, [&](int64_t i) {
      const int64_t set = i / pieces_;
      const Range some = Range{set * rows_, (set + 1) * rows_}.Part(i % pieces_, pieces_);
      fn(rows::Span{some.begin * width_, some.end * width_, width_}, set * width_, i * width_);
    });
  }

  // numbers = factor times the sums of each set's pieces
  void Total(const float* sums, float factor, float* numbers) const {
    const int64_t size = pieces_ * width_;
    for (int64_t set = 0; set < sets_; ++set) {
      float* const row = numbers + set * width_;
      rows::Sum({set * size, (set + 1) * size, width_}, sums, nullptr, row);
      rows::Repeat({0, width_, width_}, factor, row, row);
    }
  }

 private:
  RowSets(const Context& context, TensorDesc tensor, int64_t sets, int64_t rows, int64_t width)
      : context_(&context),
        tensor_(std::move(tensor)),
        sets_(sets),
        rows_(rows),
        width_(width),
        // A piece stays in the cache between two loops, and its sums are short enough for fp32.
        pieces_(Parts(rows, std::clamp<int64_t>(16384 / width, 8, 256))) {}

  const Context* context_;
  TensorDesc tensor_;
  int64_t sets_, rows_, width_, pieces_;
};

}  // namespace

PreparedKernel PrepareBroadcast(const Environment& env, const Request& request,
                                const model::Binary& op) {
  const KernelRequest& asked = request.kernel;
  const bool multiplies = op.options.kind == model::BinaryOptions::kMultiply;
  const size_t large = asked.inputs[0].shape == request.y() ? 0 : 1, small = 1 - large;
  std::optional<RowSets> found;
  if ((multiplies || op.options.kind == model::BinaryOptions::kAdd) &&
      asked.activation == nullptr && asked.inputs[large].shape == request.y()) {
    found = RowSets::Of(env.context, asked.inputs[large], asked.inputs[small].shape);
  }
  if (!found.has_value()) return absl::UnavailableError("binary: no loops for this broadcast");
  const RowSets& sets = *found;
  auto kernel = std::make_unique<ProgramKernel>(env.context, asked, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs.resize(2);
  traits.inputs[large] = sets.tensor();
  traits.inputs[small] = {.shape = asked.inputs[small].shape};
  traits.outputs = {sets.tensor()};
  traits.keeps_input[large] = multiplies && WantsGradient(asked, small);
  traits.keeps_input[small] = multiplies && WantsGradient(asked, large);
  traits.forward_in_place = large == 0 && !traits.keeps_input[0];
  traits.backward_in_place = large == 0;
  traits.implementation = "row loops";
  const Place x{Place::kInput, large}, numbers{Place::kInput, small};
  kernel->forward.Add([=](const KernelMemory& m) {
    sets.ForPieces([&](rows::Span span, int64_t at, int64_t) {
      (multiplies ? rows::Scale : rows::Shift)(
          span, Find<float>(m, x), Find<float>(m, numbers) + at, static_cast<float*>(m.outputs[0]));
    });
    return absl::OkStatus();
  });
  const size_t bytes = WantsGradient(asked, small) ? sets.sums_bytes() : 0;
  kernel->backward.AddWithPad(bytes, [=](const KernelMemory& m, float* sums) {
    const auto* dy = static_cast<const float*>(m.output_gradients[0]);
    auto* dx = static_cast<float*>(m.input_gradients[large]);
    auto* dnumbers = static_cast<float*>(m.input_gradients[small]);
    sets.ForPieces([&](rows::Span span, int64_t at, int64_t sum) {
      // The sums first: dx may take the place of dy.
      if (dnumbers != nullptr) {
        rows::Sum(span, dy, multiplies ? Find<float>(m, x) : nullptr, sums + sum);
      }
      if (dx == nullptr) return;
      if (multiplies) return rows::Scale(span, dy, Find<float>(m, numbers) + at, dx);
      if (dx != dy) std::copy(dy + span.begin, dy + span.end, dx + span.begin);
    });
    if (dnumbers != nullptr) sets.Total(sums, 1, dnumbers);
  });
  kernel->Seal();
  return kernel;
}

PreparedKernel PrepareReduce(const Environment& env, const Request& request,
                             const model::Reduce& op) {
  model::Shape kept = request.x().shape;
  for (const int64_t axis : op.options.axes) *((axis < 0 ? kept.end() : kept.begin()) + axis) = 1;
  const std::optional<RowSets> found = RowSets::Of(env.context, request.x(), kept);
  if (!found.has_value()) return absl::UnavailableError("reduce: no loops for these axes");
  const RowSets& sets = *found;
  const bool mean = op.options.kind == model::ReduceOptions::kMean;
  const float factor = mean ? 1 / static_cast<float>(sets.rows()) : 1;
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {sets.tensor()};
  traits.outputs = {{.shape = request.y()}};
  traits.implementation = "row loops";
  kernel->forward.AddWithPad(sets.sums_bytes(), [=](const KernelMemory& m, float* sums) {
    sets.ForPieces([&](rows::Span span, int64_t, int64_t sum) {
      rows::Sum(span, static_cast<const float*>(m.inputs[0]), nullptr, sums + sum);
    });
    sets.Total(sums, factor, static_cast<float*>(m.outputs[0]));
  });
  kernel->backward.Add(
      [=](const KernelMemory& m) {
        sets.ForPieces([&](rows::Span span, int64_t at, int64_t) {
          rows::Repeat(span, factor, static_cast<const float*>(m.output_gradients[0]) + at,
                       static_cast<float*>(m.input_gradients[0]));
        });
        return absl::OkStatus();
      },
      Place{Place::kInputGradient, 0});
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
