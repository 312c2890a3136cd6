// SPDX-License-Identifier: Apache-2.0
//
// Batch normalisation (Ioffe and Szegedy, 2015), statistics in double. With n values of a channel, normal = (x - mean) /
// deviation:
//   y = weight normal + bias
//   dweight = sum dy normal,  dbias = sum dy,  dx = weight / deviation (dy - dbias / n - normal dweight / n)
// Running values follow with the unbiased variance of the batch. Mean and variance come from one pass over the distances to the
// channel's first value, wherever its mean is.
#include <cmath>

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/channels.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/kernel_checks.h"
#include "model/ops/normalization.h"

namespace gg::cuda {

struct ChannelStatistics {
  double mean, inverse;  // 1 / deviation
};

// What a channel has besides its elements; `statistics` in training only.
struct ChannelValues {
  const float *weight, *bias;
  float *running_mean, *running_variance;
  ChannelStatistics* statistics;
};

template <typename T>
absl::Status MeasureChannels(cudaStream_t stream, const Images& images, double epsilon,
                             double momentum, const T* x, const ChannelValues& values,
                             void* scratch) {
  const ChannelValues v = values;
  const int64_t spatial = images.spatial;
  const double n = static_cast<double>(images.batch * spatial);
  return SumChannels(
      stream, images, scratch,
      [=] GG_KERNEL(int64_t c, int64_t i) -> Pair {
        const double value = static_cast<double>(ToFloat(x[i])) - ToFloat(x[c * spatial]);
        return {value, value * value};
      },
      [=] GG_KERNEL(int64_t c, const Pair& sum) {
        const double mean = ToFloat(x[c * spatial]) + sum.first / n;
        const double squares = sum.second - sum.first * (sum.first / n);
        // Rounding may leave less than nothing of a constant channel; NaN passes.
        const double spread = squares < 0 ? 0 : squares;
        v.running_mean[c] =
            static_cast<float>((1 - momentum) * v.running_mean[c] + momentum * mean);
        v.running_variance[c] = static_cast<float>((1 - momentum) * v.running_variance[c] +
                                                   momentum * spread / (n - 1));
        v.statistics[c] = {mean, 1 / std::sqrt(spread / n + epsilon)};
      });
}

template <typename T>
absl::Status Normalize(cudaStream_t stream, const Images& images, double epsilon, const T* x,
                       const ChannelValues& values, T* y) {
  const ChannelValues v = values;
  return ForElements(stream, images, [=] GG_KERNEL(int64_t c, int64_t i) {
    const ChannelStatistics s =
        v.statistics != nullptr
            ? v.statistics[c]
            : ChannelStatistics{v.running_mean[c], 1 / std::sqrt(v.running_variance[c] + epsilon)};
    const double scale = v.weight[c] * s.inverse;
    FromFloat(static_cast<float>((ToFloat(x[i]) - s.mean) * scale + v.bias[c]), y[i]);
  });
}

template <typename T>
absl::Status BatchNormParameters(cudaStream_t stream, const Images& images, const T* x, const T* dy,
                                 const ChannelStatistics* statistics, void* scratch, float* dweight,
                                 float* dbias, Pair* sums) {
  return SumChannels(
      stream, images, scratch,
      [=] GG_KERNEL(int64_t c, int64_t i) -> Pair {
        const ChannelStatistics s = statistics[c];
        const double g = ToFloat(dy[i]);
        return {g * ((ToFloat(x[i]) - s.mean) * s.inverse), g};
      },
      [=] GG_KERNEL(int64_t c, const Pair& sum) {
        dweight[c] = static_cast<float>(sum.first);
        dbias[c] = static_cast<float>(sum.second);
        sums[c] = sum;
      });
}

// `sums` are dweight and dbias before they were rounded.
template <typename T>
absl::Status BatchNormData(cudaStream_t stream, const Images& images, const T* x, const T* dy,
                           const float* weight, const ChannelStatistics* statistics,
                           const Pair* sums, T* dx) {
  const double n = static_cast<double>(images.batch * images.spatial);
  return ForElements(stream, images, [=] GG_KERNEL(int64_t c, int64_t i) {
    const ChannelStatistics s = statistics[c];
    const double scale = weight[c] * s.inverse, slope = s.inverse * sums[c].first / n;
    const double g = ToFloat(dy[i]) - sums[c].second / n - (ToFloat(x[i]) - s.mean) * slope;
    FromFloat(static_cast<float>(scale * g), dx[i]);
  });
}

template <typename T>
class BatchNormKernel final : public CudaKernel {
 public:
  explicit BatchNormKernel(const CudaRequest& made_from)
      : CudaKernel(made_from), options_(As<model::BatchNorm>(made_from).options) {
    images_ = ImagesOf(input_shape(), channels_last());
    KeepInput(0);
    if (training()) {
      traits_.state_bytes = channels() * sizeof(ChannelStatistics);
      traits_.forward_scratch_bytes = images_.scratch_bytes();
      traits_.backward_scratch_bytes = images_.scratch_bytes() + channels() * sizeof(Pair);
    }
    traits_.forward_in_place = !training();
    traits_.backward_in_place = training();
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass pass) override {
    ChannelValues values = {m.parameters[0].data(), m.parameters[1].data(), m.buffers[0].data(),
                            m.buffers[1].data(), nullptr};
    if (pass == Pass::kForward) {
      values.statistics = static_cast<ChannelStatistics*>(m.state);
      GG_RETURN_IF_ERROR(MeasureChannels(stream.raw(), images_, options_.epsilon, options_.momentum,
                                         Input<T>(m), values, m.scratch));
    }
    return Normalize(stream.raw(), images_, options_.epsilon, Input<T>(m), values, Output<T>(m));
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    const auto* statistics = static_cast<const ChannelStatistics*>(m.state);
    Pair* const sums = static_cast<Pair*>(m.scratch);
    const T *x = Input<T>(m), *dy = OutputGradient<T>(m);
    GG_RETURN_IF_ERROR(BatchNormParameters(stream.raw(), images_, x, dy, statistics,
                                           sums + images_.channels, m.parameter_gradients[0].data(),
                                           m.parameter_gradients[1].data(), sums));
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    return BatchNormData(stream.raw(), images_, x, dy, m.parameters[0].data(), statistics, sums,
                         dx);
  }

 private:
  size_t channels() const { return static_cast<size_t>(images_.channels); }

  const model::BatchNormOptions options_;
  Images images_ = {};
};

MadeKernel MakeBatchNorm(const CudaRequest& made_from) {
  GG_RETURN_IF_ERROR(CheckVariance(made_from.request));
  return Made<BatchNormKernel>(made_from);
}

}  // namespace gg::cuda
