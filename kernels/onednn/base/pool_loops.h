// SPDX-License-Identifier: Apache-2.0
//
// Pooling of one plane: an image whose pixels are vectors, of channels or of samples. Strides count elements.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_POOL_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_POOL_LOOPS_H_

#include <cstdint>
#include <vector>

namespace gg::onednn {

// Of a window: the one that has won is known by a byte.
constexpr int64_t kMostPoolTaps = 255;

struct PoolPlane {
  // Lines or columns. Every window has a pixel of the image.
  struct Axis {
    int64_t in, out;
    int64_t window, stride;
    int64_t before, behind;  // padding
  };
  Axis lines, columns;
  int64_t pixel;     // from one to the next
  bool include_pad;  // a mean counts the padding
  bool relu;         // of the maximum
};

// `winners` has a byte for each lane of the output. Results are overwritten. The first of equal maxima wins; NaN wins and stays.
struct PoolLoops {
  int64_t width;  // lanes of a vector
  bool bfloat16;  // elements are; else floats
  void (*max_forward)(const PoolPlane& plane, const void* x, void* y, uint8_t* winners);
  void (*max_backward)(const PoolPlane& plane, const void* dy, const uint8_t* winners, void* dx);
  void (*mean_forward)(const PoolPlane& plane, const void* x, void* y);
  void (*mean_backward)(const PoolPlane& plane, const void* dy, void* dx);
};

// Those that this processor can run, the fastest first. Any runs the last, of 8 lanes, in both types.
const std::vector<PoolLoops>& AllPoolLoops();

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_POOL_LOOPS_H_
