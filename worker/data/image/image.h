// SPDX-License-Identifier: Apache-2.0
//
// JPEG, PNG, WebP, BMP, GIF, TIFF and binary PGM and PPM files as 8-bit RGB, recognised by their
// content. Of several frames or pages, the first is read. Sizes and regions are in pixels of the
// upright image, after its EXIF orientation.
// Errors: kDataLoss says what is wrong with the file, without a name.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_IMAGE_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_IMAGE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

// No image has more: checked before memory is taken for one.
inline constexpr int64_t kMaxImagePixels = int64_t{1} << 27;

struct Image {
  int width = 0, height = 0, channels = 0;
  std::vector<uint8_t> pixels;  // row by row, channels interleaved
};

struct ImageRegion {
  int left = 0, top = 0, width = 0, height = 0;
};

struct ImageInfo {
  absl::string_view extension;  // of its real format: jpg, png, webp, bmp, gif, tiff, pgm or ppm
  int width = 0, height = 0;
};

// Whether `head`, a file's first 32 bytes (all of a shorter file), is that of one of these formats.
bool HasImageSignature(absl::Span<const uint8_t> head);

// Reads the header alone.
absl::StatusOr<ImageInfo> ProbeImage(absl::Span<const uint8_t> file);

// `region` lies within the image. Reuses the memory of `image`.
absl::Status DecodeImage(absl::Span<const uint8_t> file, const ImageRegion& region, Image& image);

// `image` has 1 or 3 channels.
absl::StatusOr<std::string> EncodePng(const Image& image);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_IMAGE_H_
