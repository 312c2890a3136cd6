// SPDX-License-Identifier: Apache-2.0
//
// Layer normalisation (Ba, Kiros and Hinton, 2016), statistics in double. Over n values of a row, normal = (x - mean) /
// deviation, g = dy weight:
//   y = weight normal + bias
//   dweight = sum over rows of dy normal,  dbias = sum over rows of dy
//   dx = 1 / deviation (g - mean of g - normal mean of g normal)
#include <algorithm>
#include <cmath>

#include "kernels/reference/ops/factories.h"
#include "model/ops/normalization.h"

namespace gg::reference {
namespace {

struct RowStatistics {
  double mean, inverse;  // 1 / deviation
};

class LayerNormKernel final : public DenseKernel {
 public:
  explicit LayerNormKernel(const DenseRequest& made_from)
      : DenseKernel(made_from), options_(As<model::LayerNorm>(made_from).options) {
    const model::Shape& shape = input_shape();
    width_ = model::Elements(model::Shape(shape.end() - options_.dimensions, shape.end()));
    rows_ = static_cast<int64_t>(input_floats()) / width_;
    KeepInput(0);
    if (training()) {
      traits_.state_bytes = static_cast<size_t>(rows_) * sizeof(RowStatistics);
      if (options_.affine) {
        traits_.backward_scratch_bytes = 2 * static_cast<size_t>(width_) * sizeof(double);
      }
    }
    traits_.forward_in_place = !training();
    traits_.backward_in_place = training();
  }

 protected:
  absl::Status Compute(const KernelMemory& m, Pass pass) override {
    ForRows([&](int64_t row) {
      const float* x = Input(m) + row * width_;
      float* y = Output(m) + row * width_;
      const RowStatistics s = Measure(x);
      if (pass == Pass::kForward) static_cast<RowStatistics*>(m.state)[row] = s;
      for (int64_t i = 0; i < width_; ++i) {
        const double normal = (x[i] - s.mean) * s.inverse;
        y[i] = static_cast<float>(options_.affine ? normal * m.parameters[0][i] + m.parameters[1][i]
                                                  : normal);
      }
    });
    return absl::OkStatus();
  }

  absl::Status Differentiate(const KernelMemory& m) override {
    if (options_.affine) DifferentiateParameters(m);
    if (InputGradient(m) == nullptr) return absl::OkStatus();
    const double n = static_cast<double>(width_);
    ForRows([&](int64_t row) {
      const float *x = Input(m) + row * width_, *dy = OutputGradient(m) + row * width_;
      float* dx = InputGradient(m) + row * width_;
      const RowStatistics s = static_cast<const RowStatistics*>(m.state)[row];
      const auto g = [&](int64_t i) {
        return options_.affine ? static_cast<double>(dy[i]) * m.parameters[0][i] : dy[i];
      };
      double mean = 0, slope = 0;
      for (int64_t i = 0; i < width_; ++i) {
        mean += g(i) / n;
        slope += g(i) * (x[i] - s.mean) * s.inverse / n;
      }
      for (int64_t i = 0; i < width_; ++i) {
        const double normal = (x[i] - s.mean) * s.inverse;
        dx[i] = static_cast<float>(s.inverse * (g(i) - mean - normal * slope));
      }
    });
    return absl::OkStatus();
  }

 private:
  template <typename Fn>
  void ForRows(Fn fn) const {
    for_items_(static_cast<size_t>(rows_), static_cast<size_t>(width_),
               [&](size_t begin, size_t end) {
                 for (size_t row = begin; row < end; ++row) fn(static_cast<int64_t>(row));
               });
  }

  RowStatistics Measure(const float* x) const {
    const double n = static_cast<double>(width_);
    double sum = 0, squares = 0;
    for (int64_t i = 0; i < width_; ++i) sum += x[i];
    const double mean = sum / n;
    for (int64_t i = 0; i < width_; ++i) squares += (x[i] - mean) * (x[i] - mean);
    return {mean, 1 / std::sqrt(squares / n + options_.epsilon)};
  }

  void DifferentiateParameters(const KernelMemory& m) const {
    double* dweight = static_cast<double*>(m.scratch);
    double* dbias = dweight + width_;
    std::fill_n(dweight, 2 * width_, 0.0);
    for (int64_t row = 0; row < rows_; ++row) {
      const float *x = Input(m) + row * width_, *dy = OutputGradient(m) + row * width_;
      const RowStatistics s = static_cast<const RowStatistics*>(m.state)[row];
      for (int64_t i = 0; i < width_; ++i) {
        dweight[i] += dy[i] * ((x[i] - s.mean) * s.inverse);
        dbias[i] += dy[i];
      }
    }
    std::copy_n(dweight, width_, m.parameter_gradients[0].begin());
    std::copy_n(dbias, width_, m.parameter_gradients[1].begin());
  }

  const model::LayerNormOptions options_;
  int64_t width_, rows_;
};

}  // namespace

MadeKernel MakeLayerNorm(const DenseRequest& made_from) {
  return std::make_unique<LayerNormKernel>(made_from);
}

}  // namespace gg::reference
