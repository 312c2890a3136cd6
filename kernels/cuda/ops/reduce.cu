// SPDX-License-Identifier: Apache-2.0
//
// Reduce sums many elements into one, expand makes many of one; each is the other's gradient.
#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/cuda/ops/sum_into.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"

namespace gg::cuda {

enum { kMany, kFew };

template <typename T>
absl::Status SumMany(cudaStream_t stream, const Reduction<2>& reduction, const T* many,
                     double scale, T* few) {
  return SumInto(stream, reduction, scale, few, [=] GG_KERNEL(const Places<2>::At& at) -> double {
    return ToFloat(many[at.of[kMany]]);
  });
}

template <typename T>
absl::Status Spread(cudaStream_t stream, const Places<2>& places, const T* few, double scale,
                    T* many) {
  const Places<2> by_element = places;
  return ForEach(stream, places.elements, [=] GG_KERNEL(int64_t i) {
    const auto at = by_element[i];
    FromFloat(static_cast<float>(scale * ToFloat(few[at.of[kFew]])), many[at.of[kMany]]);
  });
}

// What a kernel of this file is made from: which of many fall on which of few.
struct ManyAndFew {
  explicit ManyAndFew(const reference::Walk<2>& walk)
      : places(PlacesOf(walk)), reduction(ReductionOf(walk, kFew)) {}
  Places<2> places;
  Reduction<2> reduction;
  double scale = 1;
};

template <typename T>
class ReduceKernel final : public CudaKernel {
 public:
  ReduceKernel(const CudaRequest& made_from, const ManyAndFew& of)
      : CudaKernel(made_from), of_(of) {}

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return SumMany(stream.raw(), of_.reduction, Input<T>(m), of_.scale, Output<T>(m));
  }
  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    return Spread(stream.raw(), of_.places, OutputGradient<T>(m), of_.scale, dx);
  }

 private:
  const ManyAndFew of_;
};

template <typename T>
class ExpandKernel final : public CudaKernel {
 public:
  ExpandKernel(const CudaRequest& made_from, const ManyAndFew& of)
      : CudaKernel(made_from), of_(of) {
    // It is never read, so any layout and type will do.
    if (request().inputs.size() > 1) traits_.inputs[1] = request().inputs[1];
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return Spread(stream.raw(), of_.places, Input<T>(m), 1, Output<T>(m));
  }
  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    if (T* dx = InputGradient<T>(m)) {
      GG_RETURN_IF_ERROR(SumMany(stream.raw(), of_.reduction, OutputGradient<T>(m), 1, dx));
    }
    // Only its shape counts.
    T* none = request().inputs.size() > 1 ? InputGradient<T>(m, 1) : nullptr;
    return none == nullptr ? absl::OkStatus() : Zero(stream, none, traits_.inputs[1].bytes());
  }

 private:
  const ManyAndFew of_;
};

model::Shape KeptShape(const model::ReduceOptions& options, model::Shape in) {
  for (const int64_t axis : options.axes) {
    in[static_cast<size_t>(axis < 0 ? axis + static_cast<int64_t>(in.size()) : axis)] = 1;
  }
  return in;
}

MadeKernel MakeReduce(const CudaRequest& made_from) {
  const model::ReduceOptions& options = As<model::Reduce>(made_from).options;
  const model::Shape& shape = made_from.request.inputs[0].shape;
  const model::Shape in = StoredShape(shape, made_from.channels_last);
  const model::Shape kept = StoredShape(KeptShape(options, shape), made_from.channels_last);
  const int64_t count = model::Elements(in) / model::Elements(kept);
  const reference::Walk<2> walk(
      in, {reference::DenseStrides(in), reference::BroadcastStrides(kept, in)});
  GG_RETURN_IF_ERROR(CheckDimensions(walk));
  ManyAndFew of(walk);
  if (options.kind == model::ReduceOptions::kMean) of.scale = 1 / static_cast<double>(count);
  return Made<ReduceKernel>(made_from, of);
}

MadeKernel MakeExpand(const CudaRequest& made_from) {
  const model::Shape in = StoredShape(made_from.request.inputs[0].shape, made_from.channels_last);
  const model::Shape out = StoredShape(made_from.desc.outputs[0], made_from.channels_last);
  const reference::Walk<2> walk(
      out, {reference::DenseStrides(out), reference::BroadcastStrides(in, out)});
  GG_RETURN_IF_ERROR(CheckDimensions(walk));
  return Made<ExpandKernel>(made_from, ManyAndFew(walk));
}

}  // namespace gg::cuda
