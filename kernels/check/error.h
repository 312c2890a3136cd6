// SPDX-License-Identifier: Apache-2.0
//
// The measure of error that all tolerances refer to.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_ERROR_H_
#define GOSSIPGRAD_KERNELS_CHECK_ERROR_H_

#include <algorithm>
#include <cmath>
#include <limits>

#include "kernels/device.h"

namespace gg {

// Smaller values are lost against the terms of their own sums.
inline constexpr double kLeastScale = 0.1;

// The largest difference, relative to the largest wanted value or kLeastScale. Infinite where a
// value is NaN or the sizes differ.
inline double ErrorAgainst(ConstFlat want, ConstFlat got) {
  if (got.size() != want.size()) return std::numeric_limits<double>::infinity();
  double scale = kLeastScale, error = 0;
  for (const float v : want) scale = std::max(scale, static_cast<double>(std::abs(v)));
  for (size_t i = 0; i < got.size(); ++i) {
    const double here = std::abs(static_cast<double>(got[i]) - want[i]) / scale;
    if (std::isnan(here)) return std::numeric_limits<double>::infinity();
    error = std::max(error, here);
  }
  return error;
}

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_CHECK_ERROR_H_
