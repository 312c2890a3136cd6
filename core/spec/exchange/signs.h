// SPDX-License-Identifier: Apache-2.0
//
// The sizes of sign-mean that workers, tuner and simulator share. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGNS_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGNS_H_

#include <algorithm>
#include <cstdint>

namespace gg {

// All others connect only to the owners, which keeps them within the bound on links.
inline constexpr int kMaxSignOwners = 16;
// Anchor, drift and own message, in bytes for each parameter, where the weights are.
inline constexpr double kSignStateBytes = 6.5;

constexpr int SignOwners(int workers) {
  return workers <= kMaxSignOwners + 1 ? workers : kMaxSignOwners;
}

// The smallest tensors travel as bfloat16, up to so many values.
constexpr uint64_t MaxExactValues(uint64_t parameters) {
  return std::max<uint64_t>(4096, parameters / 100);
}

// An estimate for one hop of the whole model: a scale for each block, a few blocks with zeros, and
// half of the values that may be exact.
constexpr double SignBytes(double parameters) {
  const double exact = std::min(
      parameters, static_cast<double>(MaxExactValues(static_cast<uint64_t>(parameters))) / 2);
  return 2 * exact + (parameters - exact) * 1.125 / 8;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGNS_H_
