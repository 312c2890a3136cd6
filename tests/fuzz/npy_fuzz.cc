// SPDX-License-Identifier: Apache-2.0
//
// An input is a .npy file. All values that its header promises are converted.
#include <cstdlib>
#include <vector>

#include "tests/fuzz/fuzz_target.h"
#include "worker/data/formats/npy/npy_header.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  const absl::StatusOr<NpyHeader> header = ParseNpyHeader({data, size}, size);
  if (!header.ok()) {
    if (!absl::IsDataLoss(header.status()) && !absl::IsInvalidArgument(header.status()))
      std::abort();
    return 0;
  }
  size_t count = 1;
  for (const int64_t dimension : header->shape) count *= static_cast<size_t>(dimension);
  if (count > size || header->data_offset + count * header->item_bytes > size) std::abort();
  std::vector<float> floats(count);
  std::vector<double> doubles(count);
  NpyToDoubles(*header, data + header->data_offset, absl::MakeSpan(doubles));
  const absl::Status status =
      NpyToFloats(*header, data + header->data_offset, absl::MakeSpan(floats));
  if (status.ok() && header->kind != 'f' &&
      doubles != std::vector<double>(floats.begin(), floats.end())) {
    std::abort();
  }
  return 0;
}

}  // namespace gg
