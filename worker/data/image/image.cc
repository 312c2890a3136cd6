// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/image.h"

#include <cstddef>
#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/color.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

struct ImageCodec {
  absl::string_view extension;
  decltype(&ProbeJpeg) probe;
  decltype(&DecodeJpeg) decode;
};

// Whether the two letters of a Netpbm file are followed by its numbers or by a comment line.
bool HasPnmFields(absl::string_view file) {
  absl::string_view rest = file.substr(2, 30);
  const int fields = file[1] == '1' || file[1] == '4' ? 2 : 3;
  for (int i = 0; i < fields; ++i) {
    const size_t start = rest.find_first_not_of(" \t\r\n");
    if (start == 0 || start == absl::string_view::npos) return false;
    if (rest[start] == '#') return rest[start - 1] == '\n';
    const size_t end = rest.find_first_not_of("0123456789", start);
    if (end == start || end == absl::string_view::npos) return false;
    rest.remove_prefix(end);
  }
  return true;
}

absl::StatusOr<ImageCodec> CodecOf(absl::Span<const uint8_t> file) {
  const absl::string_view bytes(reinterpret_cast<const char*>(file.data()), file.size());
  const auto has = [&](size_t at, absl::string_view magic) {
    return at <= bytes.size() && absl::StartsWith(bytes.substr(at), magic);
  };
  if (has(0, "\xff\xd8\xff")) return ImageCodec{"jpg", ProbeJpeg, DecodeJpeg};
  if (has(0, "\x89PNG")) return ImageCodec{"png", ProbePng, DecodePng};
  if (has(0, "RIFF") && has(8, "WEBP")) return ImageCodec{"webp", ProbeWebp, DecodeWebp};
  if (has(0, "GIF87a") || has(0, "GIF89a")) return ImageCodec{"gif", ProbeGif, DecodeGif};
  // Bytes 14 to 17 hold the size of the header, which tells BMP from text.
  if (has(0, "BM") && has(15, {"\0\0\0", 3}) && file[14] >= 12 && file[14] <= 124) {
    return ImageCodec{"bmp", ProbeBmp, DecodeBmp};
  }
  for (const char* magic : {"II*\0", "MM\0*", "II+\0", "MM\0+"}) {
    if (has(0, {magic, 4})) return ImageCodec{"tiff", ProbeTiff, DecodeTiff};
  }
  if ((has(0, "P5") || has(0, "P6")) && HasPnmFields(bytes)) {
    return ImageCodec{has(0, "P5") ? "pgm" : "ppm", ProbePnm, DecodePnm};
  }

  if (file.empty()) return absl::DataLossError("empty file");
  if (has(0, "version https://git-lfs")) {
    return absl::DataLossError("a Git LFS pointer, not an image: run `git lfs pull`");
  }
  const absl::string_view text =
      absl::StripLeadingAsciiWhitespace(absl::StripPrefix(bytes, "\xef\xbb\xbf"));
  for (absl::string_view tag : {"<!doctype html", "<html", "<head"}) {
    if (absl::StartsWithIgnoreCase(text, tag)) {
      return absl::DataLossError("an HTML page, not an image: download it again");
    }
  }
  if ((has(0, "P1") || has(0, "P2") || has(0, "P3") || has(0, "P4")) && HasPnmFields(bytes)) {
    return UnsupportedImage(has(0, "P2") || has(0, "P3") ? "plain-text PGM or PPM" : "PBM");
  }
  if (has(4, "ftypavi")) return UnsupportedImage("AVIF");
  if (has(4, "ftyphe") || has(4, "ftypmif1") || has(4, "ftypmsf1")) return UnsupportedImage("HEIC");
  return absl::DataLossError("not a JPEG, PNG, WebP, BMP, GIF, TIFF, PGM or PPM file");
}

absl::StatusOr<StoredImage> ProbeWithinLimits(const ImageCodec& codec,
                                              absl::Span<const uint8_t> file) {
  GG_ASSIGN_OR_RETURN(const StoredImage stored, codec.probe(file));
  if (int64_t{stored.width} * stored.height > kMaxImagePixels || stored.width > kMaxImageSide ||
      stored.height > kMaxImageSide) {
    return absl::DataLossError(
        absl::StrCat("image of ", stored.width, " x ", stored.height, " pixels: the limits are ",
                     kMaxImagePixels, " pixels and ", kMaxImageSide, " on a side; scale it down"));
  }
  return stored;
}

// An EXIF orientation as what makes the stored image upright: mirror its axes, then swap them.
struct Orientation {
  explicit Orientation(int tag)
      : mirror_x(tag == 2 || tag == 3 || tag == 7 || tag == 8),
        mirror_y(tag == 3 || tag == 4 || tag == 6 || tag == 7),
        transpose(tag >= 5) {}

  ImageRegion ToStored(ImageRegion region, const StoredImage& stored) const {
    if (transpose) region = {region.top, region.left, region.height, region.width};
    if (mirror_x) region.left = stored.width - region.left - region.width;
    if (mirror_y) region.top = stored.height - region.top - region.height;
    return region;
  }

  // Works in the image's own vector, whose capacity the next record reuses.
  void MakeUpright(Image& rgb) const {
    const auto bytes = static_cast<ptrdiff_t>(rgb.pixels.size());
    const auto row = static_cast<ptrdiff_t>(RowBytes(rgb));
    rgb.pixels.resize(2 * rgb.pixels.size());
    uint8_t* to = rgb.pixels.data();
    std::memcpy(to + bytes, to, static_cast<size_t>(bytes));
    const uint8_t* const origin =
        to + bytes + (mirror_x ? row - 3 : 0) + (mirror_y ? bytes - row : 0);
    ptrdiff_t step_x = mirror_x ? -3 : 3, step_y = mirror_y ? -row : row;
    int width = rgb.width, height = rgb.height;
    if (transpose) {
      std::swap(step_x, step_y);
      std::swap(width, height);
    }
    for (int y = 0; y < height; ++y) {
      for (int x = 0; x < width; ++x, to += 3)
        std::memcpy(to, origin + (y * step_y + x * step_x), 3);
    }
    Reshape(rgb, width, height, 3);
  }

  bool mirror_x, mirror_y, transpose;
};

ImageInfo UprightInfo(const ImageCodec& codec, const StoredImage& stored) {
  if (Orientation(stored.orientation).transpose)
    return {codec.extension, stored.height, stored.width};
  return {codec.extension, stored.width, stored.height};
}

void CropInPlace(const ImageRegion& region, Image& rgb) {
  if (region.width == rgb.width && region.height == rgb.height) return;
  const size_t row = 3 * static_cast<size_t>(region.width);
  for (size_t y = 0; y < static_cast<size_t>(region.height); ++y) {
    const size_t from = (static_cast<size_t>(region.top) + y) * RowBytes(rgb) +
                        3 * static_cast<size_t>(region.left);
    std::memmove(&rgb.pixels[y * row], &rgb.pixels[from], row);
  }
  Reshape(rgb, region.width, region.height, 3);
}

}  // namespace

absl::Status UnsupportedImage(absl::string_view kind) {
  return absl::DataLossError(
      absl::StrCat(kind, " is not supported: convert the file to JPEG, PNG or WebP"));
}

bool HasImageSignature(absl::Span<const uint8_t> head) {
  return CodecOf(head).ok();
}

absl::StatusOr<ImageInfo> ProbeImage(absl::Span<const uint8_t> file) {
  GG_ASSIGN_OR_RETURN(const ImageCodec codec, CodecOf(file));
  GG_ASSIGN_OR_RETURN(const StoredImage stored, ProbeWithinLimits(codec, file));
  return UprightInfo(codec, stored);
}

absl::Status DecodeImage(absl::Span<const uint8_t> file, const ImageRegion& region, Image& image) {
  GG_ASSIGN_OR_RETURN(const ImageCodec codec, CodecOf(file));
  GG_ASSIGN_OR_RETURN(const StoredImage stored, ProbeWithinLimits(codec, file));
  const ImageInfo info = UprightInfo(codec, stored);
  if (region.left < 0 || region.top < 0 || region.width < 1 || region.height < 1 ||
      region.width > info.width - region.left || region.height > info.height - region.top) {
    return absl::InvalidArgumentError(absl::StrCat("region is empty or outside the image of ",
                                                   info.width, " x ", info.height, " pixels"));
  }
  const Orientation orientation(stored.orientation);
  const ImageRegion wanted = orientation.ToStored(region, stored);
  GG_ASSIGN_OR_RETURN(const ImageRegion held, codec.decode(file, wanted, image));
  if (image.channels == 4) CompositeAlpha(image);
  CropInPlace({wanted.left - held.left, wanted.top - held.top, wanted.width, wanted.height}, image);
  if (stored.orientation != 1) orientation.MakeUpright(image);
  return absl::OkStatus();
}

}  // namespace gg
