// SPDX-License-Identifier: Apache-2.0
//
// Local response normalisation across channels. The window of channel c is c - size / 2 .. c + (size - 1) / 2, as far as
// there are such channels:
//   s_c = bias + alpha / size * sum over its window of x^2,  y_c = x_c s_c^-beta
//   dx_c = dy_c s_c^-beta - 2 alpha beta / size * x_c * sum over the windows j that contain c of dy_j x_j s_j^(-beta - 1)
#include <cmath>

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/channels.h"
#include "kernels/cuda/ops/factories.h"
#include "model/ops/normalization.h"

namespace gg::cuda {

// Elements are (sample, channel, spatial).
struct Lrn {
  int64_t elements, channels, spatial, size;
  double alpha, beta, bias;

  // fn(place) for the channels from `before` ones above that of element i to `after` ones below it.
  template <typename Fn>
  GG_HOST_DEVICE void ForWindow(int64_t i, int64_t before, int64_t after, Fn fn) const {
    const int64_t channel = i / spatial % channels;
    const int64_t first = channel < before ? -channel : -before;
    const int64_t below = channels - 1 - channel, last = after < below ? after : below;
    for (int64_t d = first; d <= last; ++d) fn(i + d * spatial);
  }
};

// `scales` is null where they are not kept.
template <typename T>
absl::Status LrnForward(cudaStream_t stream, const Lrn& lrn, const T* x, float* scales, T* y) {
  const Lrn l = lrn;
  return ForEach(stream, l.elements, [=] GG_KERNEL(int64_t i) {
    double squares = 0;
    l.ForWindow(i, l.size / 2, (l.size - 1) / 2,
                [&](int64_t j) { squares += static_cast<double>(ToFloat(x[j])) * ToFloat(x[j]); });
    const double scale = l.bias + l.alpha / static_cast<double>(l.size) * squares;
    if (scales != nullptr) scales[i] = static_cast<float>(scale);
    FromFloat(static_cast<float>(ToFloat(x[i]) * std::pow(scale, -l.beta)), y[i]);
  });
}

// products_i = dy_i x_i s_i^(-beta - 1).
template <typename T>
absl::Status LrnBackward(cudaStream_t stream, const Lrn& lrn, const T* x, const float* scales,
                         const T* dy, float* products, T* dx) {
  const Lrn l = lrn;
  GG_RETURN_IF_ERROR(ForEach(stream, l.elements, [=] GG_KERNEL(int64_t i) {
    const double power = std::pow(static_cast<double>(scales[i]), -l.beta - 1);
    products[i] = static_cast<float>(static_cast<double>(ToFloat(dy[i])) * ToFloat(x[i]) * power);
  }));
  const double factor = 2 * l.alpha * l.beta / static_cast<double>(l.size);
  return ForEach(stream, l.elements, [=] GG_KERNEL(int64_t i) {
    double sum = 0;
    l.ForWindow(i, (l.size - 1) / 2, l.size / 2, [&](int64_t j) { sum += products[j]; });
    const double own = ToFloat(dy[i]) * std::pow(static_cast<double>(scales[i]), -l.beta);
    FromFloat(static_cast<float>(own - factor * ToFloat(x[i]) * sum), dx[i]);
  });
}

template <typename T>
class LrnKernel final : public CudaKernel {
 public:
  explicit LrnKernel(const CudaRequest& made_from) : CudaKernel(made_from) {
    const model::LrnOptions& options = As<model::Lrn>(made_from).options;
    lrn_ = {.elements = input_elements(),
            .channels = input_shape()[1],
            .spatial = ImagesOf(input_shape(), channels_last()).spatial,
            .size = options.size,
            .alpha = options.alpha,
            .beta = options.beta,
            .bias = options.bias};
    KeepInput(0);
    if (training()) {
      traits_.state_bytes = traits_.backward_scratch_bytes =
          static_cast<size_t>(input_elements()) * sizeof(float);
    }
    traits_.backward_in_place = training();
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass pass) override {
    float* scales = pass == Pass::kForward ? static_cast<float*>(m.state) : nullptr;
    return LrnForward(stream.raw(), lrn_, Input<T>(m), scales, Output<T>(m));
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    return LrnBackward(stream.raw(), lrn_, Input<T>(m), static_cast<const float*>(m.state),
                       OutputGradient<T>(m), static_cast<float*>(m.scratch), dx);
  }

 private:
  Lrn lrn_ = {};
};

MadeKernel MakeLrn(const CudaRequest& made_from) {
  return Made<LrnKernel>(made_from);
}

}  // namespace gg::cuda
