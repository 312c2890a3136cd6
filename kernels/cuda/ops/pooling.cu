// SPDX-License-Identifier: Apache-2.0
//
// A thread for each output pixel, in backward for each input pixel, which adds up what the windows over it send back: the
// same order of additions as on the reference device, and no two threads that write one pixel. Maximum: the first of equal
// pixels wins, NaN wins always; the winners' places are the state. Mean: divides by the taps inside the image, or inside
// image and padding.
#include "model/ops/pooling.h"

#include <cmath>

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/reference/ops/pool_window.h"

namespace gg::cuda {

using reference::PoolWindow;
using reference::Taps;

struct Pooling {
  PoolWindow window;
  int64_t planes;
  bool count_include_pad;
  int64_t step;  // elements from one pixel to the next: 1, or the channels where they come last

  // Element i of a tensor with planes of `pixels`: its pixel, and the number of its plane.
  GG_HOST_DEVICE int64_t PixelOf(int64_t i, int64_t pixels) const { return i / step % pixels; }
  GG_HOST_DEVICE int64_t PlaneOf(int64_t i, int64_t pixels) const {
    return i / (step * pixels) * step + i % step;
  }
  // The place of a plane's first pixel.
  GG_HOST_DEVICE int64_t Start(int64_t plane, int64_t pixels) const {
    return plane / step * step * pixels + plane % step;
  }

  int64_t outputs() const { return planes * window.out_plane(); }
  int64_t inputs() const { return planes * window.in_plane(); }

  // fn(pixel in the plane) for the taps inside the image.
  template <typename Fn>
  GG_HOST_DEVICE void ForTaps(const Taps& down, const Taps& right, Fn fn) const {
    for (int64_t h = down.begin; h < down.end; h += window.dilation[0]) {
      for (int64_t w = right.begin; w < right.end; w += window.dilation[1]) {
        fn(h * window.in[1] + w);
      }
    }
  }

  // fn(row, column) for the output pixels that have this pixel under their window, in row-major order.
  template <typename Fn>
  GG_HOST_DEVICE void ForWindowsOver(int64_t pixel, Fn fn) const {
    const int64_t h = pixel / window.in[1], w = pixel % window.in[1];
    for (int64_t row = FirstOver(0, h); row < window.out[0] && Distance(0, h, row) >= 0; ++row) {
      if (Distance(0, h, row) % window.dilation[0] != 0) continue;
      for (int64_t col = FirstOver(1, w); col < window.out[1] && Distance(1, w, col) >= 0; ++col) {
        if (Distance(1, w, col) % window.dilation[1] == 0) fn(row, col);
      }
    }
  }

  GG_HOST_DEVICE double Divisor(const Taps& down, const Taps& right) const {
    if (count_include_pad) return static_cast<double>(down.counted * right.counted);
    return static_cast<double>(Count(0, down) * Count(1, right));
  }

 private:
  // From the first tap of the window of output position `out` to input position `in`.
  GG_HOST_DEVICE int64_t Distance(int d, int64_t in, int64_t out) const {
    return in + window.pad_before[d] - out * window.stride[d];
  }
  // The first output position whose window reaches to `in`.
  GG_HOST_DEVICE int64_t FirstOver(int d, int64_t in) const {
    const int64_t reach = (window.kernel[d] - 1) * window.dilation[d];
    const int64_t beyond = in + window.pad_before[d] - reach;
    return beyond <= 0 ? 0 : (beyond + window.stride[d] - 1) / window.stride[d];
  }
  GG_HOST_DEVICE int64_t Count(int d, const Taps& taps) const {
    return taps.end <= taps.begin
               ? 0
               : (taps.end - taps.begin + window.dilation[d] - 1) / window.dilation[d];
  }
};

// `winners` is null where they are not kept.
template <typename T>
absl::Status MaxPoolForward(cudaStream_t stream, const Pooling& pooling, const T* x0, T* y,
                            uint32_t* winners) {
  const Pooling p = pooling;
  return ForEach(stream, p.outputs(), [=] GG_KERNEL(int64_t out) {
    const int64_t pixel = p.PixelOf(out, p.window.out_plane());
    const T* x = x0 + p.Start(p.PlaneOf(out, p.window.out_plane()), p.window.in_plane());
    const Taps down = p.window.TapsOf(0, pixel / p.window.out[1]);
    const Taps right = p.window.TapsOf(1, pixel % p.window.out[1]);
    float best = -INFINITY;
    int64_t winner = down.begin * p.window.in[1] + right.begin;
    p.ForTaps(down, right, [&](int64_t at) {
      const float value = ToFloat(x[at * p.step]);
      if (value > best || (value != value && best == best)) {
        best = value;
        winner = at;
      }
    });
    FromFloat(best, y[out]);
    if (winners != nullptr) winners[out] = static_cast<uint32_t>(winner);
  });
}

template <typename T>
absl::Status MaxPoolBackward(cudaStream_t stream, const Pooling& pooling, const uint32_t* winners0,
                             const T* dy0, T* dx) {
  const Pooling p = pooling;
  return ForEach(stream, p.inputs(), [=] GG_KERNEL(int64_t in) {
    const int64_t pixel = p.PixelOf(in, p.window.in_plane());
    const int64_t start = p.Start(p.PlaneOf(in, p.window.in_plane()), p.window.out_plane());
    const uint32_t* winners = winners0 + start;
    const T* dy = dy0 + start;
    float sum = 0;
    p.ForWindowsOver(pixel, [&](int64_t row, int64_t col) {
      const int64_t out = (row * p.window.out[1] + col) * p.step;
      if (winners[out] == pixel) sum += ToFloat(dy[out]);
    });
    FromFloat(sum, dx[in]);
  });
}

template <typename T>
absl::Status MeanPoolForward(cudaStream_t stream, const Pooling& pooling, const T* x0, T* y) {
  const Pooling p = pooling;
  // One output for each plane: a team reads it.
  if (p.window.out_plane() == 1) {
    return ForTeams(
        stream, p.planes, p.window.in_plane(), [=] GG_KERNEL(const Team& team, int64_t plane) {
          const T* x = x0 + p.Start(plane, p.window.in_plane());
          const Taps down = p.window.TapsOf(0, 0), right = p.window.TapsOf(1, 0);
          const int64_t dh = p.window.dilation[0], dw = p.window.dilation[1];
          const int64_t rows = down.end <= down.begin ? 0 : (down.end - down.begin + dh - 1) / dh;
          const int64_t columns =
              right.end <= right.begin ? 0 : (right.end - right.begin + dw - 1) / dw;
          const double sum = team.Sum(rows * columns, [&](int64_t i) -> double {
            const int64_t row = down.begin + i / columns * dh, col = right.begin + i % columns * dw;
            return ToFloat(x[(row * p.window.in[1] + col) * p.step]);
          });
          team.Each(1, [&](int64_t) {
            FromFloat(static_cast<float>(sum / p.Divisor(down, right)), y[plane]);
          });
        });
  }
  return ForEach(stream, p.outputs(), [=] GG_KERNEL(int64_t out) {
    const int64_t pixel = p.PixelOf(out, p.window.out_plane());
    const T* x = x0 + p.Start(p.PlaneOf(out, p.window.out_plane()), p.window.in_plane());
    const Taps down = p.window.TapsOf(0, pixel / p.window.out[1]);
    const Taps right = p.window.TapsOf(1, pixel % p.window.out[1]);
    double sum = 0;
    p.ForTaps(down, right, [&](int64_t at) { sum += ToFloat(x[at * p.step]); });
    FromFloat(static_cast<float>(sum / p.Divisor(down, right)), y[out]);
  });
}

template <typename T>
absl::Status MeanPoolBackward(cudaStream_t stream, const Pooling& pooling, const T* dy0, T* dx) {
  const Pooling p = pooling;
  return ForEach(stream, p.inputs(), [=] GG_KERNEL(int64_t in) {
    const int64_t pixel = p.PixelOf(in, p.window.in_plane());
    const int64_t start = p.Start(p.PlaneOf(in, p.window.in_plane()), p.window.out_plane());
    const T* dy = dy0 + start;
    float sum = 0;
    p.ForWindowsOver(pixel, [&](int64_t row, int64_t col) {
      const Taps down = p.window.TapsOf(0, row), right = p.window.TapsOf(1, col);
      sum += static_cast<float>(ToFloat(dy[(row * p.window.out[1] + col) * p.step]) /
                                p.Divisor(down, right));
    });
    FromFloat(sum, dx[in]);
  });
}

template <typename T>
class PoolKernel final : public CudaKernel {
 public:
  explicit PoolKernel(const CudaRequest& made_from)
      : CudaKernel(made_from),
        max_(As<model::Pool>(made_from).options.kind == model::PoolOptions::kMax),
        pooling_{PoolWindow(As<model::Pool>(made_from).options, input_shape(), output_shape()),
                 input_shape()[0] * input_shape()[1],
                 As<model::Pool>(made_from).options.count_include_pad,
                 channels_last() ? input_shape()[1] : 1} {
    if (training() && max_) {
      traits_.state_bytes = static_cast<size_t>(output_elements()) * sizeof(uint32_t);
    }
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass pass) override {
    if (!max_) return MeanPoolForward(stream.raw(), pooling_, Input<T>(m), Output<T>(m));
    uint32_t* winners = pass == Pass::kForward ? static_cast<uint32_t*>(m.state) : nullptr;
    return MaxPoolForward(stream.raw(), pooling_, Input<T>(m), Output<T>(m), winners);
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    T* dx = InputGradient<T>(m);
    if (dx == nullptr) return absl::OkStatus();
    const T* dy = OutputGradient<T>(m);
    if (!max_) return MeanPoolBackward(stream.raw(), pooling_, dy, dx);
    return MaxPoolBackward(stream.raw(), pooling_, static_cast<const uint32_t*>(m.state), dy, dx);
  }

 private:
  const bool max_;
  const Pooling pooling_;
};

MadeKernel MakePool(const CudaRequest& made_from) {
  GG_RETURN_IF_ERROR(reference::CheckPlane(made_from.request.inputs[0].shape));
  return Made<PoolKernel>(made_from);
}

}  // namespace gg::cuda
