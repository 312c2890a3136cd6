// SPDX-License-Identifier: Apache-2.0
//
// As much of the zip format (PKWARE's APPNOTE.TXT, with zip64) as .npz files use.
// Errors have no file name. kDataLoss: corrupt, with the offset.
// Thread-safety: functions of their arguments.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_ZIP_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_ZIP_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"

namespace gg {

// `read` fills its span, and is only asked for bytes within `size`.
struct ZipBytes {
  uint64_t size;
  absl::FunctionRef<absl::Status(uint64_t offset, absl::Span<uint8_t> out)> read;
};

struct ZipMember {
  static constexpr int kStored = 0, kDeflated = 8;

  std::string name;
  int method = kStored;
  bool encrypted = false;
  uint32_t crc = 0;
  uint64_t size = 0, packed_size = 0, header_offset = 0;
};

absl::StatusOr<std::vector<ZipMember>> ReadZipDirectory(const ZipBytes& zip);

// Where the member's packed_size bytes begin; they lie within the file. kInvalidArgument: it is
// encrypted, or neither stored nor deflated.
absl::StatusOr<uint64_t> ZipContentOffset(const ZipBytes& zip, const ZipMember& member);

// Unpacks a deflated member, never to more than its size, and checks its CRC.
absl::Status InflateZipMember(const ZipBytes& zip, const ZipMember& member, AppendBytes append);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_ZIP_H_
