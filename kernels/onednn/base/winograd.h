// SPDX-License-Identifier: Apache-2.0
//
// Convolution by Winograd's minimal filtering (winograd_matrices.h). For a pair of channels a tile of 4x4 outputs takes 36 multiplications
// instead of 144 with 3x3 filters, 81 with those and stride 2, and 64 instead of 400 with 5x5; one of 7x7 takes 81 instead of 441 with 3x3.
// Tiles and filters are transformed to that many points, and at each point they meet in a product of matrices. The gradients are the adjoints of these steps.
// With X a tile's input and W a filter:
//   forward          V = B' X B, U = G W G';  M = V U, summed over input channels;  Y = A' M A
//   input gradient   dM = A dY A';  dV = dM U', over output channels;  dX += B dV B'
//   filter gradient  dU = V' dM, over tiles;  dW = G' dU G
// All arithmetic is fp32.
// Thread-safety: immutable; passes run on the context's threads and allocate nothing. Context and loops must outlive it.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_

#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "kernels/onednn/base/context.h"
#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/base/winograd_loops.h"
#include "kernels/onednn/base/winograd_shape.h"

namespace gg::onednn {

class Winograd {
 public:
  // How threads divide the work. kImages: each has its own, and filters are transformed once for all. kChannels: each has some of
  // the result, and transforms their filters when they are due, so that large ones never leave the cache.
  enum class Division { kImages, kChannels };
  // The faster one for such a shape.
  static Division DivisionFor(const WinogradLoops& loops, const WinogradShape& shape, int threads);

  // Who multiplies. kLoops: those of the transforms, from where the transforms write. kSlivers: slivers.h, with a third fewer
  // multiplications and one more pass over the factors; for vectors of 16.
  enum class Products { kLoops, kSlivers };
  // The faster one for such a shape on this processor.
  static Products ProductsFor(const WinogradLoops& loops, const WinogradShape& shape);

  // `loops`: FindWinogradLoops of the shape.
  Winograd(const Context& context, const WinogradLoops& loops, const WinogradShape& shape,
           Division division, Products products);

  // What each pass needs at `scratch`; it may hold anything.
  size_t scratch_bytes() const;

  // w and dw are dense (O, C, taps, taps); bias and db may be null. Results are overwritten. NaN spreads over its tiles.
  void Forward(const void* x, const float* w, const float* bias, bool relu, float* scratch,
               void* y) const;
  void BackwardData(const void* dy, const float* w, float* scratch, void* dx) const;
  // Its last bits depend on the number of threads.
  void BackwardParameters(const void* x, const void* dy, float* scratch, float* dw,
                          float* db) const;

 private:
  // Input or output.
  struct Side {
    int64_t channels, strips;
    int64_t strip_bytes;  // from one to the next in an image
    TileRun tiles;
  };
  struct Matrices;
  struct Share;
  // Between some tiles of a strip of images, which begins at that byte and channel, and their points.
  using Transform =
      absl::FunctionRef<void(const Share&, const TileRun&, int64_t, int64_t, PointVectors)>;
  // Transforms one of so many parts of a chunk into the share's tiles.
  using Fill = absl::FunctionRef<void(const Share&, Range tiles, int64_t part, int64_t parts)>;
  using Panel = absl::FunctionRef<void(const Share&, Range tiles, Range strips)>;

  Side SideOf(const WinogradShape& shape, bool input) const;
  Matrices Tiles(int64_t strips, float* data) const;
  Matrices Few(int64_t rows, int64_t strips, float* data) const;
  Matrices Many(int64_t rows, int64_t strips, float* data) const;
  Matrices RowSlivers(const Side& side, float* data) const;
  Matrices Filters(const Side& rows, int64_t strips, float* data) const;
  FilterStrip StripOf(const Side& columns, int64_t strip) const;
  Share ShareOf(int64_t thread, float* scratch) const;

  void Call(Transform transform, const Share& share, const Side& side, Range tiles, int64_t strip,
            PointVectors points) const;
  void Finish(PointVectors points, int64_t rows) const;
  void ReadSlivers(const Side& from, Transform read, const Share& share, Range tiles,
                   Range slivers) const;
  void ForPanels(const Side& to, float* scratch, Fill fill, Panel fn) const;
  void Map(const Side& from, const Side& to, const float* w, float* scratch, Transform read,
           Transform write) const;

  const Context& context_;
  const WinogradLoops& loops_;
  const int64_t batch_;
  const bool by_images_, slivers_;
  const Side x_, y_;
  int64_t chunk_;  // tiles that are transformed and multiplied at a time
  // Of the parts of Share.
  int64_t tiles_floats_, filters_floats_, panel_floats_, channels_floats_;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_WINOGRAD_H_
