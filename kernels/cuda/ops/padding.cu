// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/padding.h"

#include "kernels/cuda/base/launch.h"

namespace gg::cuda {

// to = from where the two overlap when from's pixel (0, 0) lies on to's pixel `offset`, zero elsewhere. Nothing is computed,
// so that the types are only their sizes.
template <typename T>
absl::Status Overlap(cudaStream_t stream, int64_t planes, int64_t depth, int64_t from_height,
                     int64_t from_width, int64_t to_height, int64_t to_width, int64_t down,
                     int64_t right, const void* from, void* to) {
  const T* x = static_cast<const T*>(from);
  T* y = static_cast<T*>(to);
  return ForEach(stream, planes * to_height * to_width * depth, [=] GG_KERNEL(int64_t i) {
    const int64_t plane = i / depth / (to_height * to_width),
                  pixel = i / depth % (to_height * to_width);
    const int64_t h = pixel / to_width - down, w = pixel % to_width - right;
    const bool inside = h >= 0 && h < from_height && w >= 0 && w < from_width;
    y[i] = inside ? x[((plane * from_height + h) * from_width + w) * depth + i % depth] : T{0};
  });
}

absl::Status Pad(cudaStream_t stream, const Padding& p, DataType type, const void* image,
                 void* padded) {
  const auto overlap = SizeOf(type) == 2 ? Overlap<uint16_t> : Overlap<uint32_t>;
  return overlap(stream, p.planes, p.depth, p.image[0], p.image[1], p.padded[0], p.padded[1],
                 p.before[0], p.before[1], image, padded);
}

absl::Status Crop(cudaStream_t stream, const Padding& p, DataType type, const void* padded,
                  void* image) {
  const auto overlap = SizeOf(type) == 2 ? Overlap<uint16_t> : Overlap<uint32_t>;
  return overlap(stream, p.planes, p.depth, p.padded[0], p.padded[1], p.image[0], p.image[1],
                 -p.before[0], -p.before[1], padded, image);
}

}  // namespace gg::cuda
