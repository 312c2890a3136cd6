// SPDX-License-Identifier: Apache-2.0
//
// Convolution with 3x3 or 5x5 filters, stride 1, in fp32, by Winograd's minimal filtering (winograd_matrices.h): a tile of 4x4 outputs takes
// 36 multiplications for a pair of channels instead of 144, or 64 instead of 400. Tiles and filters are transformed to that many points,
// and at each point they meet in a product of matrices. The gradients are the adjoints of these steps (docs/engine.md).
// Thread-safety: immutable; passes run on the context's threads and allocate nothing. Context and loops must outlive it.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "kernels/onednn/base/context.h"
#include "kernels/onednn/base/winograd_loops.h"

namespace gg::onednn {

// Null where there are none for such filters, or the processor has no such vectors.
const WinogradLoops* FindWinogradLoops(int64_t width, int64_t taps);

struct WinogradShape {
  struct Images {
    int64_t channels, height, width;
    // (N, H, W, C), where C is whole vectors; else (N, vectors, H, W, channels of a vector), filled up with zeros.
    bool channels_last;
  };
  int64_t batch;
  Images x, y;
  int64_t top, left;  // padding; that at the other sides follows from y
};

class Winograd {
 public:
  Winograd(const Context& context, const WinogradLoops& loops, const WinogradShape& shape);

  // What each pass needs at `scratch`; it may hold anything.
  size_t scratch_bytes() const;

  // w and dw are dense (O, C, taps, taps); bias and db may be null. Results are overwritten. NaN spreads over its tiles.
  void Forward(const float* x, const float* w, const float* bias, bool relu, float* scratch,
               float* y) const;
  void BackwardData(const float* dy, const float* w, float* scratch, float* dx) const;
  // Its last bits depend on the number of threads.
  void BackwardParameters(const float* x, const float* dy, float* scratch, float* dw,
                          float* db) const;

 private:
  // Input or output.
  struct Side {
    int64_t channels, vectors;
    int64_t vector;  // floats from one to the next in an image
    TileRun tiles;
  };
  struct Matrices;
  struct Share;

  Side SideOf(const WinogradShape::Images& images, const WinogradShape::Images& y, int64_t top,
              int64_t left) const;
  Matrices Tiles(const Side& side, float* data) const;
  Matrices Filters(const Side& rows, const Side& columns, float* data) const;
  FilterRun FiltersOf(const Side& columns, int64_t vector) const;
  int64_t filter_floats() const;
  int64_t share_floats() const;
  Share ShareOf(int64_t index, float* scratch) const;

  void ForShares(float* scratch, absl::FunctionRef<void(Share&)> fn) const;
  void WithinShare(int64_t n, absl::FunctionRef<void(int64_t)> fn) const;
  Matrices TransformFilters(const Side& rows, const Side& columns, const float* w, float* to) const;
  void TransformInput(const Share& share, const float* x) const;
  void TransformGradient(const Share& share, const float* dy, bool sum) const;
  void Multiply(int64_t tiles, const Matrices& a, const Matrices& b, const Matrices& c) const;

  const Context& context_;
  const WinogradLoops& loops_;
  const int64_t batch_, points_;
  const Side x_, y_;
  int64_t shares_;  // of the batch: one for each thread, or one on which all work together
  int64_t chunk_;   // tiles of a share that are transformed and multiplied at a time
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_
