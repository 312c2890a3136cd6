// SPDX-License-Identifier: Apache-2.0
//
// Two values element by element, each broadcast to the other's shape. The gradient of a broadcast input is the sum over all
// the places where it was read.
#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/cuda/ops/sum_into.h"
#include "kernels/reference/ops/functions.h"
#include "model/ops/elementwise.h"

namespace gg::cuda {

enum { kA, kB, kOut };

template <typename T, typename Function>
absl::Status Combine(cudaStream_t stream, const Places<3>& places, const T* a, const T* b, T* y) {
  const Places<3> by_element = places;
  return ForEach(stream, places.elements, [=] GG_KERNEL(int64_t i) {
    const auto at = by_element[i];
    FromFloat(Function::Value(ToFloat(a[at.of[kA]]), ToFloat(b[at.of[kB]])), y[at.of[kOut]]);
  });
}

// The gradient of input kOf at one place; what the slope does not read may not be there.
template <typename T, typename Function, int kOf>
GG_HOST_DEVICE float GradientAt(const Places<3>::At& at, const T* a, const T* b, const T* dy) {
  const float slope =
      Function::template Slope<kOf>(Function::kReads[kOf][kA] ? ToFloat(a[at.of[kA]]) : 0.0f,
                                    Function::kReads[kOf][kB] ? ToFloat(b[at.of[kB]]) : 0.0f);
  return ToFloat(dy[at.of[kOut]]) * slope;
}

template <typename T, typename Function, int kOf>
absl::Status Gradient(cudaStream_t stream, const Places<3>& places, const T* a, const T* b,
                      const T* dy, T* dx) {
  const Places<3> by_element = places;
  return ForEach(stream, places.elements, [=] GG_KERNEL(int64_t i) {
    const auto at = by_element[i];
    FromFloat(GradientAt<T, Function, kOf>(at, a, b, dy), dx[at.of[kOf]]);
  });
}

template <typename T, typename Function, int kOf>
absl::Status SummedGradient(cudaStream_t stream, const Reduction<3>& reduction, const T* a,
                            const T* b, const T* dy, T* dx) {
  return SumInto(stream, reduction, 1, dx, [=] GG_KERNEL(const Places<3>::At& at) -> double {
    return GradientAt<T, Function, kOf>(at, a, b, dy);
  });
}

template <typename T, typename Function>
class BinaryKernel final : public CudaKernel {
 public:
  BinaryKernel(const CudaRequest& made_from, const reference::Walk<3>& walk)
      : CudaKernel(made_from),
        places_(PlacesOf(walk)),
        reductions_{ReductionOf(walk, kA), ReductionOf(walk, kB)} {
    for (size_t of = 0; of < 2; ++of) {
      for (size_t reads = 0; reads < 2; ++reads) {
        if (wants(of) && Function::kReads[of][reads]) KeepInput(reads);
      }
    }
    traits_.forward_in_place = !broadcast(0) && !traits_.keeps_input[0];
    traits_.backward_in_place = training() && !broadcast(0);
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return Combine<T, Function>(stream.raw(), places_, Input<T>(m, 0), Input<T>(m, 1),
                                Output<T>(m));
  }

  // The second input first: the first one's gradient may take the place of the output's.
  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    GG_RETURN_IF_ERROR(DifferentiateInput<kB>(stream.raw(), m));
    return DifferentiateInput<kA>(stream.raw(), m);
  }

 private:
  bool broadcast(size_t input) const { return input_shape(input) != output_shape(); }

  template <int kOf>
  absl::Status DifferentiateInput(cudaStream_t stream, const KernelMemory& m) const {
    T* dx = InputGradient<T>(m, kOf);
    if (dx == nullptr) return absl::OkStatus();
    const T *a = Input<T>(m, 0), *b = Input<T>(m, 1), *dy = OutputGradient<T>(m);
    if (!broadcast(kOf)) return Gradient<T, Function, kOf>(stream, places_, a, b, dy, dx);
    return SummedGradient<T, Function, kOf>(stream, reductions_[kOf], a, b, dy, dx);
  }

  const Places<3> places_;
  const Reduction<3> reductions_[2];
};

template <typename T>
MadeKernel MakeBinaryOf(const CudaRequest& made_from) {
  const auto& inputs = made_from.request.inputs;
  const bool last = made_from.channels_last;
  const model::Shape out = StoredShape(made_from.desc.outputs[0], last);
  const reference::Walk<3> walk(
      out, {reference::BroadcastStrides(StoredShape(inputs[0].shape, last), out),
            reference::BroadcastStrides(StoredShape(inputs[1].shape, last), out),
            reference::DenseStrides(out)});
  GG_RETURN_IF_ERROR(CheckDimensions(walk));
  return reference::WithBinary(
      As<model::Binary>(made_from).options,
      [&]<typename Function>(Function) -> MadeKernel {
        return std::make_unique<BinaryKernel<T, Function>>(made_from, walk);
      },
      absl::UnimplementedError("unknown kind of binary op"));
}

MadeKernel MakeBinary(const CudaRequest& made_from) {
  switch (made_from.request.precision) {
    case DataType::kBfloat16:
      return MakeBinaryOf<Bfloat16>(made_from);
    case DataType::kFloat16:
      return MakeBinaryOf<Float16>(made_from);
    case DataType::kFloat32:
      break;
  }
  return MakeBinaryOf<float>(made_from);
}

}  // namespace gg::cuda
