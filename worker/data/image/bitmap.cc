// SPDX-License-Identifier: Apache-2.0
// BMP, PGM and PPM, through Leptonica.
#include <leptonica/allheaders.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

struct PixDeleter {
  void operator()(PIX* pix) const { pixDestroy(&pix); }
};
using OwnedPix = std::unique_ptr<PIX, PixDeleter>;

void SilenceLeptonica() {
  [[maybe_unused]] static const bool once = [] {
    leptSetStderrHandler([](const char*) {});
    return true;
  }();
}

// False if `pix` is null or has a pixel outside its palette.
bool CopyPix(const OwnedPix& pix, int channels, bool blue_first, Image& image) {
  int valid = pix != nullptr;
  if (PIXCMAP* palette = pixGetColormap(pix.get())) pixcmapIsValid(palette, pix.get(), &valid);
  const OwnedPix rgba(valid ? pixConvertTo32(pix.get()) : nullptr);
  if (rgba == nullptr) return false;
  Reshape(image, pixGetWidth(rgba.get()), pixGetHeight(rgba.get()), channels);
  uint8_t* to = image.pixels.data();
  for (const uint32_t word : absl::MakeSpan(pixGetData(rgba.get()), PixelCount(image))) {
    for (int c = 0; c < channels; ++c) to[c] = static_cast<uint8_t>(word >> (24 - 8 * c));
    if (blue_first) std::swap(to[0], to[2]);
    to += channels;
  }
  return true;
}

// Offsets in a BMP file.
constexpr size_t kBmpOffset = 10, kBmpInfo = 14, kBmpWidth = 18, kBmpHeight = 22, kBmpBits = 28,
                 kBmpCompression = 30, kBmpMasks = 54;

struct BmpParts {
  StoredImage size;
  uint32_t bits = 0;
  bool alpha = false;
  absl::Span<const uint8_t> palette, rows;  // `rows` is empty if the file is truncated
};

// Leptonica cannot read the header alone, and gives no reason when it fails.
absl::StatusOr<BmpParts> SplitBmp(absl::Span<const uint8_t> file) {
  constexpr uint32_t kBitFields = 3;
  const auto field = [&](size_t at) {
    uint32_t value = 0;
    for (size_t i = std::min(at + 4, file.size()); i > at; --i) value = value << 8 | file[i - 1];
    return value;
  };
  const size_t offset = field(kBmpOffset), info_end = kBmpInfo + field(kBmpInfo);
  if (std::max(offset, info_end) > file.size()) return absl::DataLossError("truncated BMP file");
  if (info_end < kBmpMasks) return UnsupportedImage("OS/2 BMP");
  BmpParts bmp;
  bmp.bits = field(kBmpBits) & 0xffff;
  if (bmp.bits != 1 && bmp.bits != 4 && bmp.bits != 8 && bmp.bits != 24 && bmp.bits != 32) {
    return UnsupportedImage(absl::StrCat(bmp.bits, "-bit BMP"));
  }
  if (field(kBmpCompression) == kBitFields) {
    if (field(kBmpMasks) != 0xff0000 || field(kBmpMasks + 4) != 0xff00 ||
        field(kBmpMasks + 8) != 0xff) {
      return UnsupportedImage("BMP with a channel order other than BGR");
    }
    bmp.alpha = bmp.bits == 32 && info_end >= kBmpMasks + 16 && field(kBmpMasks + 12) == 0xff000000;
  } else if (field(kBmpCompression) != 0) {
    return UnsupportedImage("compressed BMP");
  }
  const int width = static_cast<int>(field(kBmpWidth)),
            height = static_cast<int>(field(kBmpHeight));
  if (width < 1 || height == 0 || height == INT_MIN ||
      offset < info_end + (bmp.bits <= 8 ? 4 : 0)) {
    return absl::DataLossError("corrupt BMP file: invalid size or pixel offset");
  }
  bmp.size = {width, std::abs(height)};  // negative if the top row comes first
  if (bmp.bits <= 8) {
    bmp.palette =
        file.subspan(info_end, 4 * std::min((offset - info_end) / 4, size_t{1} << bmp.bits));
  }
  const size_t bytes =
      (static_cast<size_t>(width) * bmp.bits + 31) / 32 * 4 * static_cast<size_t>(bmp.size.height);
  if (bytes <= file.size() - offset) bmp.rows = file.subspan(offset, bytes);
  return bmp;
}

}  // namespace

absl::StatusOr<StoredImage> ProbeBmp(absl::Span<const uint8_t> file) {
  GG_ASSIGN_OR_RETURN(const BmpParts bmp, SplitBmp(file));
  return bmp.size;
}

absl::StatusOr<ImageRegion> DecodeBmp(absl::Span<const uint8_t> file, const ImageRegion&,
                                      Image& image) {
  GG_ASSIGN_OR_RETURN(const BmpParts bmp, SplitBmp(file));
  if (bmp.rows.empty()) return absl::DataLossError("truncated BMP file");
  // Leptonica refuses valid files for masks, gaps, trailing bytes or a palette of one colour, so it gets a copy without them.
  std::vector<uint8_t> plain(kBmpMasks + (bmp.palette.size() == 4 ? 8 : bmp.palette.size()));
  std::copy_n(file.begin(), kBmpCompression, plain.begin());
  std::copy(bmp.palette.begin(), bmp.palette.end(), plain.begin() + kBmpMasks);
  plain[kBmpInfo] = kBmpMasks - kBmpInfo;
  for (size_t i = 0; i < 4; ++i)
    plain[kBmpOffset + i] = static_cast<uint8_t>(plain.size() >> 8 * i);
  plain.insert(plain.end(), bmp.rows.begin(), bmp.rows.end());

  SilenceLeptonica();
  const OwnedPix pix(pixReadMemBmp(plain.data(), plain.size()));
  // Versions that know no alpha in BMP, such as 1.82, leave 32-bit pixels in the file's order.
  const bool blue_first = bmp.bits == 32 && pixGetSpp(pix.get()) != 4;
  if (!CopyPix(pix, bmp.alpha ? 4 : 3, blue_first, image)) {
    return absl::DataLossError("corrupt BMP file: a pixel's colour is not in the palette");
  }
  return ImageRegion{0, 0, image.width, image.height};
}

absl::StatusOr<StoredImage> ProbePnm(absl::Span<const uint8_t> file) {
  SilenceLeptonica();
  StoredImage stored;
  int bits = 0;
  // Leptonica reads 16-bit samples in the wrong byte order.
  if (readHeaderMemPnm(file.data(), file.size(), &stored.width, &stored.height, nullptr, nullptr,
                       &bits, nullptr) != 0 ||
      bits != 8) {
    return UnsupportedImage("PGM or PPM with an irregular header or a maximum other than 255");
  }
  return stored;
}

absl::StatusOr<ImageRegion> DecodePnm(absl::Span<const uint8_t> file, const ImageRegion&,
                                      Image& image) {
  if (!CopyPix(OwnedPix(pixReadMemPnm(file.data(), file.size())), 3, false, image)) {
    return absl::DataLossError("truncated PGM or PPM file");
  }
  return ImageRegion{0, 0, image.width, image.height};
}

}  // namespace gg
