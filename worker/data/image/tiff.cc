// SPDX-License-Identifier: Apache-2.0
#include <tiffio.h>

#include <algorithm>
#include <climits>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/color.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

constexpr int kTiffCompressions[] = {
    COMPRESSION_NONE,     COMPRESSION_CCITTRLE, COMPRESSION_CCITTFAX3,     COMPRESSION_CCITTFAX4,
    COMPRESSION_LZW,      COMPRESSION_JPEG,     COMPRESSION_ADOBE_DEFLATE, COMPRESSION_DEFLATE,
    COMPRESSION_PACKBITS, COMPRESSION_LZMA,     COMPRESSION_ZSTD};

// Owns a libtiff reader of the first page.
class TiffReader {
 public:
  explicit TiffReader(absl::Span<const uint8_t> file) : file_(file) {}
  TiffReader(const TiffReader&) = delete;
  TiffReader& operator=(const TiffReader&) = delete;
  ~TiffReader() {
    if (tiff_ != nullptr) TIFFClose(tiff_);
  }

  absl::StatusOr<StoredImage> ReadHeader() {
    // Some messages bypass the handlers of a file.
    [[maybe_unused]] static const TIFFErrorHandler silenced[] = {TIFFSetErrorHandler(nullptr),
                                                                 TIFFSetWarningHandler(nullptr)};
    TIFFOpenOptions* options = TIFFOpenOptionsAlloc();
    TIFFOpenOptionsSetMaxSingleMemAlloc(options,
                                        static_cast<tmsize_t>(file_.size()) + 4 * kMaxImagePixels);
    TIFFOpenOptionsSetErrorHandlerExtR(options, OnError, this);
    TIFFOpenOptionsSetWarningHandlerExtR(options, OnWarning, this);
    tiff_ = TIFFClientOpenExt(
        "image", "rm", this, Read, [](void*, void*, tmsize_t) { return tmsize_t{0}; }, Seek,
        [](void*) { return 0; }, [](void* self) -> toff_t { return Self(self).file_.size(); },
        nullptr, nullptr, options);
    TIFFOpenOptionsFree(options);
    if (tiff_ == nullptr || truncated_) return Error();
    error_.clear();  // about tags that libtiff can do without
    width_ = Tag<uint32_t>(TIFFTAG_IMAGEWIDTH);
    height_ = Tag<uint32_t>(TIFFTAG_IMAGELENGTH);
    if (std::min(width_, height_) < 1 || std::max(width_, height_) > INT_MAX) return Error();
    GG_RETURN_IF_ERROR(ReadFormat());
    return StoredImage{static_cast<int>(width_), static_cast<int>(height_),
                       Tag(TIFFTAG_ORIENTATION)};
  }

  absl::Status Decode(Image& image) {
    const bool tiled = TIFFIsTiled(tiff_);
    const size_t columns = tiled ? Tag<uint32_t>(TIFFTAG_TILEWIDTH) : width_;
    const size_t rows = tiled ? Tag<uint32_t>(TIFFTAG_TILELENGTH)
                              : std::min<size_t>(Tag<uint32_t>(TIFFTAG_ROWSPERSTRIP), height_);
    if (columns == 0 || rows == 0) return Error();
    // Tiles may overhang the image, but must not get around the pixel limit.
    constexpr size_t kMaxOverhang = 2048;
    if (columns > width_ + kMaxOverhang || rows > height_ + kMaxOverhang ||
        columns * rows > size_t{kMaxImagePixels}) {
      return UnsupportedImage("TIFF with tiles much larger than the image");
    }
    Reshape(image, static_cast<int>(width_), static_cast<int>(height_),
            alpha_ || colors_ == 4 ? 4 : 3);
    if (photometric_ == PHOTOMETRIC_YCBCR) return ReadYcbcr(image);
    GG_RETURN_IF_ERROR(ReadSamples(columns, rows, image));
    return ToRgb(image);
  }

 private:
  template <typename T = uint16_t>
  T Tag(uint32_t tag) const {
    T value = 0;
    TIFFGetFieldDefaulted(tiff_, tag, &value);
    return value;
  }

  absl::Status ReadFormat() {
    const uint16_t compression = Tag(TIFFTAG_COMPRESSION);
    if (std::ranges::count(kTiffCompressions, compression) == 0 ||
        !TIFFIsCODECConfigured(compression)) {
      return UnsupportedImage(absl::StrCat("TIFF compression ", compression));
    }
    bits_ = Tag(TIFFTAG_BITSPERSAMPLE);
    samples_ = Tag(TIFFTAG_SAMPLESPERPIXEL);
    photometric_ = Tag(TIFFTAG_PHOTOMETRIC);
    planar_ = Tag(TIFFTAG_PLANARCONFIG) == PLANARCONFIG_SEPARATE;
    if (photometric_ == PHOTOMETRIC_YCBCR && compression == COMPRESSION_JPEG && !planar_) {
      TIFFSetField(tiff_, TIFFTAG_JPEGCOLORMODE, JPEGCOLORMODE_RGB);
      photometric_ = PHOTOMETRIC_RGB;
    }
    if (photometric_ <= PHOTOMETRIC_MINISBLACK ||
        (photometric_ == PHOTOMETRIC_PALETTE && bits_ <= 8)) {
      colors_ = 1;
    } else if (photometric_ == PHOTOMETRIC_RGB ||
               (photometric_ == PHOTOMETRIC_YCBCR && samples_ == 3)) {
      colors_ = 3;
    } else if (photometric_ == PHOTOMETRIC_SEPARATED && Tag(TIFFTAG_INKSET) == INKSET_CMYK) {
      colors_ = 4;
    } else {
      return UnsupportedImage(absl::StrCat("TIFF colour space ", photometric_));
    }
    uint16_t extras = 0, *kinds = nullptr;
    TIFFGetField(tiff_, TIFFTAG_EXTRASAMPLES, &extras, &kinds);
    alpha_ = extras > 0 && kinds[0] != EXTRASAMPLE_UNSPECIFIED && samples_ > colors_ && colors_ < 4;
    premultiplied_ = alpha_ && kinds[0] == EXTRASAMPLE_ASSOCALPHA;

    const auto no_picture = [](const auto&... what) {
      return absl::DataLossError(absl::StrCat(
          "TIFF with ", what...,
          " is not supported: convert it to 8-bit grey or RGB, or store the values as npy arrays"));
    };
    const int format = Tag(TIFFTAG_SAMPLEFORMAT);
    if (format == SAMPLEFORMAT_IEEEFP) return no_picture("floating-point samples");
    if (format != SAMPLEFORMAT_UINT) return no_picture("signed or untyped samples");
    if (bits_ == 0 || 16 % bits_ != 0) return no_picture(bits_, "-bit samples");
    // Like Pillow, skips a sample after RGB that is not alpha.
    if (samples_ != colors_ + alpha_ && !(colors_ == 3 && samples_ == 4))
      return no_picture(samples_, " bands");
    return absl::OkStatus();
  }

  // Sample `i` of a row, scaled to 8 bits.
  uint8_t Sample(const uint8_t* row, size_t i) const {
    if (bits_ == 8) return row[i];
    if (bits_ == 16) {
      uint16_t value;
      std::memcpy(&value, row + 2 * i, 2);
      return static_cast<uint8_t>(value >> 8);
    }
    const int max = (1 << bits_) - 1;
    return static_cast<uint8_t>((row[i * bits_ / 8] >> (8 - bits_ - i * bits_ % 8) & max) * 255 /
                                max);
  }

  // Puts sample n into channel n, from strips or tiles of `columns` x `rows` pixels. libtiff's RGBA interface would premultiply alpha, and rounds CMYK and 16 bits unlike Pillow.
  absl::Status ReadSamples(size_t columns, size_t rows, Image& image) {
    const size_t step = planar_ ? 1 : samples_, stride = (columns * step * bits_ + 7) / 8;
    const auto channels = static_cast<size_t>(image.channels);
    const bool tiled = TIFFIsTiled(tiff_);
    const auto read = tiled ? TIFFReadEncodedTile : TIFFReadEncodedStrip;
    std::vector<uint8_t> block(stride * rows);
    for (uint32_t top = 0; top < height_; top += static_cast<uint32_t>(rows)) {
      for (uint32_t left = 0; left < width_; left += static_cast<uint32_t>(columns)) {
        const size_t height = std::min(rows, height_ - top),
                     width = std::min(columns, width_ - left);
        for (uint16_t c = 0; c < colors_ + alpha_; ++c) {
          if (c == 0 || planar_) {
            const uint32_t index =
                tiled ? TIFFComputeTile(tiff_, left, top, 0, c) : TIFFComputeStrip(tiff_, top, c);
            // libtiff would read the header as the pixels of a missing uncompressed block.
            if (TIFFGetStrileOffset(tiff_, index) == 0 ||
                read(tiff_, index, block.data(), std::ssize(block)) <
                    static_cast<tmsize_t>(height * stride) ||
                !error_.empty()) {
              return Error();
            }
          }
          for (size_t y = 0; y < height; ++y) {
            uint8_t* to = &image.pixels[((top + y) * width_ + left) * channels + c];
            for (size_t x = 0, i = planar_ ? 0 : c; x < width; ++x, i += step) {
              to[x * channels] = Sample(&block[y * stride], i);
            }
          }
        }
      }
    }
    return absl::OkStatus();
  }

  absl::Status ToRgb(Image& image) const {
    if (colors_ == 4) {
      for (uint8_t& ink : image.pixels) ink ^= 255;
      InvertedCmykToRgb(image);
    }
    if (colors_ > 1 && !premultiplied_) return absl::OkStatus();
    uint16_t* palette[3] = {};
    if (photometric_ == PHOTOMETRIC_PALETTE &&
        !TIFFGetField(tiff_, TIFFTAG_COLORMAP, &palette[0], &palette[1], &palette[2])) {
      return Error();
    }
    for (size_t at = 0; at < image.pixels.size(); at += static_cast<size_t>(image.channels)) {
      uint8_t* pixel = &image.pixels[at];
      if (alpha_) pixel[3] = pixel[colors_];
      const int first = photometric_ == PHOTOMETRIC_MINISWHITE ? 255 - pixel[0] : pixel[0];
      for (int c = 0; c < 3; ++c) {
        int value = colors_ == 1 ? first : pixel[c];
        if (palette[c] != nullptr) value = palette[c][value >> (8 - bits_)] >> 8;
        if (premultiplied_ && pixel[3] > 0) value = std::min(255 * value / pixel[3], 255);
        pixel[c] = static_cast<uint8_t>(value);
      }
    }
    return absl::OkStatus();
  }

  absl::Status ReadYcbcr(Image& image) {
    std::vector<uint32_t> words(PixelCount(image));
    // Asking for the file's own orientation keeps the pixels as stored.
    if (!TIFFReadRGBAImageOriented(tiff_, static_cast<uint32_t>(width_),
                                   static_cast<uint32_t>(height_), words.data(),
                                   Tag(TIFFTAG_ORIENTATION), 1) ||
        !error_.empty()) {
      return Error();
    }
    for (size_t i = 0; i < image.pixels.size(); ++i) {
      image.pixels[i] = static_cast<uint8_t>(words[i / 3] >> 8 * (i % 3));
    }
    return absl::OkStatus();
  }

  absl::Status Error() const {
    if (truncated_) return absl::DataLossError("truncated TIFF file");
    return absl::DataLossError(
        absl::StrCat("corrupt TIFF file: ", error_.empty() ? "missing or invalid tags" : error_));
  }

  static TiffReader& Self(void* self) { return *static_cast<TiffReader*>(self); }
  [[gnu::format(printf, 4, 0)]] static int OnError(TIFF*, void* self, const char*,
                                                   const char* format, va_list arguments) {
    char text[200];
    std::vsnprintf(text, sizeof(text), format, arguments);
    Self(self).error_ = text;
    std::ranges::replace(Self(self).error_, '\n', ' ');
    return 1;
  }
  // The fax and JPEG codecs only warn when they make up pixels, so a warning is an error unless it is known to be harmless.
  [[gnu::format(printf, 4, 0)]] static int OnWarning(TIFF* tiff, void* self, const char* module,
                                                     const char* format, va_list arguments) {
    for (const char* harmless : {"Old-style LZW", "JPEG strip size exceeds", "progressive mode"}) {
      if (absl::StrContains(format, harmless)) return 1;
    }
    return OnError(tiff, self, module, format, arguments);
  }
  static tmsize_t Read(void* from, void* to, tmsize_t count) {
    TiffReader& self = Self(from);
    const auto part = self.file_.subspan(std::min<size_t>(self.at_, self.file_.size()),
                                         static_cast<size_t>(count));
    std::copy(part.begin(), part.end(), static_cast<uint8_t*>(to));
    self.at_ += part.size();
    self.truncated_ |= std::ssize(part) < count;
    return std::ssize(part);
  }
  static toff_t Seek(void* from, toff_t offset, int whence) {
    TiffReader& self = Self(from);
    if (whence != SEEK_CUR) self.at_ = whence == SEEK_END ? self.file_.size() : 0;
    return self.at_ += offset;
  }

  absl::Span<const uint8_t> file_;
  toff_t at_ = 0;
  bool truncated_ = false;
  std::string error_;
  TIFF* tiff_ = nullptr;

  size_t width_ = 0, height_ = 0;
  uint16_t photometric_ = 0, bits_ = 0;
  uint16_t samples_ = 0, colors_ = 0;  // per pixel: all samples, and those that give its colour
  bool planar_ = false, alpha_ = false, premultiplied_ = false;
};

}  // namespace

absl::StatusOr<StoredImage> ProbeTiff(absl::Span<const uint8_t> file) {
  return TiffReader(file).ReadHeader();
}

absl::StatusOr<ImageRegion> DecodeTiff(absl::Span<const uint8_t> file, const ImageRegion&,
                                       Image& image) {
  TiffReader reader(file);
  GG_RETURN_IF_ERROR(reader.ReadHeader().status());
  GG_RETURN_IF_ERROR(reader.Decode(image));
  return ImageRegion{0, 0, image.width, image.height};
}

}  // namespace gg
