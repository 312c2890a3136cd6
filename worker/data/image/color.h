// SPDX-License-Identifier: Apache-2.0
//
// Operations on the colours of an image, in place. Jitter and grey round as torchvision does on
// Pillow images (ImageEnhance, the modes L and HSV).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_IMAGE_COLOR_H_
#define GOSSIPGRAD_WORKER_DATA_IMAGE_COLOR_H_

#include <cstddef>

#include "worker/data/image/image.h"

namespace gg {

// In the order of spec.data.transform.color_jitter.
enum class JitterKind { kBrightness, kContrast, kSaturation, kHue };

struct JitterStep {
  JitterKind kind = JitterKind::kBrightness;
  float factor = 1;  // kHue: turns, from -0.5 to 0.5
};

// `image` has 1 or 3 channels.
void ApplyJitter(const JitterStep& step, Image& image);

// RGB becomes one channel.
void ToGrayscale(Image& image);

// RGBA becomes RGB, on white; on black if the alpha-weighted mean luminance is above 192, so that
// light shapes survive too.
void CompositeAlpha(Image& image);

// CMYK, with 255 for no ink, to RGB as Pillow converts it.
void InvertedCmykToRgb(Image& image);

// Writes one channel of `image` to `out` as value * scale + shift.
void NormalizeChannel(const Image& image, int channel, float scale, float shift, float* out);
// The same for `count` adjacent values.
void NormalizePlane(const uint8_t* in, size_t count, float scale, float shift, float* out);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_IMAGE_COLOR_H_
