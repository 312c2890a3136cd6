// SPDX-License-Identifier: Apache-2.0
//
// Inputs of golden cases: the same numbers as `fill` of scripts/goldens/tensors.py makes, so that files need not hold them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_FILL_H_
#define GOSSIPGRAD_KERNELS_CHECK_FILL_H_

#include <cstddef>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

// Uniform within `bound` of `centre`: a hash of the name and the index.
void Fill(absl::string_view name, float bound, absl::Span<float> values, float centre = 0);
std::vector<float> Filled(absl::string_view name, size_t count, float bound = 1.0f,
                          float centre = 0);

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_CHECK_FILL_H_
