// SPDX-License-Identifier: Apache-2.0
//
// One number of the stream (seed, random_stream, step) for each element, in their order, as on the reference device: the
// same elements are left out on every device.
#include "core/rng_streams.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "model/ops/elementwise.h"

namespace gg::cuda {

// kept_i, and y = x scale where it is kept. A thread has the four numbers of a block of the stream, which is that of `step`, or of
// *step_at unless that is null.
template <typename T>
absl::Status Drop(cudaStream_t stream, const RngStreams& numbers, uint64_t step,
                  const uint64_t* step_at, float probability, float scale, int64_t n, const T* x,
                  uint8_t* kept, T* y) {
  const RngStreams streams = numbers;
  return ForEach(stream, (n + 3) / 4, [=] GG_KERNEL(int64_t block) {
    const RngStream drawn_from = streams.At(step_at == nullptr ? step : *step_at);
    const std::array<uint32_t, 4> drawn = drawn_from.Block(static_cast<uint64_t>(block));
    for (int64_t j = 0; j < 4; ++j) {
      const int64_t i = 4 * block + j;
      if (i >= n) return;
      kept[i] = RngStream::Uniform(drawn[static_cast<size_t>(j)]) < probability ? 0 : 1;
      FromFloat(ToFloat(x[i]) * (kept[i] != 0 ? scale : 0.0f), y[i]);
    }
  });
}

// The same for channels-last images, whose numbers follow the dense order. A thread draws a block
// for one element, so that neighbouring threads still touch neighbouring memory.
template <typename T>
absl::Status DropChannelsLast(cudaStream_t stream, const RngStreams& numbers, uint64_t step,
                              const uint64_t* step_at, float probability, float scale,
                              const model::Shape& shape, const T* x, uint8_t* kept, T* y) {
  const RngStreams streams = numbers;
  const int64_t channels = shape[1], pixels = shape[2] * shape[3];
  return ForEach(stream, model::Elements(shape), [=] GG_KERNEL(int64_t i) {
    const int64_t within = i % (channels * pixels);
    const auto dense =
        static_cast<uint64_t>(i - within + within % channels * pixels + within / channels);
    const RngStream drawn_from = streams.At(step_at == nullptr ? step : *step_at);
    kept[i] = RngStream::Uniform(drawn_from.Block(dense / 4)[dense % 4]) < probability ? 0 : 1;
    FromFloat(ToFloat(x[i]) * (kept[i] != 0 ? scale : 0.0f), y[i]);
  });
}

template <typename T>
absl::Status MultiplyKept(cudaStream_t stream, float scale, int64_t n, const uint8_t* kept,
                          const T* dy, T* dx) {
  return ForEach(stream, n, [=] GG_KERNEL(int64_t i) {
    FromFloat(ToFloat(dy[i]) * (kept[i] != 0 ? scale : 0.0f), dx[i]);
  });
}

template <typename T>
class DropoutKernel final : public CudaKernel {
 public:
  explicit DropoutKernel(const CudaRequest& made_from)
      : CudaKernel(made_from),
        probability_(static_cast<float>(As<model::Dropout>(made_from).options.probability)),
        scale_(static_cast<float>(1 / (1 - As<model::Dropout>(made_from).options.probability))),
        streams_(StreamsOf(request().seed, request().random_stream)) {
    traits_.state_bytes = static_cast<size_t>(output_elements());
    traits_.forward_in_place = traits_.backward_in_place = true;
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass pass) override {
    const T* x = Input<T>(m);
    T* y = Output<T>(m);
    if (pass == Pass::kInfer) return Copy(stream, x, y, traits_.outputs[0].bytes());
    if (channels_last()) {
      return DropChannelsLast(stream.raw(), streams_, m.step, m.step_at, probability_, scale_,
                              output_shape(), x, static_cast<uint8_t*>(m.state), y);
    }
    return Drop(stream.raw(), streams_, m.step, m.step_at, probability_, scale_, output_elements(),
                x, static_cast<uint8_t*>(m.state), y);
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    return MultiplyKept(stream.raw(), scale_, output_elements(),
                        static_cast<const uint8_t*>(m.state), OutputGradient<T>(m), dx);
  }

 private:
  const float probability_, scale_;
  const RngStreams streams_;
};

MadeKernel MakeDropout(const CudaRequest& made_from) {
  const bool drops = As<model::Dropout>(made_from).options.probability > 0;
  if (!made_from.request.training || !drops) return MakeIdentity(made_from);
  return Made<DropoutKernel>(made_from);
}

}  // namespace gg::cuda
