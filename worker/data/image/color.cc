// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/color.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "worker/data/image/clones.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

// ITU-R BT.601, in Pillow's fixed point.
int Luminance(const uint8_t* rgb) {
  return (rgb[0] * 19595 + rgb[1] * 38470 + rgb[2] * 7471 + 0x8000) >> 16;
}

uint8_t Blend(int base, int value, float factor) {
  const float blended = static_cast<float>(base) + factor * static_cast<float>(value - base);
  return static_cast<uint8_t>(std::min(std::max(blended, 0.0f), 255.0f));
}

void BlendWithLevel(int level, float factor, Image& image) {
  std::array<uint8_t, 256> table;
  for (size_t i = 0; i < table.size(); ++i) table[i] = Blend(level, static_cast<int>(i), factor);
  for (uint8_t& value : image.pixels) value = table[value];
}

GG_PIXEL_CLONES void BlendWithGray(uint8_t* rgb, size_t count, float factor) {
  for (size_t i = 0; i < count; ++i, rgb += 3) {
    const int gray = Luminance(rgb);
    for (int c = 0; c < 3; ++c) rgb[c] = Blend(gray, rgb[c], factor);
  }
}

int MeanLuminance(const Image& image) {
  const size_t count = PixelCount(image);
  uint64_t sum = 0;
  for (size_t i = 0; i < count; ++i) {
    sum += static_cast<uint64_t>(image.channels == 1 ? image.pixels[i]
                                                     : Luminance(&image.pixels[3 * i]));
  }
  return static_cast<int>((2 * sum + count) / (2 * count));
}

// Through 8-bit HSV. The mix of float and double is Pillow's: another one moves some hues by a
// level, which is up to 6 levels of a channel.
void ShiftHue(uint8_t* rgb, int shift) {
  const int value = std::max({rgb[0], rgb[1], rgb[2]});
  const auto chroma = static_cast<float>(value - std::min({rgb[0], rgb[1], rgb[2]}));
  if (chroma == 0) return;
  const auto below = [&](int c) { return static_cast<float>(value - rgb[c]) / chroma; };
  const float sixths = rgb[0] == value   ? below(2) - below(1)
                       : rgb[1] == value ? static_cast<float>(2.0 + below(0) - below(2))
                                         : static_cast<float>(4.0 + below(1) - below(0));
  const double wrapped = sixths / 6.0 + 1.0;
  const auto turns = static_cast<float>(wrapped >= 1 ? wrapped - 1 : wrapped);
  const int hue = (static_cast<int>(turns * 255.0) + shift) & 255;
  const double saturation = static_cast<int>(chroma / static_cast<float>(value) * 255.0) / 255.0;

  const int sector = hue * 6 / 255;
  const double within = hue * 6 % 255 / 255.0;
  const auto level = [&](double drop) {
    return static_cast<uint8_t>(value * (1 - saturation * drop) + 0.5);
  };
  const uint8_t levels[] = {static_cast<uint8_t>(value), level(1), level(within),
                            level(1 - within)};
  static constexpr int kLevelOf[6][3] = {{0, 3, 1}, {2, 0, 1}, {1, 0, 3},
                                         {1, 2, 0}, {3, 1, 0}, {0, 1, 2}};
  for (int c = 0; c < 3; ++c) rgb[c] = levels[kLevelOf[sector % 6][c]];
}

GG_PIXEL_CLONES void NormalizeStrided(const uint8_t* __restrict in, size_t stride, size_t count,
                                      float scale, float shift, float* __restrict out) {
  // Constant strides let the compiler vectorise.
  if (stride == 1) {
    for (size_t i = 0; i < count; ++i) out[i] = static_cast<float>(in[i]) * scale + shift;
  } else if (stride == 3) {
    for (size_t i = 0; i < count; ++i) out[i] = static_cast<float>(in[3 * i]) * scale + shift;
  } else {
    for (size_t i = 0; i < count; ++i) out[i] = static_cast<float>(in[stride * i]) * scale + shift;
  }
}

}  // namespace

void ApplyJitter(const JitterStep& step, Image& image) {
  switch (step.kind) {
    case JitterKind::kBrightness:
      return BlendWithLevel(0, step.factor, image);
    case JitterKind::kContrast:
      return BlendWithLevel(MeanLuminance(image), step.factor, image);
    case JitterKind::kSaturation:
      if (image.channels == 3) BlendWithGray(image.pixels.data(), PixelCount(image), step.factor);
      return;
    case JitterKind::kHue:
      if (image.channels != 3) return;
      for (size_t i = 0; i < image.pixels.size(); i += 3) {
        ShiftHue(&image.pixels[i], static_cast<int>(step.factor * 255.0));
      }
      return;
  }
}

void ToGrayscale(Image& image) {
  uint8_t* const pixels = image.pixels.data();
  for (size_t i = 0, count = PixelCount(image); i < count; ++i) {
    pixels[i] = static_cast<uint8_t>(Luminance(pixels + 3 * i));
  }
  Reshape(image, image.width, image.height, 1);
}

void CompositeAlpha(Image& image) {
  constexpr int64_t kMaxLuminanceOnWhite = 192;
  uint8_t* const pixels = image.pixels.data();
  const size_t count = PixelCount(image);
  int64_t excess = 0;
  for (size_t i = 0; i < count; ++i) {
    excess += pixels[4 * i + 3] * (Luminance(pixels + 4 * i) - kMaxLuminanceOnWhite);
  }
  const int background = excess > 0 ? 0 : 255;
  for (size_t i = 0; i < count; ++i) {
    const int alpha = pixels[4 * i + 3];
    for (size_t c = 0; c < 3; ++c) {
      pixels[3 * i + c] = static_cast<uint8_t>(
          (pixels[4 * i + c] * alpha + background * (255 - alpha) + 127) / 255);
    }
  }
  Reshape(image, image.width, image.height, 3);
}

void InvertedCmykToRgb(Image& image) {
  uint8_t* const pixels = image.pixels.data();
  for (size_t i = 0, count = PixelCount(image); i < count; ++i) {
    const int white = pixels[4 * i + 3];
    for (size_t c = 0; c < 3; ++c) {
      const int ink = 255 - pixels[4 * i + c];
      pixels[3 * i + c] = static_cast<uint8_t>(white - (ink * white + 127) / 255);
    }
  }
  Reshape(image, image.width, image.height, 3);
}

void NormalizeChannel(const Image& image, int channel, float scale, float shift, float* out) {
  NormalizeStrided(image.pixels.data() + channel, static_cast<size_t>(image.channels),
                   PixelCount(image), scale, shift, out);
}

void NormalizePlane(const uint8_t* in, size_t count, float scale, float shift, float* out) {
  NormalizeStrided(in, 1, count, scale, shift, out);
}

}  // namespace gg
