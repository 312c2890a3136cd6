// SPDX-License-Identifier: Apache-2.0
// tests/data compares the pixels with Pillow's.
#include "worker/data/image/image.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <png.h>
#include <webp/encode.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <utility>

#include "tests/unit/worker/data/image/image_files.h"

namespace gg::image_files {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Bytes Webp(const Image& rgb) {
  uint8_t* memory = nullptr;
  const size_t bytes =
      WebPEncodeLosslessRGB(rgb.pixels.data(), rgb.width, rgb.height, 3 * rgb.width, &memory);
  Bytes file(memory, memory + bytes);
  WebPFree(memory);
  return file;
}

Bytes RgbaPng(const Bytes& row) {
  png_image png{};
  png.version = PNG_IMAGE_VERSION;
  png.width = static_cast<png_uint_32>(row.size() / 4);
  png.height = 1;
  png.format = PNG_FORMAT_RGBA;
  Bytes file(1000);
  png_alloc_size_t bytes = file.size();
  EXPECT_TRUE(png_image_write_to_memory(&png, file.data(), &bytes, 0, row.data(), 0, nullptr));
  file.resize(bytes);
  return file;
}

// A seed of the fuzzer.
Bytes Seed(const std::string& name) {
  const char* directory = std::getenv("GG_TESTDATA");
  std::ifstream file(std::string(directory ? directory : "tests/fuzz/corpus/image") + "/" + name);
  EXPECT_TRUE(file.is_open()) << name;
  return {std::istreambuf_iterator<char>(file), {}};
}

Bytes PixelsOf(const Bytes& file, const ImageRegion& region) {
  Image image;
  EXPECT_EQ(DecodeImage(file, region, image), absl::OkStatus());
  return image.pixels;
}

std::string ErrorOf(const Bytes& file) {
  Image image;
  const absl::Status status = DecodeImage(file, {0, 0, 1, 1}, image);
  EXPECT_EQ(status.code(), absl::StatusCode::kDataLoss);
  return std::string(status.message());
}

TEST(ImageTest, LosslessFormatsRoundTrip) {
  const Image image = Noise(13, 7);
  EXPECT_EQ(PixelsOf(Png(image), {0, 0, 13, 7}), image.pixels);
  EXPECT_EQ(PixelsOf(Webp(image), {0, 0, 13, 7}), image.pixels);
  EXPECT_THAT(PixelsOf(Png({1, 1, 1, {9}}), {0, 0, 1, 1}), ElementsAre(9, 9, 9));
  EXPECT_EQ(ProbeImage(Png(image))->extension, "png");
  EXPECT_EQ(ProbeImage(Webp(image))->extension, "webp");
  EXPECT_EQ(ProbeImage(Jpeg(image))->extension, "jpg");
  EXPECT_FALSE(EncodePng(Noise(2, 2, 2)).ok());
}

TEST(ImageTest, JpegRegionsEqualTheWholeImage) {
  Rng rng(1, "regions");
  const auto below = [&](int n) { return static_cast<int>(rng.Below(static_cast<uint64_t>(n))); };
  for (const auto& sampling :
       {std::pair(1, 1), {2, 1}, {1, 2}, {2, 2}, {4, 1}, {1, 4}, {4, 2}, {3, 1}}) {
    for (uint8_t orientation = 1; orientation <= 8; ++orientation) {
      const Bytes file = Jpeg(Noise(83, 70), orientation, [&](jpeg_compress_struct& info) {
        info.comp_info[0].h_samp_factor = sampling.first;
        info.comp_info[0].v_samp_factor = sampling.second;
        if (orientation % 2 == 0) jpeg_simple_progression(&info);
        if (orientation % 3 == 0) info.restart_interval = 2;
      });
      const ImageInfo info = ProbeImage(file).value();
      ASSERT_EQ(info.width, orientation >= 5 ? 70 : 83);
      const Bytes whole = PixelsOf(file, {0, 0, info.width, info.height});
      for (int top = 0; top < info.height; ++top) {
        const int left = below(info.width);
        const ImageRegion region{left, top, 1 + below(info.width - left),
                                 1 + below(info.height - top)};
        Bytes expected;
        for (int y = top; y < top + region.height; ++y) {
          std::copy_n(whole.begin() + 3 * (y * info.width + left), 3 * region.width,
                      std::back_inserter(expected));
        }
        ASSERT_EQ(PixelsOf(file, region), expected)
            << sampling.first << "x" << sampling.second << ", orientation " << +orientation
            << ", top " << top;
      }
    }
  }
}

TEST(ImageTest, TransparencyKeepsDarkAndLightShapes) {
  EXPECT_THAT(PixelsOf(RgbaPng({0, 0, 0, 255, 0, 0, 0, 0}), {0, 0, 2, 1}),
              ElementsAre(0, 0, 0, 255, 255, 255));
  const Bytes light = RgbaPng({255, 255, 255, 255, 255, 255, 255, 0});
  EXPECT_THAT(PixelsOf(light, {0, 0, 2, 1}), ElementsAre(255, 255, 255, 0, 0, 0));
  EXPECT_THAT(PixelsOf(light, {1, 0, 1, 1}), ElementsAre(0, 0, 0));
}

TEST(ImageTest, TruncationBelowTheRegionIsFound) {
  for (Bytes file : {Jpeg(Noise(64, 64)), Png(Noise(64, 64)), Webp(Noise(64, 64))}) {
    file.resize(file.size() - 50);
    EXPECT_THAT(ErrorOf(file), HasSubstr("truncated"));
  }
}

TEST(ImageTest, VerdictOnCorruptFilesIsSilentAndIndependentOfTheRegion) {
  const Image noise = Noise(40, 48);
  Rng rng(1, "corruption");
  Image image;
  ::testing::internal::CaptureStderr();
  for (const Bytes& valid :
       {Jpeg(noise), Jpeg(noise, 1, [](auto& info) { info.restart_interval = 1; }),
        Jpeg(noise, 1, [](auto& info) { jpeg_simple_progression(&info); }), Png(noise), Webp(noise),
        Seed("same.bmp"), Seed("same.gif"), Seed("same.ppm"), Seed("same.tiff"), Seed("jpeg.tiff"),
        Seed("group4.tiff")}) {
    for (int i = 0; i < 500; ++i) {
      Bytes file = valid;
      file[rng.Below(file.size())] = i % 2 == 0 ? 0xff : static_cast<uint8_t>(rng.NextU32());
      const absl::StatusOr<ImageInfo> info = ProbeImage(file);
      if (!info.ok() || info->width * info->height > 100'000) continue;
      const absl::Status whole = DecodeImage(file, {0, 0, info->width, info->height}, image);
      EXPECT_EQ(DecodeImage(file, {0, 0, 1, 1}, image), whole);
      EXPECT_EQ(DecodeImage(file, {info->width - 1, info->height - 1, 1, 1}, image), whole);
    }
  }
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "");
}

TEST(ImageTest, SizeIsCheckedFromTheHeader) {
  Bytes file = Jpeg(Noise(8, 8));
  const Bytes frame = {0xff, 0xc0};
  std::fill_n(std::search(file.begin(), file.end(), frame.begin(), frame.end()) + 5, 4, 0x40);
  EXPECT_THAT(ErrorOf(file), HasSubstr("16448 x 16448 pixels"));
  EXPECT_FALSE(ProbeImage(file).ok());
}

TEST(ImageTest, BmpGifTiffAndPpmAgreeAndNeedAllTheirPixels) {
  const Bytes ppm = Seed("same.ppm"), expected(ppm.end() - 9 * 7 * 3, ppm.end());
  for (const std::string extension : {"bmp", "gif", "tiff", "ppm"}) {
    Bytes file = Seed("same." + extension);
    EXPECT_TRUE(HasImageSignature({file.data(), 32}));
    EXPECT_EQ(ProbeImage(file)->extension, extension);
    EXPECT_EQ(PixelsOf(file, {0, 0, 9, 7}), expected);
    for (file.resize(file.size() - 2); file.size() >= 32; file.pop_back()) {
      ASSERT_THAT(ErrorOf(file), HasSubstr("truncated")) << extension << " " << file.size();
    }
  }
}

TEST(ImageTest, PixelLimitHoldsForBmpGifAndTiff) {
  const auto error = [](Bytes file, size_t width_byte, size_t height_byte) {
    file[width_byte] = file[height_byte] = 0x40;
    return ErrorOf(file);
  };
  EXPECT_THAT(error(Seed("same.bmp"), 19, 23), HasSubstr("16393 x 16391 pixels"));
  EXPECT_THAT(error(Seed("same.gif"), 7, 9), HasSubstr("16393 x 16391 pixels"));
  EXPECT_THAT(error(Seed("same.tiff"), 19, 31), HasSubstr("16393 x 16391 pixels"));
}

TEST(ImageTest, TextHasNoSignature) {
  for (const std::string text : {"", "BM", "BMW,Audi,Fiat,Ford,Opel,Seat", "P6", "P6 is a class",
                                 "P6 1\nP7 2\n", "P5 # five", "P600 1 2 3\n", "GIF files", "II*"}) {
    EXPECT_FALSE(HasImageSignature(Bytes(text.begin(), text.end()))) << text;
  }
}

TEST(ImageTest, ScansAreBounded) {
  std::vector<jpeg_scan_info> scans;
  for (int component = 0; component < 3; ++component) {
    for (int k = 0; k < 64; ++k) scans.push_back({1, {component}, k, k, 0, 0});
  }
  const Bytes file = Jpeg(Noise(8, 8), 1, [&](jpeg_compress_struct& info) {
    info.scan_info = scans.data();
    info.num_scans = static_cast<int>(scans.size());
  });
  EXPECT_THAT(ErrorOf(file), HasSubstr("more than 100 scans"));
}

TEST(ImageTest, OtherContentIsNamed) {
  const auto error = [](const std::string& text) { return ErrorOf({text.begin(), text.end()}); };
  EXPECT_EQ(error(""), "empty file");
  EXPECT_THAT(error("GIF89a"), HasSubstr("GIF"));
  EXPECT_THAT(error("....ftypheic"), HasSubstr("HEIC"));
  EXPECT_THAT(error("\n<!DOCTYPE HTML>"), HasSubstr("HTML"));
  EXPECT_THAT(error("version https://git-lfs.github.com/spec/v1"), HasSubstr("git lfs pull"));
  EXPECT_EQ(error("RIFF"), "not a JPEG, PNG, WebP, BMP, GIF, TIFF, PGM or PPM file");
}

TEST(ImageTest, RegionOutsideTheImageIsRefused) {
  Image image;
  EXPECT_TRUE(absl::IsInvalidArgument(DecodeImage(Png(Noise(4, 4)), {2, 0, 3, 1}, image)));
}

}  // namespace
}  // namespace gg::image_files
