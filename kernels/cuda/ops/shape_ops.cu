// SPDX-License-Identifier: Apache-2.0
//
// What puts each element of its inputs somewhere else: transpose, concat, slice, pad.
#include "model/ops/shape_ops.h"

#include <optional>
#include <utility>
#include <vector>

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/cuda/ops/places.h"
#include "kernels/reference/ops/placement.h"

namespace gg::cuda {

using reference::kPlacedInput;
using reference::kPlacedOutput;

// One input's elements; forward, or backward from the output's gradient to the input's.
template <typename T>
absl::Status Place(cudaStream_t stream, const Places<2>& places, bool forward, const T* from,
                   T* to) {
  const Places<2> by_element = places;
  return ForEach(stream, places.elements, [=] GG_KERNEL(int64_t i) {
    const auto at = by_element[i];
    to[at.of[forward ? kPlacedOutput : kPlacedInput]] =
        from[at.of[forward ? kPlacedInput : kPlacedOutput]];
  });
}

template <typename T>
absl::Status FillWith(cudaStream_t stream, int64_t n, float value, T* y) {
  return ForEach(stream, n, [=] GG_KERNEL(int64_t i) { FromFloat(value, y[i]); });
}

struct Placed {
  Places<2> places;
  int64_t input_offset, output_offset;
  bool whole_input;
};

template <typename T>
class PlacementKernel final : public CudaKernel {
 public:
  // `background`: of the elements of the output that come from no input.
  PlacementKernel(const CudaRequest& made_from, const std::vector<Placed>& placed,
                  const std::optional<float>& background)
      : CudaKernel(made_from), placed_(placed), background_(background) {}

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    if (background_) {
      GG_RETURN_IF_ERROR(FillWith(stream.raw(), output_elements(), *background_, Output<T>(m)));
    }
    for (size_t i = 0; i < placed_.size(); ++i) {
      const Placed& p = placed_[i];
      GG_RETURN_IF_ERROR(Place(stream.raw(), p.places, true, Input<T>(m, i) + p.input_offset,
                               Output<T>(m) + p.output_offset));
    }
    return absl::OkStatus();
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    for (size_t i = 0; i < placed_.size(); ++i) {
      T* dx = InputGradient<T>(m, i);
      if (dx == nullptr) continue;
      const Placed& p = placed_[i];
      if (!p.whole_input) GG_RETURN_IF_ERROR(Zero(stream, dx, traits_.inputs[i].bytes()));
      GG_RETURN_IF_ERROR(Place(stream.raw(), p.places, false,
                               OutputGradient<T>(m) + p.output_offset, dx + p.input_offset));
    }
    return absl::OkStatus();
  }

 private:
  const std::vector<Placed> placed_;
  const std::optional<float> background_;
};

MadeKernel MakePlacement(const CudaRequest& made_from,
                         const std::vector<reference::Placement>& placements,
                         std::optional<float> background = std::nullopt) {
  std::vector<Placed> placed;
  for (const reference::Placement& p : placements) {
    GG_RETURN_IF_ERROR(CheckDimensions(p.walk));
    placed.push_back({PlacesOf(p.walk), p.input_offset, p.output_offset, p.whole_input});
  }
  return Made<PlacementKernel>(made_from, placed, background);
}

MadeKernel MakeTranspose(const CudaRequest& made_from) {
  const model::TransposeOptions& options = As<model::Transpose>(made_from).options;
  const TensorDesc in = {made_from.request.inputs[0].shape, made_from.request.precision};
  const TensorDesc out = {made_from.desc.outputs[0], in.type};
  // Models such as ConvNeXt move the channels to the end and back between their convolutions.
  if (!made_from.request.inputs[0].dense() &&
      options.permutation == std::vector<int64_t>{0, 2, 3, 1}) {
    return MakeIdentityBetween(made_from, InChannelsLast(in), out);
  }
  if (UsesTensorCores(made_from) && options.permutation == std::vector<int64_t>{0, 3, 1, 2}) {
    return MakeIdentityBetween(made_from, in, InChannelsLast(out));
  }
  return MakePlacement(made_from, reference::PlacementsOfTranspose(options, in.shape, out.shape));
}

MadeKernel MakeConcat(const CudaRequest& made_from) {
  const bool last = made_from.channels_last;
  std::vector<TensorDesc> inputs;
  for (const TensorDesc& input : made_from.request.inputs)
    inputs.push_back({StoredShape(input.shape, last)});
  const model::ConcatOptions options = {
      StoredAxis(As<model::Concat>(made_from).options.axis, last)};
  return MakePlacement(
      made_from,
      reference::PlacementsOfConcat(options, inputs, StoredShape(made_from.desc.outputs[0], last)));
}

MadeKernel MakeSlice(const CudaRequest& made_from) {
  const bool last = made_from.channels_last;
  model::SliceOptions options = As<model::Slice>(made_from).options;
  options.axis = StoredAxis(options.axis, last);
  return MakePlacement(made_from, reference::PlacementsOfSlice(
                                      options, StoredShape(made_from.request.inputs[0].shape, last),
                                      StoredShape(made_from.desc.outputs[0], last)));
}

MadeKernel MakePad(const CudaRequest& made_from) {
  const bool last = made_from.channels_last;
  model::PadOptions options = As<model::Pad>(made_from).options;
  options.before = StoredShape(options.before, last);
  options.after = StoredShape(options.after, last);
  return MakePlacement(
      made_from,
      reference::PlacementsOfPad(options, StoredShape(made_from.request.inputs[0].shape, last),
                                 StoredShape(made_from.desc.outputs[0], last)),
      static_cast<float>(options.value));
}

}  // namespace gg::cuda
