// SPDX-License-Identifier: Apache-2.0
//
// The orientation tag of EXIF metadata, which is a TIFF structure.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_EXIF_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_EXIF_H_

#include <cstdint>

#include "absl/types/span.h"

namespace gg {

// 1 to 8; 1 (upright) if the tag is missing or the data is corrupt. `tiff` may begin with the
// "Exif\0\0" of a JPEG marker.
int ExifOrientation(absl::Span<const uint8_t> tiff);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_EXIF_H_
