// SPDX-License-Identifier: Apache-2.0
//
// Crop, resize, pad and flip in one pass, which computes only the pixels of the result. The filter
// is Pillow's bilinear one with antialiasing. Pillow also rounds between its two passes, so results
// differ from it by at most one level.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_RESAMPLE_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_RESAMPLE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "worker/data/image/image.h"

namespace gg {

inline constexpr int kMaxResampleChannels = 4;

// Along one axis, in pixels: a box of the source is resized, a window is cut from that, and the
// window is flipped. The window is black where it lies outside the resized box.
struct AxisGeometry {
  int box_start = 0, box_size = 0;
  int64_t resized = 0;
  int64_t window_start = 0;
  int window_size = 0;
  bool flip = false;
};

struct Geometry {
  AxisGeometry x, y;
};

// Reuses its memory from image to image.
class Resampler {
 public:
  // Returns the region of the source that the window needs, which is never empty.
  ImageRegion Prepare(const Geometry& geometry);
  // `region` holds the pixels of that region.
  void Run(const Image& region, Image& window);

 private:
  // Output i is the sum over t < taps of weights[i * taps + t] * source[start + first[i] + t].
  struct Filter {
    void Prepare(const AxisGeometry& axis);

    int start = 0, size = 0;  // of the source pixels that it reads
    size_t taps = 0;
    std::vector<int> first;
    std::vector<float> weights;
  };

  Filter x_, y_;
  std::vector<float> source_row_, window_row_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_RESAMPLE_H_
