// SPDX-License-Identifier: Apache-2.0
//
// What PyTorch computed, in double precision, for cases that have names: scripts/goldens-pytorch writes the files and describes
// them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_GOLDEN_H_
#define GOSSIPGRAD_TESTS_SUPPORT_GOLDEN_H_

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "kernels/check/error.h"
#include "kernels/device.h"

namespace gg {

struct GoldenTensor {
  size_t count, stride;
  double norm, projection;
  std::vector<double> values;  // every stride-th
};
using GoldenCase =
    std::map<std::string, GoldenTensor>;  // by name of the tensor: "y", "dx0", "dweight"

// The cases of a file by name; empty, with a message on stderr, where it is missing or cannot be read.
std::map<std::string, GoldenCase> ReadGoldens(const std::string& path);

// The largest difference, and that of the projection in proportion to the norm, whichever is worse; both relative to the
// largest wanted value, at least `least_scale`: what is smaller is lost against the terms of its own sum. Infinite where a
// value is NaN or the size differs.
double ErrorAgainst(const GoldenTensor& want, ConstFlat got, double least_scale = kLeastScale);

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_GOLDEN_H_
