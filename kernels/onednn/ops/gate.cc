// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/gate.h"

#include <algorithm>
#include <memory>

#include "kernels/onednn/ops/channel_view.h"
#include "kernels/onednn/ops/passes/channel_loops.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

// The images' own layout, unless that is one of several samples together.
TensorDesc AsImages(const TensorDesc& given) {
  if (HasView(given) && FormatOf(DescOf(given)) != Format::kSamplesInnermost) return given;
  return TensorOf(DescOf(given.shape, given.type, Format::kChannelBlocks), given.shape, given.type);
}

class Gate {
 public:
  Gate(const Context& context, const TensorDesc& images, size_t gate)
      : context_(context), view_(images), type_(images.type), gate_(gate) {}

  void Forward(const KernelMemory& m) const {
    ForSlices([&](int64_t sample, int64_t slice) {
      Scale(sample, slice, NormalOf(m, sample, slice), m.inputs[1 - gate_], m.outputs[0]);
    });
  }

  // The numbers' gradients first: the images' may take the place of the output's.
  void Backward(const KernelMemory& m) const {
    const void *x = m.inputs[1 - gate_], *dy = m.output_gradients[0];
    void* dx = m.input_gradients[1 - gate_];
    auto* numbers = static_cast<float*>(m.input_gradients[gate_]);
    ForSlices([&](int64_t sample, int64_t slice) {
      if (numbers != nullptr) {
        ChannelSums sums, products;
        view_.Sum(
            slice, sample, sample + 1,
            [&](int64_t at, const Rows& rows, Lanes& one, Lanes& two) {
              AddGradients(type_, rows, {}, Normal{}, At(type_, x, at), At(type_, dy, at), nullptr,
                           nullptr, one, two);
            },
            sums, products);
        const int64_t first = slice * view_.slice_channels();
        const int64_t count = std::min(view_.slice_channels(), view_.channels() - first);
        std::copy_n(products.begin(), count, numbers + sample * view_.channels() + first);
      }
      if (dx != nullptr) Scale(sample, slice, NormalOf(m, sample, slice), dy, dx);
    });
  }

 private:
  template <typename Fn>
  void ForSlices(const Fn& fn) const {
    context_.ForEach(view_.parts(), [&](int64_t sample) {
      for (int64_t slice = 0; slice < view_.slices(); ++slice) fn(sample, slice);
    });
  }

  Normal NormalOf(const KernelMemory& m, int64_t sample, int64_t slice) const {
    const float* numbers = static_cast<const float*>(m.inputs[gate_]) + sample * view_.channels() +
                           slice * view_.slice_channels();
    Normal normal{};
    normal.scale = view_.Spread(slice, [&](int64_t c) { return numbers[c]; });
    return normal;
  }

  void Scale(int64_t sample, int64_t slice, const Normal& normal, const void* from,
             void* to) const {
    view_.ForRows(slice, sample, [&](int64_t at, const Rows& rows) {
      Normalize(type_, rows, {}, normal, At(type_, from, at), nullptr, At(type_, to, at));
    });
  }

  const Context& context_;
  const ChannelView view_;
  const DataType type_;
  const size_t gate_;
};

}  // namespace

std::optional<size_t> GateOf(const model::Shape& a, const model::Shape& b) {
  if (a.size() != 4 || b.size() != 4 || a[0] != b[0] || a[1] != b[1]) return std::nullopt;
  if (b[2] * b[3] == 1 && a[2] * a[3] > 1) return 1;
  if (a[2] * a[3] == 1 && b[2] * b[3] > 1) return 0;
  return std::nullopt;
}

PreparedKernel PrepareGate(const Environment& env, const Request& request, size_t gate) {
  const KernelRequest& asked = request.kernel;
  const TensorDesc images = AsImages(asked.inputs[1 - gate]);
  auto kernel = std::make_unique<ProgramKernel>(env.context, asked, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs.resize(2);
  traits.inputs[1 - gate] = images;
  traits.inputs[gate] = {.shape = asked.inputs[gate].shape};
  traits.outputs = {images};
  traits.keeps_input[gate] = WantsGradient(asked, 1 - gate);
  traits.keeps_input[1 - gate] = WantsGradient(asked, gate);
  traits.backward_in_place = gate == 1;
  traits.implementation = "vector loops";
  const Gate loops(env.context, images, gate);
  kernel->forward.Add([loops](const KernelMemory& m) {
    loops.Forward(m);
    return absl::OkStatus();
  });
  kernel->backward.Add([loops](const KernelMemory& m) {
    loops.Backward(m);
    return absl::OkStatus();
  });
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
