// SPDX-License-Identifier: Apache-2.0
//
// The memory layout of an Image.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_PIXELS_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_PIXELS_H_

#include <cstddef>

#include "worker/data/image/image.h"

namespace gg {

inline size_t RowBytes(const Image& image) {
  return static_cast<size_t>(image.width) * static_cast<size_t>(image.channels);
}

inline size_t PixelCount(const Image& image) {
  return static_cast<size_t>(image.width) * static_cast<size_t>(image.height);
}

// Keeps the capacity, and the leading bytes as they are.
inline void Reshape(Image& image, int width, int height, int channels) {
  image.width = width;
  image.height = height;
  image.channels = channels;
  image.pixels.resize(RowBytes(image) * static_cast<size_t>(height));
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_PIXELS_H_
