// SPDX-License-Identifier: Apache-2.0
//
// The inner loops of winograd.h, for one width of vectors and one size of filters. A vector holds adjacent channels. All strides count
// floats. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_LOOPS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_LOOPS_H_

#include <cstdint>

namespace gg::onednn {

constexpr int kTileSide = 4;  // pixels of the output

// A matrix as strips that are one vector wide: element (r, c) is data[c / width * strip + r * width + c % width].
struct Strips {
  float* data;
  int64_t strip;
};

// Vectors that lie one after another, once for each point of the transform.
struct PointVectors {
  float* data;
  int64_t point;
};

// Tiles first .. first + count - 1, counted by image, line and column, of one vector of channels.
struct TileRun {
  int64_t image, pixel;    // strides
  int64_t height, width;   // pixels; what a tile has beyond them is zero
  int64_t top, left;       // by how many pixels an image's first tile begins before it
  int64_t lines, columns;  // tiles of an image
  int64_t first, count;
};

// Filters of rows x lanes pairs of channels.
struct FilterRun {
  int64_t rows, lanes;  // lanes: at most those of a vector
  int64_t row, lane;    // strides
};

struct WinogradLoops {
  int64_t width;  // floats of a vector
  int64_t taps;   // of a filter's side

  // B' x B, and its adjoint, which is added to dx.
  void (*from_input)(const TileRun& run, const float* x, PointVectors to);
  void (*to_input)(const TileRun& run, PointVectors from, float* dx);
  // A' m A + bias, or max(0, that), where NaN passes; and its adjoint, which adds all pixels to `sum`. Both are one vector.
  void (*to_output)(const TileRun& run, PointVectors from, const float* bias, bool relu, float* y);
  void (*from_output)(const TileRun& run, const float* dy, float* sum, PointVectors to);
  // G w G', with zeros in the other lanes and in the rows up to a multiple of `width`; and its adjoint.
  void (*from_filters)(const FilterRun& run, const float* w, PointVectors to);
  void (*to_filters)(const FilterRun& run, PointVectors from, float* dw);

  // c = a b, of `rows` rows and `strips` strips. `rows` is a multiple of width / 2, `terms` one of `width`.
  void (*multiply)(int64_t rows, int64_t strips, int64_t terms, Strips a, Strips b, Strips c);
  // c = a' b, or c += a' b; any number of terms.
  void (*multiply_transposed)(int64_t rows, int64_t strips, int64_t terms, Strips a, Strips b,
                              Strips c, bool add);
};

#if defined(__x86_64__)
// For 3 and for 5 taps.
extern const WinogradLoops kAvx512WinogradLoops[2], kAvx2WinogradLoops[2];
#endif

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_LOOPS_H_
