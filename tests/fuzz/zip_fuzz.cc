// SPDX-License-Identifier: Apache-2.0
//
// An input is an .npz file. Its directory is read, and its first members are located and unpacked.
#include <algorithm>
#include <cstdlib>

#include "tests/fuzz/fuzz_target.h"
#include "worker/data/formats/npy/zip.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  const auto read = [&](uint64_t offset, absl::Span<uint8_t> out) {
    if (offset > size || out.size() > size - offset) std::abort();
    std::copy_n(data + offset, out.size(), out.begin());
    return absl::OkStatus();
  };
  const ZipBytes zip{size, read};
  const auto members = ReadZipDirectory(zip);
  if (!members.ok()) {
    if (!absl::IsDataLoss(members.status())) std::abort();
    return 0;
  }
  for (const ZipMember& member : absl::MakeConstSpan(*members).subspan(0, 8)) {
    const absl::StatusOr<uint64_t> offset = ZipContentOffset(zip, member);
    if (!offset.ok()) continue;
    if (*offset > size || member.packed_size > size - *offset) std::abort();
    if (member.method != ZipMember::kDeflated) continue;
    uint64_t unpacked = 0;
    const absl::Status status = InflateZipMember(zip, member, [&](absl::Span<const uint8_t> bytes) {
      unpacked += bytes.size();
      return absl::OkStatus();
    });
    if (unpacked > member.size || (status.ok() && unpacked != member.size)) std::abort();
  }
  return 0;
}

}  // namespace gg
