// SPDX-License-Identifier: Apache-2.0
//
// The header of a .npy file, versions 1 to 3 (numpy.lib.format), and the numbers behind it.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_HEADER_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_HEADER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"

namespace gg {

inline constexpr size_t kMaxNpyHeaderBytes = 128 << 10;

struct NpyHeader {
  char kind = 'f';        // b, i, u or f: bool, signed, unsigned, float
  size_t item_bytes = 4;  // 1, 2, 4 or 8
  bool big_endian = false;
  bool fortran_order = false;
  std::vector<int64_t> shape;  // the product of any of its dimensions is below 2^56
  uint64_t data_offset = 0;

  // Values for each index of the first dimension.
  size_t row_values() const;
  size_t row_bytes() const { return row_values() * item_bytes; }
  // "float32 (100, 3)"
  std::string Describe() const;
};

// `start` is the beginning of a file of `file_bytes`: all of it, or kMaxNpyHeaderBytes. Errors have
// no file name. kDataLoss: corrupt or truncated. kInvalidArgument: the array is not of real numbers.
absl::StatusOr<NpyHeader> ParseNpyHeader(absl::Span<const uint8_t> start, uint64_t file_bytes);

// Converts out.size() stored values. kDataLoss: an integer that a float cannot hold exactly.
absl::Status NpyToFloats(const NpyHeader& header, const uint8_t* stored, absl::Span<float> out);
// Likewise, but integers above 2^53 are rounded.
void NpyToDoubles(const NpyHeader& header, const uint8_t* stored, absl::Span<double> out);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_HEADER_H_
