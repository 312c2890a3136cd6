// SPDX-License-Identifier: Apache-2.0
//
// Functions of single elements (kernels/reference/ops/functions.h), computed in float.
#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/reference/ops/functions.h"
#include "model/ops/elementwise.h"

namespace gg::cuda {

template <typename T, typename Function>
absl::Status Apply(cudaStream_t stream, int64_t n, Function function, const T* x, T* y) {
  return ForEach(stream, n, [=] GG_KERNEL(int64_t i) {
    FromFloat(static_cast<float>(function.Value(ToFloat(x[i]))), y[i]);
  });
}

// dx = dy times the slope at what the function reads.
template <typename T, typename Function>
absl::Status ApplySlope(cudaStream_t stream, int64_t n, Function function, const T* read,
                        const T* dy, T* dx) {
  return ForEach(stream, n, [=] GG_KERNEL(int64_t i) {
    FromFloat(static_cast<float>(ToFloat(dy[i]) * function.Slope(ToFloat(read[i]))), dx[i]);
  });
}

template <typename T, typename Function>
class UnaryKernel final : public CudaKernel {
 public:
  UnaryKernel(const CudaRequest& made_from, Function function)
      : CudaKernel(made_from), function_(function) {
    if constexpr (Function::kReads == reference::Reads::kInput) KeepInput(0);
    if constexpr (Function::kReads == reference::Reads::kOutput) KeepOutput();
    traits_.forward_in_place = !traits_.keeps_input[0];
    traits_.backward_in_place = training();
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return Apply(stream.raw(), output_elements(), function_, Input<T>(m), Output<T>(m));
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    const T* dy = OutputGradient<T>(m);
    // Where nothing is read, the slope is a constant and any readable memory serves.
    const T* read = Function::kReads == reference::Reads::kInput    ? Input<T>(m)
                    : Function::kReads == reference::Reads::kOutput ? Output<T>(m)
                                                                    : dy;
    return ApplySlope(stream.raw(), output_elements(), function_, read, dy, dx);
  }

 private:
  const Function function_;
};

template <typename T>
MadeKernel MakeUnaryOf(const CudaRequest& made_from) {
  return reference::WithUnary<float>(
      As<model::Unary>(made_from).options,
      [&]<typename Function>(Function function) -> MadeKernel {
        return std::make_unique<UnaryKernel<T, Function>>(made_from, function);
      },
      absl::UnimplementedError("unknown kind of unary op"));
}

MadeKernel MakeUnary(const CudaRequest& made_from) {
  switch (made_from.request.precision) {
    case DataType::kBfloat16:
      return MakeUnaryOf<Bfloat16>(made_from);
    case DataType::kFloat16:
      return MakeUnaryOf<Float16>(made_from);
    case DataType::kFloat32:
      break;
  }
  return MakeUnaryOf<float>(made_from);
}

}  // namespace gg::cuda
