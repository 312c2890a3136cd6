// SPDX-License-Identifier: Apache-2.0
//
// Single-threaded fp32 loops for channels-last tensors: a GEMM that reads its left factor in place,
// and the inner loops of convolutions whose groups are narrower than a vector.
// Strides and offsets count floats. NaN passes through.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_DIRECT_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_DIRECT_LOOPS_H_

#include <cstdint>
#include <vector>

namespace gg::onednn {

// c = a b + bias. No size is 0.
struct DirectGemm {
  struct Factor {
    const float* data;
    int64_t stride;           // between the rows in memory
    bool transposed = false;  // the factor is the transpose of what is in memory
  };
  int64_t rows, columns, terms;
  Factor a, b;
  float* c;
  int64_t c_stride;
  const float* bias = nullptr;  // by column
  float* a_sums = nullptr;      // receives the sum of each row of a, which must be transposed
};

// The scratch that a GEMM of at most this size needs, on a cache line.
int64_t DirectGemmFloats(int64_t columns, int64_t terms);

// A window of one vector of channels, which may reach beyond the image.
struct GroupWindow {
  const float* image;  // pixel (0, 0)
  int64_t height, width, line, pixel;
  int64_t top, left, rows, columns;  // of the window
  int64_t lanes;                     // channels that exist
};

// Vectors to prefetch while computing. The address is a number: it may lie beyond the tensor.
struct VectorsAhead {
  uintptr_t address = 0;
  int64_t per_pixel = 0;
};

// Pixels of one vector of channels. Tap t of pixel p reads stage[from[p] + taps[t]].
// Filters have, for each tap, `group` vectors: lane l of vector r connects the staged channel l
// with the channel l ^ r of the other side, which is in the same group.
struct GroupPixels {
  int64_t group;  // 1, 2, 4 or 8 channels; at most half a vector
  const float* stage;
  const int64_t *from, *to;  // `from` has kGroupSlack more valid entries
  int64_t count;
  const int64_t* taps;  // kGroupSlack more valid entries
  int64_t tap_count;
  int64_t lanes;  // to touch at `to`
  VectorsAhead source, target;
};
inline constexpr int64_t kGroupSlack = 8;

struct DirectLoops {
  const char* name;
  int64_t width;  // floats in a vector
  void (*gemm)(const DirectGemm& gemm, float* scratch);
  // Copies the window to `stage`, a vector for each pixel, with zeros around the image.
  void (*stage)(const GroupWindow& window, float* stage);
  // Writes y[to[p]]. `bias` is a whole vector.
  void (*correlate)(const GroupPixels& pixels, const float* filters, const float* bias, float* y);
  // Adds the gradients for dy[to[p]] to `filters`, and to the vector `bias` unless it is null.
  void (*add_gradients)(const GroupPixels& pixels, const float* dy, float* filters, float* bias);
};

// Those that this CPU runs, the fastest first; never empty.
const std::vector<DirectLoops>& AllDirectLoops();

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_DIRECT_LOOPS_H_
