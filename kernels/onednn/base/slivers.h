// SPDX-License-Identifier: Apache-2.0
//
// The inner loops of product.h, for AVX-512. A sliver is 16 rows of a product's left factor or 16 columns of its right one, copied so
// that each term is one vector. Two slivers make a block of 16x16 sums.
//
// In fp32 four terms of six are taken in pairs, a0 b0 + a1 b1 = (a0 + b1)(a1 + b0) - a0 a1 - b0 b1 (Winograd: A New Algorithm for Inner
// Product, 1968). The last two products belong to one sliver each and are summed when it is made, so that six terms take four multiplications,
// and four additions that some processors do beside them. Every lane is scaled by a power of two to a largest value of about 1 (Brent:
// Error Analysis of Algorithms for Matrix Multiplication and Triangular Decomposition Using Winograd's Identity, 1970). The error of a
// sum is then that of terms as large as the largest of its row times the largest of its column; a row or column of zeros gives zeros,
// and infinity may give NaN.
// Thread-safety: pure functions; only with HasSlivers(). Slivers lie on cache lines.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_BASE_SLIVERS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_BASE_SLIVERS_H_

#include <cstdint>

namespace gg::onednn {

constexpr int64_t kSliverLanes = 16;

// What is multiplied. Sums are fp32.
enum class Factors { kFloat32, kBfloat16 };

bool HasSlivers(Factors factors);
// Whether this processor is known to gain from the pairs.
bool AddsBesideProducts();

// From one sliver to the next.
int64_t SliverFloats(Factors factors, int64_t terms);

// Of a matrix: element (r, c) is data[row_at[r] + c / 16 * strip + c % 16].
struct Piece {
  const void* data;
  bool bfloat16;  // else floats; only with Factors::kBfloat16
  const int64_t* row_at;
  int64_t strip;
  int64_t rows, columns;
};

// A sliver of each 16 rows, whose terms are the columns; and the other way round. Lanes beyond the last are zero.
void PackRows(Factors factors, const Piece& piece, float* slivers);
void PackColumns(Factors factors, const Piece& piece, float* slivers);

// Makes a sliver of fp32 ready whose terms the caller has written, a vector each from float kSliverHead on.
constexpr int64_t kSliverHead = 2 * kSliverLanes;
void FinishSliver(int64_t terms, float* sliver);

// Where a block goes: element (r, c) to data[row_at[r] + c].
struct BlockTarget {
  void* data;
  bool bfloat16;
  const int64_t* row_at;
  int64_t rows = kSliverLanes, columns = kSliverLanes;
  // What is added: 16x16 floats, which may be `data`; and one for each column. Then negative numbers become zero, where NaN passes.
  const float* sums = nullptr;
  const float* bias = nullptr;
  bool relu = false;
};

// Asks for the cache lines of a piece in the order of memory, one in each turn of a product's loop.
class Lookahead {
 public:
  Lookahead() = default;  // for nothing
  // The piece's row_at must outlive it.
  explicit Lookahead(const Piece& piece);

  [[gnu::always_inline]] void Next() {
    if (left_ == 0) return;
    --left_;
    __builtin_prefetch(data_ + (row_at_[row_] + column_) * element_);
    if (along_rows_) {
      if ((column_ += column_step_) < end_) return;
      column_ = 0;
      ++row_;
    } else {
      if ((row_ += row_step_) < end_) return;
      row_ = 0;
      column_ += column_step_;
    }
  }

 private:
  const char* data_ = nullptr;
  const int64_t* row_at_ = nullptr;
  bool along_rows_ = false;
  int64_t element_ = 0, row_step_ = 0, column_step_ = 0, end_ = 0;
  int64_t row_ = 0, column_ = 0, left_ = 0;
};

void MultiplySlivers(Factors factors, int64_t terms, const float* rows, const float* columns,
                     const BlockTarget& target, Lookahead& lookahead);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_BASE_SLIVERS_H_
