// SPDX-License-Identifier: Apache-2.0
#include <gif_lib.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/image/codecs.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

// Owns a giflib reader. Avoids DGifSlurp, which takes memory for every frame.
class GifReader {
 public:
  explicit GifReader(absl::Span<const uint8_t> file) : rest_(file) {}
  GifReader(const GifReader&) = delete;
  GifReader& operator=(const GifReader&) = delete;
  ~GifReader() { DGifCloseFile(gif, nullptr); }

  absl::Status Check(int result) const {
    return result == GIF_OK ? absl::OkStatus() : Error(gif->Error);
  }

  // Reads up to the pixels of the first frame.
  absl::StatusOr<StoredImage> ReadHeader() {
    int error = 0;
    gif = DGifOpen(this, Read, &error);
    if (gif == nullptr) return Error(error);
    for (GifRecordType type = UNDEFINED_RECORD_TYPE; type != IMAGE_DESC_RECORD_TYPE;) {
      GG_RETURN_IF_ERROR(Check(DGifGetRecordType(gif, &type)));
      if (type == TERMINATE_RECORD_TYPE) return Error(D_GIF_ERR_NO_IMAG_DSCR);
      if (type == EXTENSION_RECORD_TYPE) GG_RETURN_IF_ERROR(ReadExtension());
    }
    GG_RETURN_IF_ERROR(Check(DGifGetImageDesc(gif)));
    const GifImageDesc& frame = gif->Image;
    if (frame.Width < 1 || frame.Height < 1) return Error(D_GIF_ERR_IMAGE_DEFECT);
    // Like Pillow, grows the canvas to hold the frame.
    return StoredImage{std::max(gif->SWidth, frame.Left + frame.Width),
                       std::max(gif->SHeight, frame.Top + frame.Height)};
  }

  GifFileType* gif = nullptr;
  int transparent = NO_TRANSPARENT_COLOR;  // a palette index

 private:
  absl::Status ReadExtension() {
    int code = 0;
    GifByteType* block = nullptr;
    GG_RETURN_IF_ERROR(Check(DGifGetExtension(gif, &code, &block)));
    GraphicsControlBlock control;
    if (code == GRAPHICS_EXT_FUNC_CODE && block != nullptr &&
        DGifExtensionToGCB(block[0], block + 1, &control) == GIF_OK) {
      transparent = control.TransparentColor;
    }
    while (block != nullptr) GG_RETURN_IF_ERROR(Check(DGifGetExtensionNext(gif, &block)));
    return absl::OkStatus();
  }
  absl::Status Error(int code) const {
    if (truncated_) return absl::DataLossError("truncated GIF file");
    const char* reason = GifErrorString(code);
    return absl::DataLossError(
        absl::StrCat("corrupt GIF file: ", reason != nullptr ? reason : "invalid data"));
  }
  static int Read(GifFileType* from, GifByteType* to, int count) {
    auto* self = static_cast<GifReader*>(from->UserData);
    const auto bytes = static_cast<size_t>(count);
    self->truncated_ |= bytes > self->rest_.size();
    if (self->truncated_) return 0;
    std::memcpy(to, self->rest_.data(), bytes);
    self->rest_.remove_prefix(bytes);
    return count;
  }

  absl::Span<const uint8_t> rest_;
  bool truncated_ = false;
};

}  // namespace

absl::StatusOr<StoredImage> ProbeGif(absl::Span<const uint8_t> file) {
  return GifReader(file).ReadHeader();
}

absl::StatusOr<ImageRegion> DecodeGif(absl::Span<const uint8_t> file, const ImageRegion&,
                                      Image& image) {
  GifReader reader(file);
  GG_ASSIGN_OR_RETURN(const StoredImage canvas, reader.ReadHeader());
  const GifImageDesc& frame = reader.gif->Image;
  const ColorMapObject* palette = frame.ColorMap ? frame.ColorMap : reader.gif->SColorMap;
  if (palette == nullptr) return absl::DataLossError("corrupt GIF file: no palette");
  Reshape(image, canvas.width, canvas.height, reader.transparent < 0 ? 3 : 4);

  // Like Pillow, surrounds the frame with transparency or colour 0, not the background colour.
  std::vector<uint8_t> indices(PixelCount(image),
                               static_cast<uint8_t>(std::max(reader.transparent, 0)));
  constexpr int kFirstRow[] = {0, 4, 2, 1}, kRowStep[] = {8, 8, 4, 2};
  for (int pass = 0; pass < (frame.Interlace ? 4 : 1); ++pass) {
    for (int y = kFirstRow[pass]; y < frame.Height; y += frame.Interlace ? kRowStep[pass] : 1) {
      uint8_t* row = indices.data() + int64_t{frame.Top + y} * canvas.width + frame.Left;
      GG_RETURN_IF_ERROR(reader.Check(DGifGetLine(reader.gif, row, frame.Width)));
    }
  }
  uint8_t* to = image.pixels.data();
  for (const int index : indices) {
    const bool visible = index != reader.transparent;
    if (visible && index >= palette->ColorCount) {
      return absl::DataLossError("corrupt GIF file: a pixel's colour is not in the palette");
    }
    std::memcpy(to, &palette->Colors[visible ? index : 0], 3);
    if (image.channels == 4) to[3] = visible ? 255 : 0;
    to += image.channels;
  }
  return ImageRegion{0, 0, image.width, image.height};
}

}  // namespace gg
