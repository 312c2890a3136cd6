// SPDX-License-Identifier: Apache-2.0
#include <webp/decode.h>

#include <cstring>

#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/exif.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

absl::Status WebpStatus(VP8StatusCode code) {
  if (code == VP8_STATUS_OK) return absl::OkStatus();
  return absl::DataLossError(code == VP8_STATUS_NOT_ENOUGH_DATA ? "truncated WebP file"
                                                                : "corrupt WebP file");
}

int WebpOrientation(absl::Span<const uint8_t> file) {
  constexpr uint8_t kHasExif = 0x08;
  if (file.size() <= 20 || std::memcmp(&file[12], "VP8X", 4) != 0 || !(file[20] & kHasExif))
    return 1;
  for (uint64_t at = 12; at + 8 <= file.size();) {
    uint64_t length = 0;
    for (uint64_t i = 7; i >= 4; --i) length = length << 8 | file[at + i];
    if (std::memcmp(&file[at], "EXIF", 4) == 0)
      return ExifOrientation(file.subspan(at + 8, length));
    at += 8 + length + length % 2;
  }
  return 1;
}

}  // namespace

absl::StatusOr<StoredImage> ProbeWebp(absl::Span<const uint8_t> file) {
  WebPBitstreamFeatures features;
  GG_RETURN_IF_ERROR(WebpStatus(WebPGetFeatures(file.data(), file.size(), &features)));
  if (features.has_animation) {
    return absl::DataLossError("animated WebP file: save one frame as a still image");
  }
  return StoredImage{features.width, features.height, WebpOrientation(file)};
}

absl::StatusOr<ImageRegion> DecodeWebp(absl::Span<const uint8_t> file, const ImageRegion&,
                                       Image& image) {
  WebPDecoderConfig config;
  if (!WebPInitDecoderConfig(&config)) return absl::DataLossError("libwebp has the wrong version");
  GG_RETURN_IF_ERROR(WebpStatus(WebPGetFeatures(file.data(), file.size(), &config.input)));
  Reshape(image, config.input.width, config.input.height, config.input.has_alpha ? 4 : 3);
  config.output.colorspace = config.input.has_alpha ? MODE_RGBA : MODE_RGB;
  config.output.is_external_memory = 1;
  config.output.u.RGBA = {image.pixels.data(), static_cast<int>(RowBytes(image)),
                          image.pixels.size()};
  GG_RETURN_IF_ERROR(WebpStatus(WebPDecode(file.data(), file.size(), &config)));
  return ImageRegion{0, 0, image.width, image.height};
}

}  // namespace gg
