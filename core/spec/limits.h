// SPDX-License-Identifier: Apache-2.0
//
// Limits that more than one set of rules of this folder goes by. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_LIMITS_H_
#define GOSSIPGRAD_CORE_SPEC_LIMITS_H_

#include <cmath>
#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"

namespace gg::limits {

// Of one job: what docs/benchmarks/scale.md has measured.
inline constexpr int kMaxWorkers = 10000;
inline constexpr size_t kMostPathBytes = 4096;
// What a worker holds in memory of a synthetic set, a byte a value (kMostSplitBytes of its readers), and of an mlp, four
// bytes a weight.
inline constexpr double kMostSyntheticBytes = 64.0 * (1 << 30);
inline constexpr double kMostWeightBytes = 16.0 * (1 << 30);

inline bool IsPath(const std::string& path) {
  return path.size() <= kMostPathBytes && path.find('\0') == std::string::npos;
}

inline std::string GiB(double bytes) {
  return absl::StrCat(std::llround(bytes / (1 << 30)), " GiB");
}

}  // namespace gg::limits

#endif  // GOSSIPGRAD_CORE_SPEC_LIMITS_H_
