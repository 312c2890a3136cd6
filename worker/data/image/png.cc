// SPDX-License-Identifier: Apache-2.0
#include <png.h>

#include <csetjmp>
#include <cstdio>
#include <cstring>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/exif.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

absl::Status TruncatedPng() {
  return absl::DataLossError("truncated PNG file");
}

// Owns a libpng reader.
class PngReader {
 public:
  explicit PngReader(absl::Span<const uint8_t> file) : rest_(file) {}
  PngReader(const PngReader&) = delete;
  PngReader& operator=(const PngReader&) = delete;
  ~PngReader() { png_destroy_read_struct(&png, &info, nullptr); }

  // An error leaves `calls` by longjmp, so it must hold no object with a destructor.
  absl::Status Run(absl::FunctionRef<void()> calls) {
    if (setjmp(jump_) != 0) {
      if (truncated_) return TruncatedPng();
      return absl::DataLossError(absl::StrCat("corrupt PNG file: ", error_));
    }
    calls();
    return absl::OkStatus();
  }

  absl::Status ReadHeader() {
    png = png_create_read_struct(PNG_LIBPNG_VER_STRING, nullptr, nullptr,
                                 [](png_structp, png_const_charp) {});
    info = png_create_info_struct(png);
    if (info == nullptr) return absl::DataLossError("libpng could not create a reader");
    png_set_error_fn(png, this, Leave, [](png_structp, png_const_charp) {});
    return Run([&] {
      png_set_read_fn(png, this, Read);
      png_set_user_limits(png, PNG_UINT_31_MAX, PNG_UINT_31_MAX);  // the caller checks the size
      // Skips every ancillary chunk but tRNS: gamma, profiles, compressed text, animation.
      png_set_keep_unknown_chunks(png, PNG_HANDLE_CHUNK_NEVER, nullptr, -1);
      png_read_info(png, info);
    });
  }

  int width() const { return static_cast<int>(png_get_image_width(png, info)); }
  int height() const { return static_cast<int>(png_get_image_height(png, info)); }

  png_structp png = nullptr;
  png_infop info = nullptr;

 private:
  [[noreturn]] static void Leave(png_structp from, png_const_charp message) {
    auto* self = static_cast<PngReader*>(png_get_error_ptr(from));
    std::snprintf(self->error_, sizeof(self->error_), "%s", message);
    std::longjmp(self->jump_, 1);
  }
  static void Read(png_structp from, png_bytep to, size_t bytes) {
    auto* self = static_cast<PngReader*>(png_get_io_ptr(from));
    self->truncated_ = bytes > self->rest_.size();
    if (self->truncated_) Leave(from, "");
    if (bytes > 0) std::memcpy(to, self->rest_.data(), bytes);
    self->rest_.remove_prefix(bytes);
  }

  absl::Span<const uint8_t> rest_;
  bool truncated_ = false;
  char error_[200] = {};
  std::jmp_buf jump_;
};

// The eXIf chunk may follow the pixels, where libpng finds it only after decoding them.
int PngOrientation(absl::Span<const uint8_t> file) {
  for (uint64_t at = 8; at + 8 <= file.size();) {
    const uint64_t length = png_get_uint_32(&file[at]);
    if (std::memcmp(&file[at + 4], "IEND", 4) == 0) break;
    if (std::memcmp(&file[at + 4], "eXIf", 4) == 0)
      return ExifOrientation(file.subspan(at + 8, length));
    at += length + 12;
  }
  return 1;
}

}  // namespace

absl::StatusOr<StoredImage> ProbePng(absl::Span<const uint8_t> file) {
  PngReader reader(file);
  GG_RETURN_IF_ERROR(reader.ReadHeader());
  return StoredImage{reader.width(), reader.height(), PngOrientation(file)};
}

absl::StatusOr<ImageRegion> DecodePng(absl::Span<const uint8_t> file, const ImageRegion&,
                                      Image& image) {
  constexpr uint64_t kMaxDeflateRatio = 1032;
  PngReader reader(file);
  GG_RETURN_IF_ERROR(reader.ReadHeader());
  png_structp png = reader.png;
  // Takes no memory for pixels that the file cannot hold.
  if (png_get_rowbytes(png, reader.info) * static_cast<uint64_t>(reader.height()) >
      kMaxDeflateRatio * file.size()) {
    return TruncatedPng();
  }
  GG_RETURN_IF_ERROR(reader.Run([&] {
    // Like Pillow, relies on zlib's checksum for the pixels and ignores the chunks' own.
    png_set_crc_action(png, PNG_CRC_QUIET_USE, PNG_CRC_QUIET_USE);
    png_set_expand(png);
    png_set_strip_16(png);
    png_set_gray_to_rgb(png);
    const int passes = png_set_interlace_handling(png);
    png_read_update_info(png, reader.info);
    Reshape(image, reader.width(), reader.height(), png_get_channels(png, reader.info));
    for (int pass = 0; pass < passes; ++pass) {
      for (size_t at = 0; at < image.pixels.size(); at += RowBytes(image)) {
        png_read_row(png, &image.pixels[at], nullptr);
      }
    }
  }));
  return ImageRegion{0, 0, image.width, image.height};
}

absl::StatusOr<std::string> EncodePng(const Image& image) {
  if ((image.channels != 1 && image.channels != 3) || image.width < 1 || image.height < 1 ||
      image.pixels.size() != PixelCount(image) * static_cast<size_t>(image.channels)) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot write ", image.pixels.size(), " bytes as a PNG file of ", image.width,
                     " x ", image.height, " pixels and ", image.channels, " channels"));
  }
  png_image png{};
  png.version = PNG_IMAGE_VERSION;
  png.width = static_cast<png_uint_32>(image.width);
  png.height = static_cast<png_uint_32>(image.height);
  png.format = image.channels == 1 ? PNG_FORMAT_GRAY : PNG_FORMAT_RGB;
  png_alloc_size_t bytes = PNG_IMAGE_PNG_SIZE_MAX(png);
  std::string file(bytes, '\0');
  if (!png_image_write_to_memory(&png, file.data(), &bytes, 0, image.pixels.data(), 0, nullptr)) {
    return absl::InvalidArgumentError(absl::StrCat("cannot write a PNG file: ", png.message));
  }
  file.resize(bytes);
  return file;
}

}  // namespace gg
