// SPDX-License-Identifier: Apache-2.0
//
// An input is an image file, or the EXIF data of one.
#include <cstdlib>

#include "tests/fuzz/fuzz_target.h"
#include "worker/data/image/exif.h"
#include "worker/data/image/image.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  constexpr int64_t kMaxDecodedPixels = 1 << 18;  // keeps a run short
  const absl::Span<const uint8_t> file(data, size);
  const int orientation = ExifOrientation(file);
  if (orientation < 1 || orientation > 8) std::abort();

  const absl::StatusOr<ImageInfo> info = ProbeImage(file);
  if (!info.ok()) {
    if (!absl::IsDataLoss(info.status()) || info.status().message().empty()) std::abort();
    return 0;
  }
  const int width = info->width, height = info->height;
  if (width < 1 || height < 1 || int64_t{width} * height > kMaxImagePixels) std::abort();
  if (int64_t{width} * height > kMaxDecodedPixels) return 0;
  Image image;
  for (const ImageRegion& region :
       {ImageRegion{0, 0, width, height},
        ImageRegion{width / 2, height / 3, (width + 3) / 4, (height + 1) / 2}}) {
    const absl::Status status = DecodeImage(file, region, image);
    if (absl::IsDataLoss(status)) continue;
    if (!status.ok() || image.width != region.width || image.height != region.height ||
        std::ssize(image.pixels) != int64_t{image.width} * image.height * image.channels) {
      std::abort();
    }
  }
  return 0;
}

}  // namespace gg
