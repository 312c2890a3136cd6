// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <csetjmp>
#include <cstdio>
#include <cstring>

// After <cstdio>, which it needs.
#include <jpeglib.h>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/color.h"
#include "worker/data/image/exif.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

// Owns a libjpeg decompressor. Its source suspends at the end of the file, as Pillow's does;
// libjpeg's own would make up the rest of a truncated image.
class JpegReader {
 public:
  explicit JpegReader(absl::Span<const uint8_t> file) {
    info.err = jpeg_std_error(&errors_);
    info.client_data = this;
    errors_.error_exit = [](j_common_ptr common) { Leave(common); };
    errors_.emit_message = [](j_common_ptr, int) {};
    progress_.progress_monitor = [](j_common_ptr common) {
      if (static_cast<JpegReader*>(common->client_data)->TooManyScans()) Leave(common);
    };
    source_.next_input_byte = file.data();
    source_.bytes_in_buffer = file.size();
    source_.init_source = source_.term_source = [](j_decompress_ptr) {};
    source_.fill_input_buffer = [](j_decompress_ptr) -> boolean { return FALSE; };
    source_.resync_to_restart = jpeg_resync_to_restart;
    source_.skip_input_data = [](j_decompress_ptr jpeg, long count) {
      const size_t bytes =
          std::min(static_cast<size_t>(std::max(count, 0L)), jpeg->src->bytes_in_buffer);
      jpeg->src->next_input_byte += bytes;
      jpeg->src->bytes_in_buffer -= bytes;
    };
  }
  JpegReader(const JpegReader&) = delete;
  JpegReader& operator=(const JpegReader&) = delete;
  ~JpegReader() { jpeg_destroy_decompress(&info); }

  // `calls` returns false if the file ends too soon. An error leaves it by longjmp, so it must hold
  // no object with a destructor.
  absl::Status Run(absl::FunctionRef<bool()> calls) {
    if (setjmp(jump_) != 0) return Error();
    return calls() ? absl::OkStatus() : absl::DataLossError("truncated JPEG file");
  }

  absl::Status ReadHeader(bool with_exif) {
    return Run([&] {
      jpeg_create_decompress(&info);
      info.src = &source_;
      info.progress = &progress_;
      if (with_exif) jpeg_save_markers(&info, JPEG_APP0 + 1, 0xffff);
      return jpeg_read_header(&info, TRUE) == JPEG_HEADER_OK;
    });
  }

  // Whether the scan that starts here runs up to an end-of-image marker. Nothing in such a scan is
  // an error to libjpeg, so its rest need not be decoded to judge the file.
  bool ScanEndsImage() const {
    const uint8_t* at = source_.next_input_byte;
    const uint8_t* const end = at + source_.bytes_in_buffer;
    while (end - at >= 2) {
      at = static_cast<const uint8_t*>(std::memchr(at, 0xff, static_cast<size_t>(end - at - 1)));
      if (at == nullptr) return false;
      const int code = *++at;
      const bool restart = code >= JPEG_RST0 && code < JPEG_RST0 + 8;
      if (code != 0 && code != 0xff && !restart) return code == JPEG_EOI;
    }
    return false;
  }

  jpeg_decompress_struct info{};

 private:
  [[noreturn]] static void Leave(j_common_ptr common) {
    std::longjmp(static_cast<JpegReader*>(common->client_data)->jump_, 1);
  }
  bool TooManyScans() const { return info.input_scan_number > kMaxJpegScans; }
  absl::Status Error() {
    if (TooManyScans()) {
      return absl::DataLossError(
          absl::StrCat("JPEG file with more than ", kMaxJpegScans, " scans"));
    }
    char text[JMSG_LENGTH_MAX];
    errors_.format_message(reinterpret_cast<j_common_ptr>(&info), text);
    return absl::DataLossError(absl::StrCat("corrupt or unsupported JPEG file: ", text));
  }

  jpeg_error_mgr errors_{};
  jpeg_source_mgr source_{};
  jpeg_progress_mgr progress_{};
  std::jmp_buf jump_;
};

}  // namespace

absl::StatusOr<StoredImage> ProbeJpeg(absl::Span<const uint8_t> file) {
  JpegReader reader(file);
  GG_RETURN_IF_ERROR(reader.ReadHeader(/*with_exif=*/true));
  StoredImage stored{static_cast<int>(reader.info.image_width),
                     static_cast<int>(reader.info.image_height)};
  for (auto* marker = reader.info.marker_list; marker != nullptr; marker = marker->next) {
    if (marker->data_length >= 6 && std::memcmp(marker->data, "Exif\0\0", 6) == 0) {
      stored.orientation = ExifOrientation({marker->data, marker->data_length});
      break;
    }
  }
  return stored;
}

absl::StatusOr<ImageRegion> DecodeJpeg(absl::Span<const uint8_t> file, const ImageRegion& wanted,
                                       Image& image) {
  // Chroma upsampling treats the edge of a crop as the edge of the image.
  constexpr int kCropMargin = 8;
  constexpr JDIMENSION kRowsPerCall = 16;

  JpegReader reader(file);
  GG_RETURN_IF_ERROR(reader.ReadHeader(/*with_exif=*/false));
  jpeg_decompress_struct& info = reader.info;
  info.out_color_space = info.num_components == 4 ? JCS_CMYK : JCS_RGB;
  ImageRegion held{0, 0, static_cast<int>(info.image_width), static_cast<int>(info.image_height)};
  GG_RETURN_IF_ERROR(reader.Run([&] {
    // jpeg_start_decompress reads a file of several scans to its end.
    const bool partial = jpeg_has_multiple_scans(&info) || reader.ScanEndsImage();
    if (!jpeg_start_decompress(&info)) return false;
    if (partial) {
      const int right = std::min(wanted.left + wanted.width + kCropMargin, held.width);
      auto left = static_cast<JDIMENSION>(std::max(wanted.left - kCropMargin, 0));
      auto width = static_cast<JDIMENSION>(right) - left;
      jpeg_crop_scanline(&info, &left, &width);
      jpeg_skip_scanlines(&info, static_cast<JDIMENSION>(wanted.top));
      held = {static_cast<int>(left), wanted.top, static_cast<int>(width), wanted.height};
    }
    Reshape(image, held.width, held.height, info.output_components);
    for (JDIMENSION y = 0, height = static_cast<JDIMENSION>(held.height); y < height;) {
      JSAMPROW rows[kRowsPerCall];
      const JDIMENSION count = std::min(kRowsPerCall, height - y);
      for (JDIMENSION i = 0; i < count; ++i) rows[i] = &image.pixels[(y + i) * RowBytes(image)];
      const JDIMENSION read = jpeg_read_scanlines(&info, rows, count);
      if (read == 0) return false;
      y += read;
    }
    // With all rows decoded, a bad marker is an error, but the end of the file is not.
    if (!partial) jpeg_finish_decompress(&info);
    return true;
  }));
  // Like Pillow, takes the inks of every file to be inverted, as Adobe writes them.
  if (image.channels == 4) InvertedCmykToRgb(image);
  return held;
}

}  // namespace gg
