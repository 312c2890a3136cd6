// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/exif.h"

#include <cstring>

namespace gg {

int ExifOrientation(absl::Span<const uint8_t> tiff) {
  constexpr uint32_t kOrientationTag = 0x0112, kShort = 3, kLong = 4, kEntryBytes = 12;
  if (tiff.size() >= 6 && std::memcmp(tiff.data(), "Exif\0\0", 6) == 0) tiff.remove_prefix(6);
  if (tiff.size() < 8) return 1;
  const bool big_endian = std::memcmp(tiff.data(), "MM\0*", 4) == 0;
  if (!big_endian && std::memcmp(tiff.data(), "II*\0", 4) != 0) return 1;
  const auto number = [&](uint64_t at, uint64_t bytes) {
    uint32_t value = 0;
    if (at + bytes > tiff.size()) return value;
    for (uint64_t i = 0; i < bytes; ++i) {
      value = value << 8 | tiff[at + (big_endian ? i : bytes - 1 - i)];
    }
    return value;
  };

  const uint64_t directory = number(4, 4);
  uint64_t entry = directory + 2;
  for (uint32_t left = number(directory, 2); left > 0 && entry + kEntryBytes <= tiff.size();
       --left, entry += kEntryBytes) {
    if (number(entry, 2) != kOrientationTag) continue;
    const uint32_t type = number(entry + 2, 2);
    if ((type != kShort && type != kLong) || number(entry + 4, 4) != 1) return 1;
    const uint32_t value = number(entry + 8, type == kShort ? 2 : 4);
    return value >= 1 && value <= 8 ? static_cast<int>(value) : 1;
  }
  return 1;
}

}  // namespace gg
