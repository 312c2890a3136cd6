// SPDX-License-Identifier: Apache-2.0
//
// Parameters that an op must have and the model has not, as the scale and shift of PyTorch's BatchNorm(affine=False): no optimizer
// moves them. Their name says so, because names are what graphs, arenas, checkpoints and written files all keep.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_FIXED_PARAMETERS_H_
#define GOSSIPGRAD_CORE_FIXED_PARAMETERS_H_

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace gg {

// No attribute of a Python module has a colon.
inline constexpr absl::string_view kFixedSuffix = ":fixed";

inline bool IsFixedParameter(absl::string_view name) {
  return absl::EndsWith(name, kFixedSuffix);
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_FIXED_PARAMETERS_H_
