// SPDX-License-Identifier: Apache-2.0
#include "worker/data/image/resample.h"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstring>
#include <utility>

#include "worker/data/image/clones.h"
#include "worker/data/image/pixels.h"

namespace gg {
namespace {

// All channels of a pixel. Lanes beyond them hold the next pixel's values, and are overwritten.
using PixelLanes = float __attribute__((vector_size(kMaxResampleChannels * sizeof(float))));

// out = the weighted sum of `taps` rows of `count` bytes.
GG_PIXEL_CLONES void FilterRows(const uint8_t* __restrict rows, size_t count, const float* weights,
                                size_t taps, float* __restrict out) {
  size_t t = 2 - taps % 2;
  if (t == 1) {
    for (size_t i = 0; i < count; ++i) out[i] = weights[0] * rows[i];
  } else {
    for (size_t i = 0; i < count; ++i) out[i] = weights[0] * rows[i] + weights[1] * rows[count + i];
  }
  for (; t < taps; t += 2) {
    const float upper = weights[t], lower = weights[t + 1];
    if (upper == 0 && lower == 0) continue;
    const uint8_t* const pair = rows + t * count;
    for (size_t i = 0; i < count; ++i) out[i] += upper * pair[i] + lower * pair[count + i];
  }
}

[[gnu::always_inline]] inline void FilterPixels(const float* row, size_t channels, const int* first,
                                                const float* weights, size_t taps, size_t count,
                                                float* out) {
  for (size_t i = 0; i < count; ++i, weights += taps) {
    const float* const from = row + static_cast<size_t>(first[i]) * channels;
    PixelLanes sum = {0.5f, 0.5f, 0.5f, 0.5f};  // makes truncation round
    for (size_t t = 0; t < taps; ++t) {
      PixelLanes pixel;
      std::memcpy(&pixel, from + t * channels, sizeof(pixel));
      sum += pixel * weights[t];
    }
    std::memcpy(out + i * channels, &sum, sizeof(sum));
  }
}

// Filters along `row` into `count` pixels at `out`, by way of `sums`.
GG_PIXEL_CLONES void FilterColumns(const float* row, size_t channels, const int* first,
                                   const float* weights, size_t taps, size_t count,
                                   float* __restrict sums, uint8_t* __restrict out) {
  switch (taps) {  // a constant unrolls the inner loop
    case 1:
      FilterPixels(row, channels, first, weights, 1, count, sums);
      break;
    case 2:
      FilterPixels(row, channels, first, weights, 2, count, sums);
      break;
    case 3:
      FilterPixels(row, channels, first, weights, 3, count, sums);
      break;
    case 4:
      FilterPixels(row, channels, first, weights, 4, count, sums);
      break;
    default:
      FilterPixels(row, channels, first, weights, taps, count, sums);
  }
  for (size_t i = 0; i < count * channels; ++i) {
    out[i] = static_cast<uint8_t>(std::min(static_cast<int>(sums[i]), 255));
  }
}

}  // namespace

// Follows precompute_coeffs of Pillow's Resample.c.
void Resampler::Filter::Prepare(const AxisGeometry& axis) {
  const double scale = axis.box_size / static_cast<double>(axis.resized);
  const double support = axis.resized == axis.box_size ? 0.5 : std::max(scale, 1.0);
  const auto center = [&](int64_t at) { return (static_cast<double>(at) + 0.5) * scale; };
  const auto reach = [&](int64_t at) {
    return std::pair(std::max(static_cast<int>(center(at) - support + 0.5), 0),
                     std::min(static_cast<int>(center(at) + support + 0.5), axis.box_size));
  };

  // The part of the window that is not black.
  const int64_t begin = std::max<int64_t>(axis.window_start, 0);
  const int64_t end = std::min(axis.window_start + axis.window_size, axis.resized);
  const int low = begin < end ? reach(begin).first : 0;
  start = axis.box_start + low;
  size = begin < end ? reach(end - 1).second - low : 1;
  int widest = 1;
  for (int64_t at = begin; at < end; ++at)
    widest = std::max(widest, reach(at).second - reach(at).first);

  taps = static_cast<size_t>(widest);
  first.assign(static_cast<size_t>(axis.window_size), 0);
  weights.assign(first.size() * taps, 0.0f);
  for (int64_t at = begin; at < end; ++at) {
    const auto offset = static_cast<size_t>(at - axis.window_start);
    const size_t i = axis.flip ? first.size() - 1 - offset : offset;
    const auto [from, to] = reach(at);
    const auto tent = [&](int x) {
      return std::max(support - std::abs(x + 0.5 - center(at)), 0.0);
    };
    double total = 0;
    for (int x = from; x < to; ++x) total += tent(x);
    first[i] = std::min(from - low, size - widest);  // taps of weight 0 stay inside the region too
    for (int x = from; x < to; ++x) {
      weights[i * taps + static_cast<size_t>(x - low - first[i])] =
          static_cast<float>(tent(x) / total);
    }
  }
}

ImageRegion Resampler::Prepare(const Geometry& geometry) {
  x_.Prepare(geometry.x);
  y_.Prepare(geometry.y);
  return {x_.start, y_.start, x_.size, y_.size};
}

void Resampler::Run(const Image& region, Image& window) {
  assert(region.width == x_.size && region.height == y_.size);
  assert(region.channels <= kMaxResampleChannels);
  Reshape(window, static_cast<int>(x_.first.size()), static_cast<int>(y_.first.size()),
          region.channels);
  source_row_.resize(RowBytes(region) + kMaxResampleChannels);
  window_row_.resize(RowBytes(window) + kMaxResampleChannels);
  for (size_t y = 0; y < y_.first.size(); ++y) {
    FilterRows(&region.pixels[static_cast<size_t>(y_.first[y]) * RowBytes(region)],
               RowBytes(region), &y_.weights[y * y_.taps], y_.taps, source_row_.data());
    FilterColumns(source_row_.data(), static_cast<size_t>(region.channels), x_.first.data(),
                  x_.weights.data(), x_.taps, x_.first.size(), window_row_.data(),
                  &window.pixels[y * RowBytes(window)]);
  }
}

}  // namespace gg
