// SPDX-License-Identifier: Apache-2.0
//
// Sums over the rows of a matrix, in double: some threads for each column, then one that adds theirs.
// Thread-safety: pure functions. Errors: those of a launch.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_COLUMN_SUMS_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_COLUMN_SUMS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "core/status.h"
#include "kernels/cuda/base/launch.h"

namespace gg::cuda {

// Threads for each column: enough rows for each, and not more threads than fill a GPU.
inline int64_t ColumnParts(int64_t rows, int64_t columns, int64_t max_parts = 512) {
  constexpr int64_t kRowsEach = 16, kMostThreads = int64_t{1} << 18;
  const int64_t useful = (rows + kRowsEach - 1) / kRowsEach;
  return std::clamp<int64_t>(std::min(useful, kMostThreads / std::max<int64_t>(columns, 1)), 1,
                             max_parts);
}
// Of the scratch.
inline size_t ColumnSumsBytes(int64_t rows, int64_t columns) {
  return static_cast<size_t>(ColumnParts(rows, columns) * columns) * sizeof(double);
}

// sums_c = sum over the rows of value(row, c).
template <typename Value>
absl::Status ColumnSums(cudaStream_t stream, int64_t rows, int64_t columns, double* scratch,
                        float* sums, Value value) {
  const int64_t parts = ColumnParts(rows, columns);
  GG_RETURN_IF_ERROR(ForEach(stream, parts * columns, [=] GG_KERNEL(int64_t i) {
    const int64_t part = i / columns, column = i % columns;
    double sum = 0;
    for (int64_t row = part; row < rows; row += parts) sum += value(row, column);
    scratch[i] = sum;
  }));
  return ForEach(stream, columns, [=] GG_KERNEL(int64_t column) {
    double sum = 0;
    for (int64_t part = 0; part < parts; ++part) sum += scratch[part * columns + column];
    sums[column] = static_cast<float>(sum);
  });
}

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_COLUMN_SUMS_H_
