// SPDX-License-Identifier: Apache-2.0
#include "worker/hybrid/split_linear.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/status.h"
#include "model/ops/linear.h"
#include "worker/hybrid/hybrid_layout.h"

namespace gg {
namespace {

// The `member`-th of equal parts.
Range PartOf(size_t floats, int member) {
  const size_t begin = floats * static_cast<size_t>(member);
  return {begin, begin + floats};
}

class SplitLinear final : public Kernel {
 public:
  SplitLinear(LinearLayer layer, const SplitLinearParts& parts)
      : layer_(std::move(layer)),
        parts_(parts),
        link_(*parts.link),
        rows_(static_cast<size_t>(layer_.rows)),
        x_floats_(rows_ * static_cast<size_t>(layer_.inputs)),
        y_floats_(rows_ * Columns(link_.place()).size()),
        op_({.out_features = static_cast<int64_t>(Columns(link_.place()).size()),
             .bias = layer_.parameters.size() > 1}) {}

  absl::Status Build() {
    Device& device = *parts_.device;
    const TensorDesc x{.shape = {link_.size() * layer_.rows, layer_.inputs}};
    GG_ASSIGN_OR_RETURN(slice_, device.Prepare({.op = &op_,
                                                .activation = layer_.activation,
                                                .inputs = {x},
                                                .wants_gradient = {layer_.input_gradient}}));
    const KernelTraits& traits = slice_->traits();
    if (traits.inputs[0] != x || traits.outputs[0] != Canonical(traits.outputs[0])) {
      return absl::UnimplementedError(
          "the device computes a slice of the layer in a layout of its own: use "
          "spec.exchange.algorithm allreduce-layerwise");
    }
    const auto allocate = [&](size_t bytes, void*& address) -> absl::Status {
      if (bytes == 0) return absl::OkStatus();
      GG_ASSIGN_OR_RETURN(buffers_.emplace_back(), device.Allocate(bytes));
      address = buffers_.back()->data();
      return absl::OkStatus();
    };
    GG_RETURN_IF_ERROR(allocate(x.bytes(), x_));
    GG_RETURN_IF_ERROR(allocate(traits.outputs[0].bytes(), y_));
    GG_RETURN_IF_ERROR(allocate(traits.packed_bytes, memory_.packed));
    GG_RETURN_IF_ERROR(allocate(traits.state_bytes, memory_.state));
    GG_RETURN_IF_ERROR(allocate(
        std::max(traits.forward_scratch_bytes, traits.backward_scratch_bytes), memory_.scratch));
    for (const TensorInfo& parameter : layer_.parameters) {
      const Range own = SliceOf(layer_, parameter, link_.size(), link_.place());
      weights_.push_back(parts_.arena->weights().subspan(own.begin, own.size()));
      gradients_.push_back(parts_.arena->gradients().subspan(own.begin, own.size()));
    }
    dy_ = link_.incoming().data();
    if (layer_.input_gradient) dx_ = link_.outgoing().data();
    memory_.inputs = {&x_, 1};
    memory_.outputs = {&y_, 1};
    memory_.output_gradients = {&dy_, 1};
    memory_.input_gradients = {&dx_, 1};
    memory_.parameters = weights_;
    memory_.parameter_gradients = gradients_;
    return absl::OkStatus();
  }

  absl::Status Forward(Stream& stream, const KernelMemory& whole) override {
    float* const out = link_.outgoing().data();
    const float* const in = link_.incoming().data();
    const auto members = static_cast<size_t>(link_.size());
    std::copy_n(static_cast<const float*>(whole.inputs[0]), x_floats_, out);
    GG_RETURN_IF_ERROR(Swap([this](int) { return PartOf(x_floats_, 0); },
                            [this](int member) { return PartOf(x_floats_, member); }));
    std::copy_n(in, members * x_floats_, static_cast<float*>(x_));
    GG_RETURN_IF_ERROR(slice_->Load(stream, memory_));
    GG_RETURN_IF_ERROR(slice_->Forward(stream, memory_));
    std::copy_n(static_cast<const float*>(y_), members * y_floats_, out);
    GG_RETURN_IF_ERROR(Swap([this](int member) { return PartOf(y_floats_, member); },
                            [this](int member) { return Packed(member); }));
    auto* const y = static_cast<float*>(whole.outputs[0]);
    ForEachRun(
        [&](size_t at, size_t packed, size_t count) { std::copy_n(in + packed, count, y + at); });
    return absl::OkStatus();
  }

  absl::Status Backward(Stream& stream, const KernelMemory& whole) override {
    float* const out = link_.outgoing().data();
    const auto* const dy = static_cast<const float*>(whole.output_gradients[0]);
    // Dividing dy, and multiplying dx again, spares a pass over the far larger dw.
    const auto members = static_cast<float>(link_.size());
    ForEachRun([&](size_t at, size_t packed, size_t count) {
      for (size_t i = 0; i < count; ++i) out[packed + i] = dy[at + i] / members;
    });
    GG_RETURN_IF_ERROR(Swap([this](int member) { return Packed(member); },
                            [this](int member) { return PartOf(y_floats_, member); }));
    GG_RETURN_IF_ERROR(slice_->Backward(stream, memory_));
    if (!layer_.input_gradient) return absl::OkStatus();
    const auto part = [this](int member) { return PartOf(x_floats_, member); };
    GG_RETURN_IF_ERROR(Swap(part, part));
    const Flat dx(static_cast<float*>(whole.input_gradients[0]), x_floats_);
    GG_RETURN_IF_ERROR(parts_.device->Fill(stream, 0, dx));
    for (int member = 0; member < link_.size(); ++member) {
      GG_RETURN_IF_ERROR(parts_.device->Axpby(
          stream, members, link_.incoming().subspan(part(member).begin, x_floats_), 1, dx));
    }
    return absl::OkStatus();
  }

 private:
  Range Columns(int member) const { return OutputsOf(layer_, link_.size(), member); }
  // On the wire, y of one batch is a matrix for each member's columns, one after the other.
  Range Packed(int member) const {
    const Range columns = Columns(member);
    return {rows_ * columns.begin, rows_ * columns.end};
  }
  // visit(offset in y, offset on the wire, floats) for each row of each of those matrices.
  template <typename Visit>
  void ForEachRun(Visit visit) const {
    const auto width = static_cast<size_t>(layer_.outputs);
    for (int member = 0; member < link_.size(); ++member) {
      const Range columns = Columns(member);
      for (size_t row = 0; row < rows_; ++row) {
        visit(row * width + columns.begin, rows_ * columns.begin + row * columns.size(),
              columns.size());
      }
    }
  }

  absl::Status Swap(GroupLink::RangeOf sent, GroupLink::RangeOf received) {
    const auto scope = PhaseTimer::Scope::Exchange(*parts_.phases);
    return link_.Swap(sent, received, parts_.timeout, *parts_.stats);
  }

  const LinearLayer layer_;
  const SplitLinearParts parts_;
  GroupLink& link_;
  const size_t rows_;
  const size_t x_floats_, y_floats_;  // of one member's batch; y of this worker's slice
  const model::Linear op_;
  std::unique_ptr<Kernel> slice_;
  std::vector<std::unique_ptr<Buffer>> buffers_;
  // What memory_ refers to. Tensors are of the whole group's batch.
  void *x_ = nullptr, *y_ = nullptr, *dx_ = nullptr;
  const void* dy_ = nullptr;
  std::vector<Flat> weights_, gradients_;
  KernelMemory memory_;
};

}  // namespace

size_t SwapFloatsOf(const LinearLayer& layer, int group_size) {
  const int64_t widest_slice = (layer.outputs + group_size - 1) / group_size;
  return static_cast<size_t>(group_size * layer.rows * std::max(layer.inputs, widest_slice));
}

absl::StatusOr<std::unique_ptr<Kernel>> MakeSplitLinear(const LinearLayer& layer,
                                                        const SplitLinearParts& parts) {
  auto kernel = std::make_unique<SplitLinear>(layer, parts);
  GG_RETURN_IF_ERROR(Annotate(kernel->Build(), layer.name));
  return kernel;
}

}  // namespace gg
