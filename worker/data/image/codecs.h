// SPDX-License-Identifier: Apache-2.0
//
// The formats behind image.h. Sizes and regions are as stored, before the EXIF orientation.
// Errors: kDataLoss. Whether a file is bad never depends on the region.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_CODECS_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_CODECS_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "worker/data/image/image.h"

namespace gg {

// No image is wider or higher, which bounds the memory for a row and for resampling weights.
inline constexpr int kMaxImageSide = 1'000'000;
// Each scan of a progressive JPEG visits the whole image. Encoders write about ten.
inline constexpr int kMaxJpegScans = 100;

struct StoredImage {
  int width = 0, height = 0;
  int orientation = 1;
};

absl::StatusOr<StoredImage> ProbeJpeg(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbePng(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbeWebp(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbeBmp(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbeGif(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbePnm(absl::Span<const uint8_t> file);
absl::StatusOr<StoredImage> ProbeTiff(absl::Span<const uint8_t> file);

// These decode at least `wanted` and return the region that `image` holds: RGB, or all of the image
// as RGBA. The caller has probed the file and checked its size.
absl::StatusOr<ImageRegion> DecodeJpeg(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                       Image& image);
absl::StatusOr<ImageRegion> DecodePng(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                      Image& image);
absl::StatusOr<ImageRegion> DecodeWebp(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                       Image& image);
absl::StatusOr<ImageRegion> DecodeBmp(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                      Image& image);
absl::StatusOr<ImageRegion> DecodeGif(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                      Image& image);
absl::StatusOr<ImageRegion> DecodePnm(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                      Image& image);
absl::StatusOr<ImageRegion> DecodeTiff(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                       Image& image);

// The error for a kind of image that has no decoder, with the remedy.
absl::Status UnsupportedImage(absl::string_view kind);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_CODECS_H_
