// SPDX-License-Identifier: Apache-2.0
//
// Two values element by element, each broadcast to the other's shape. The gradient of a broadcast input is the sum over all
// the places where it was read.
#include <algorithm>

#include "kernels/reference/ops/factories.h"
#include "kernels/reference/ops/functions.h"
#include "kernels/reference/ops/walk.h"
#include "model/ops/elementwise.h"

namespace gg::reference {
namespace {

enum { kA, kB, kOut };

template <typename Function>
class BinaryKernel final : public DenseKernel {
 public:
  explicit BinaryKernel(const DenseRequest& made_from)
      : DenseKernel(made_from),
        walk_(output_shape(),
              {BroadcastStrides(input_shape(0), output_shape()),
               BroadcastStrides(input_shape(1), output_shape()), DenseStrides(output_shape())}) {
    for (size_t of = 0; of < 2; ++of) {
      for (size_t reads = 0; reads < 2; ++reads) {
        if (wants(of) && Function::kReads[of][reads]) KeepInput(reads);
      }
      if (training() && wants(of) && broadcast(of)) {
        traits_.backward_scratch_bytes =
            std::max(traits_.backward_scratch_bytes, input_floats(of) * sizeof(double));
      }
    }
    traits_.forward_in_place = !broadcast(0) && !traits_.keeps_input[0];
    traits_.backward_in_place = training() && !broadcast(0);
  }

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    const float *a = Input(m, 0), *b = Input(m, 1);
    float* y = Output(m);
    for_items_(walk_.runs(), walk_.run_length(), [&](size_t begin, size_t end) {
      walk_.ForRuns(begin, end, [&](int64_t n, const auto& at, const auto& steps) {
        for (int64_t i = 0; i < n; ++i) {
          y[at[kOut] + i * steps[kOut]] =
              Function::Value(a[at[kA] + i * steps[kA]], b[at[kB] + i * steps[kB]]);
        }
      });
    });
    return absl::OkStatus();
  }

  // The second input first: the first one's gradient may take the place of the output's.
  absl::Status Differentiate(const KernelMemory& m) override {
    DifferentiateInput<kB>(m);
    DifferentiateInput<kA>(m);
    return absl::OkStatus();
  }

 private:
  bool broadcast(size_t input) const { return input_shape(input) != output_shape(); }

  template <int kOf>
  void DifferentiateInput(const KernelMemory& m) const {
    float* dx = InputGradient(m, kOf);
    if (dx == nullptr) return;
    const float *a = Input(m, 0), *b = Input(m, 1), *dy = OutputGradient(m);
    const auto each = [&](auto fn) {
      walk_.ForEach([&](const auto& at) {
        const float slope =
            Function::template Slope<kOf>(Function::kReads[kOf][kA] ? a[at[kA]] : 0.0f,
                                          Function::kReads[kOf][kB] ? b[at[kB]] : 0.0f);
        fn(at[kOf], dy[at[kOut]] * slope);
      });
    };
    if (!broadcast(kOf)) {
      each([&](int64_t at, float gradient) { dx[at] = gradient; });
      return;
    }
    double* sums = static_cast<double*>(m.scratch);
    std::fill_n(sums, input_floats(kOf), 0.0);
    each([&](int64_t at, float gradient) { sums[at] += gradient; });
    std::copy_n(sums, input_floats(kOf), dx);
  }

  const Walk<3> walk_;
};

}  // namespace

MadeKernel MakeBinary(const DenseRequest& made_from) {
  return WithBinary(
      As<model::Binary>(made_from).options,
      [&]<typename Function>(Function) -> MadeKernel {
        return std::make_unique<BinaryKernel<Function>>(made_from);
      },
      absl::UnimplementedError("unknown kind of binary op"));
}

}  // namespace gg::reference
