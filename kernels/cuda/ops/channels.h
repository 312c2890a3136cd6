// SPDX-License-Identifier: Apache-2.0
//
// Images (batch, channels, spatial): what is computed of each element with its channel, and sums by channel, in double.
// Thread-safety: values; pure functions. Errors: those of a launch.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/column_sums.h"
#include "kernels/host_device.h"
#include "model/op.h"

namespace gg::cuda {

struct Images {
  int64_t batch, channels, spatial;

  // A team for each plane (one channel of one image) where a plane has work for one.
  bool by_plane() const { return spatial >= 16; }
  int64_t planes() const { return batch * channels; }
  // A team adds up a channel's parts, so there may be many.
  int64_t parts() const {
    return by_plane() ? batch : ColumnParts(batch * spatial, channels, 4096);
  }
  size_t scratch_bytes() const { return static_cast<size_t>(parts() * channels) * sizeof(Pair); }
  GG_HOST_DEVICE int64_t ElementOf(int64_t channel, int64_t j) const {
    if (spatial == 1) return j * channels + channel;  // without divisions
    return (j / spatial * channels + channel) * spatial + j % spatial;
  }
};

// Of `shape` (N, C, ...). In channels-last order every pixel counts as a sample of one pixel.
inline Images ImagesOf(const model::Shape& shape, bool channels_last) {
  const int64_t pixels = model::Elements(shape) / (shape[0] * shape[1]);
  return channels_last ? Images{shape[0] * pixels, shape[1], 1}
                       : Images{shape[0], shape[1], pixels};
}

// fn(channel, place of the element) for all elements.
template <typename Fn>
absl::Status ForElements(cudaStream_t stream, const Images& images, Fn fn) {
  const int64_t channels = images.channels, spatial = images.spatial;
  if (images.by_plane()) {
    return ForTeams(stream, images.planes(), spatial,
                    [=] GG_KERNEL(const Team& team, int64_t plane) {
                      const int64_t channel = plane % channels;
                      team.Each(spatial, [&](int64_t i) { fn(channel, plane * spatial + i); });
                    });
  }
  return ForEach(stream, images.planes() * spatial,
                 [=] GG_KERNEL(int64_t i) { fn(i / spatial % channels, i); });
}

// then(channel, sum of value(channel, place of the element), a Pair), once for each channel.
template <typename Value, typename Then>
absl::Status SumChannels(cudaStream_t stream, const Images& images, void* scratch, Value value,
                         Then then) {
  const Images all = images;
  const int64_t channels = all.channels, spatial = all.spatial, parts = all.parts();
  Pair* const partial = static_cast<Pair*>(scratch);
  if (all.by_plane()) {
    GG_RETURN_IF_ERROR(
        ForTeams(stream, all.planes(), spatial, [=] GG_KERNEL(const Team& team, int64_t plane) {
          const int64_t channel = plane % channels;
          const Pair sum = team.SumTwo(
              spatial, [&](int64_t i) -> Pair { return value(channel, plane * spatial + i); });
          team.Each(1, [&](int64_t) { partial[plane] = sum; });
        }));
  } else {
    const int64_t rows = all.batch * spatial;
    GG_RETURN_IF_ERROR(ForEach(stream, parts * channels, [=] GG_KERNEL(int64_t i) {
      const int64_t channel = i % channels;
      Pair sum = {0, 0};
      for (int64_t j = i / channels; j < rows; j += parts) {
        const Pair one = value(channel, all.ElementOf(channel, j));
        sum.first += one.first;
        sum.second += one.second;
      }
      partial[i] = sum;
    }));
  }
  return ForTeams(stream, channels, parts, [=] GG_KERNEL(const Team& team, int64_t channel) {
    const Pair sum = team.SumTwo(
        parts, [&](int64_t part) -> Pair { return partial[part * channels + channel]; });
    team.Each(1, [&](int64_t) { then(channel, sum); });
  });
}

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CHANNELS_H_
