// SPDX-License-Identifier: Apache-2.0
//
// Products of matrices for linear layers and 1x1 convolutions, by the loops of slivers.h. Factors are read where they lie, weights
// in fp32 also where bf16 is multiplied, and the next piece is fetched while the present one is used. Blocked as in Goto, van de Geijn:
// Anatomy of High-Performance Matrix Multiplication, 2008. The result's bits do not depend on the number of threads.
// Thread-safety: immutable; runs on the context's threads and allocates nothing. The context must outlive it.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_PRODUCT_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_PRODUCT_H_

#include <cstddef>
#include <cstdint>

#include "kernels/onednn/base/context.h"
#include "kernels/onednn/base/slivers.h"

namespace gg::onednn {

// Where the elements of a matrix lie. Its rows may be pixels, counted by image, line and place in the line. Strides count elements.
struct MatrixLayout {
  int64_t rows, columns;
  bool bfloat16;                 // else floats
  int64_t strip = kSliverLanes;  // from 16 columns to the next
  int64_t image;
  int64_t lines = 1, line = 0;
  int64_t pixels = 1, pixel = 0;

  static MatrixLayout Dense(int64_t rows, int64_t columns, bool bfloat16) {
    return {.rows = rows, .columns = columns, .bfloat16 = bfloat16, .image = columns};
  }
};

// A factor; `transposed`: the matrix that is meant is the transpose of the one that lies there.
struct ProductFactor {
  MatrixLayout layout;
  bool transposed = false;
};

class Product {
 public:
  // c = a b. Only with HasSlivers(factors); a layout of bf16 only with Factors::kBfloat16. No size is 0.
  Product(const Context& context, Factors factors, const ProductFactor& a, const ProductFactor& b,
          const MatrixLayout& c);

  // What Run needs at `scratch`, on a cache line; it may hold anything.
  size_t scratch_bytes() const;

  // Adds `bias`, unless null, to each row; with `relu` negative results become zero, and NaN passes.
  void Run(const void* a, const void* b, const float* bias, bool relu, float* scratch,
           void* c) const;

 private:
  class Share;
  // A factor as lanes, which are rows or columns of the result, and terms.
  struct Side {
    MatrixLayout layout;
    bool lanes_are_rows;  // of the layout
    int64_t lanes() const { return lanes_are_rows ? layout.rows : layout.columns; }
    int64_t terms() const { return lanes_are_rows ? layout.columns : layout.rows; }
  };

  const Context& context_;
  const Factors factors_;
  const MatrixLayout c_;
  const Side a_, b_;
  int64_t threads_;
  bool divides_a_;  // threads have rows of their own, else columns
  bool holds_a_;    // slivers of a stay in the cache while those of b pass, or the other way round
  // What is taken at a time: terms, lanes that are held, and lanes that pass them before the next terms.
  int64_t terms_, held_, passing_;
  int64_t sliver_floats_, share_floats_;
};

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_PRODUCT_H_
