// SPDX-License-Identifier: Apache-2.0
//
// The sizes of gossip with fresh partners that tuner and simulator share.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_FRESH_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_FRESH_H_

#include "absl/strings/string_view.h"

namespace gg {

// What a worker sends to each fresh partner in a step, in bytes for each parameter.
struct FreshBytes {
  double state = 0;   // The weights and both moments travel while the step computes.
  double update = 0;  // The update follows the optimizer, so nothing hides it.
};

// Returns an estimate for an optimizer with two moments that trains from scratch. In int8, small
// updates beside large weights, as in fine-tuning, add a byte to the state.
inline FreshBytes FreshBytesOf(absl::string_view encoding) {
  if (encoding == "int8") return {.state = 17.2 / 8, .update = 4.25 / 8};
  const double value = encoding == "bf16" || encoding == "fp16" ? 2 : 4;
  return {.state = 3 * value, .update = value == 2 ? 4.25 / 8 : value};
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_FRESH_H_
