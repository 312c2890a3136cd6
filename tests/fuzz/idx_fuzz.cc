// SPDX-License-Identifier: Apache-2.0
//
// An input is two bytes, the length of the label file, then that file, then the image file; each
// plain or gzipped. The files are also parsed after packing them, so that mutations reach the
// parser behind the checksum.
#include <zlib.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "tests/fuzz/dataset_invariants.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/support/gzip.h"
#include "tests/support/parsed_pixels.h"

namespace gg {
namespace {

bool IsGzip(absl::Span<const uint8_t> file) {
  return file.size() >= 2 && file[0] == 0x1f && file[1] == 0x8b;
}

}  // namespace

int FuzzOne(const uint8_t* data, size_t size) {
  if (size < 2) return 0;
  const auto files = absl::MakeConstSpan(data, size).subspan(2);
  const size_t label_bytes = std::min<size_t>(size_t{data[0]} << 8 | data[1], files.size());
  const auto labels = files.first(label_bytes), images = files.subspan(label_bytes);
  const absl::StatusOr<MemoryDataset> set = ParsedIdx(images, labels);
  if (set.ok()) {
    CheckInvariants(*set, size);
  } else {
    CheckRefusal(set.status());
  }
  if (IsGzip(images) || IsGzip(labels) || images.empty() || labels.empty()) return 0;
  const absl::StatusOr<MemoryDataset> packed =
      ParsedIdx(Gzip(images, Z_BEST_SPEED), Gzip(labels, Z_BEST_SPEED));
  if (packed.ok() != set.ok()) std::abort();
  if (set.ok() && (packed->pixels != set->pixels || packed->labels != set->labels)) std::abort();
  return 0;
}

}  // namespace gg
