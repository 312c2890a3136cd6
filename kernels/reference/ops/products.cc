// SPDX-License-Identifier: Apache-2.0
#include "kernels/reference/ops/products.h"

#include "kernels/clones.h"

namespace gg::reference {
namespace {

// c += sum over four terms of a_t b_t: each element of c is read and written once for four products.
GG_VECTOR_CLONES
void AddFourRows(int64_t n, const float* a, const float* b0, const float* b1, const float* b2,
                 const float* b3, float* c) {
  const float a0 = a[0], a1 = a[1], a2 = a[2], a3 = a[3];
#pragma omp simd
  for (int64_t j = 0; j < n; ++j) c[j] += (a0 * b0[j] + a1 * b1[j]) + (a2 * b2[j] + a3 * b3[j]);
}

GG_VECTOR_CLONES
void AddRow(int64_t n, float a, const float* b, float* c) {
#pragma omp simd
  for (int64_t j = 0; j < n; ++j) c[j] += a * b[j];
}

// Sixteen partial sums: vectorises without leaving the order of the additions to the width of the vectors.
constexpr int64_t kDotLanes = 16;

GG_VECTOR_CLONES
float Dot(int64_t n, const float* a, const float* b) {
  float lanes[kDotLanes] = {};
  int64_t i = 0;
  for (; i + kDotLanes <= n; i += kDotLanes) {
#pragma omp simd
    for (int64_t lane = 0; lane < kDotLanes; ++lane) lanes[lane] += a[i + lane] * b[i + lane];
  }
  for (int64_t lane = 0; i < n; ++i, ++lane) lanes[lane] += a[i] * b[i];
  float sum = 0;
  for (const float lane : lanes) sum += lane;
  return sum;
}

float StridedDot(int64_t n, const float* a, int64_t step, const float* b) {
  float sum = 0;
  for (int64_t i = 0; i < n; ++i) sum += a[i * step] * b[i];
  return sum;
}

}  // namespace

void AddProduct(int64_t rows, int64_t terms, int64_t columns, const Matrix& a, const Matrix& b,
                float* c, int64_t row_step) {
  if (b.column_step != 1) {  // rows of a times columns of b
    for (int64_t i = 0; i < rows; ++i) {
      const float* row = a.data + i * a.row_step;
      for (int64_t j = 0; j < columns; ++j) {
        const float* column = b.data + j * b.column_step;
        c[i * row_step + j] += a.column_step == 1 ? Dot(terms, row, column)
                                                  : StridedDot(terms, row, a.column_step, column);
      }
    }
    return;
  }
  for (int64_t i = 0; i < rows; ++i) {
    const float* row = a.data + i * a.row_step;
    int64_t k = 0;
    for (; k + 4 <= terms; k += 4) {
      const float* from = b.data + k * b.row_step;
      const float factors[] = {row[k * a.column_step], row[(k + 1) * a.column_step],
                               row[(k + 2) * a.column_step], row[(k + 3) * a.column_step]};
      AddFourRows(columns, factors, from, from + b.row_step, from + 2 * b.row_step,
                  from + 3 * b.row_step, c + i * row_step);
    }
    for (; k < terms; ++k) {
      AddRow(columns, row[k * a.column_step], b.data + k * b.row_step, c + i * row_step);
    }
  }
}

}  // namespace gg::reference
