// SPDX-License-Identifier: Apache-2.0
//
// Functions of single elements. What needs a library function is computed in double.
#include "kernels/reference/ops/factories.h"
#include "kernels/reference/ops/functions.h"
#include "model/ops/elementwise.h"

namespace gg::reference {
namespace {

template <typename Function>
class UnaryKernel final : public DenseKernel {
 public:
  UnaryKernel(const DenseRequest& made_from, Function function)
      : DenseKernel(made_from), function_(function) {
    if constexpr (Function::kReads == Reads::kInput) KeepInput(0);
    if constexpr (Function::kReads == Reads::kOutput) KeepOutput();
    traits_.forward_in_place = !traits_.keeps_input[0];
    traits_.backward_in_place = training();
  }

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    const float* x = Input(m);
    float* y = Output(m);
    for_items_(output_floats(), 1, [&](size_t begin, size_t end) {
      for (size_t i = begin; i < end; ++i) y[i] = static_cast<float>(function_.Value(x[i]));
    });
    return absl::OkStatus();
  }

  absl::Status Differentiate(const KernelMemory& m) override {
    float* dx = InputGradient(m);
    if (dx == nullptr) return absl::OkStatus();
    const float* dy = OutputGradient(m);
    // Where nothing is read, the slope is a constant and any readable memory serves.
    const float* read = Function::kReads == Reads::kInput    ? Input(m)
                        : Function::kReads == Reads::kOutput ? Output(m)
                                                             : dy;
    for_items_(output_floats(), 1, [&](size_t begin, size_t end) {
      for (size_t i = begin; i < end; ++i) {
        dx[i] = static_cast<float>(dy[i] * function_.Slope(read[i]));
      }
    });
    return absl::OkStatus();
  }

 private:
  const Function function_;
};

}  // namespace

MadeKernel MakeUnary(const DenseRequest& made_from) {
  return WithUnary<double>(
      As<model::Unary>(made_from).options,
      [&]<typename Function>(Function function) -> MadeKernel {
        return std::make_unique<UnaryKernel<Function>>(made_from, function);
      },
      absl::UnimplementedError("unknown kind of unary op"));
}

}  // namespace gg::reference
