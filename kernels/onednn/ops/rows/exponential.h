// SPDX-License-Identifier: Apache-2.0
//
// exp and sigmoid without calls or branches, so that loops over them are vectorised. The relative
// error is below 3e-7, and NaN passes through. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_EXPONENTIAL_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_EXPONENTIAL_H_

#include <bit>
#include <cstdint>

namespace gg::onednn {

// 2^n e^r, with Taylor's series for |r| <= ln(2) / 2. Zero below -87.7 and infinity above 88.4.
[[gnu::always_inline]] inline float Exponential(float x) {
  x = x < -88.0f ? -88.0f : x;
  x = x > 89.0f ? 89.0f : x;
  // Adding this rounds to a whole number, whose last bits are then the biased exponent.
  constexpr float kRounder = 0x1.8p23f + 127;
  // ln(2) in two parts, of which the first has exact products with n.
  constexpr float kLog2High = 0x1.62ep-1f, kLog2Low = 3.19461849e-5f, kLog2OfE = 0x1.715476p0f;
  const float rounded = x * kLog2OfE + kRounder, n = rounded - kRounder;
  const float r = x - n * kLog2High - n * kLog2Low;
  float series = 1.0f / 720;
  series = series * r + 1.0f / 120;
  series = series * r + 1.0f / 24;
  series = series * r + 1.0f / 6;
  series = series * r + 0.5f;
  series = series * r + 1.0f;
  series = series * r + 1.0f;
  return series * std::bit_cast<float>(std::bit_cast<uint32_t>(rounded) << 23);
}

[[gnu::always_inline]] inline float Logistic(float x) {
  return 1.0f / (1.0f + Exponential(-x));
}

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ROWS_EXPONENTIAL_H_
