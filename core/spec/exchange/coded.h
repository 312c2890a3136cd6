// SPDX-License-Identifier: Apache-2.0
//
// The values of spec.exchange.encoding that select the coded all-reduce (docs/algorithms/coded.md).
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_CODED_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_CODED_H_

#include "absl/strings/string_view.h"

namespace gg {

// Returns the bits of a value in one hop, or 0 for any other encoding.
inline int CodedBits(absl::string_view encoding) {
  if (encoding == "coded1") return 1;
  if (encoding == "coded2") return 2;
  if (encoding == "coded4") return 4;
  return encoding == "coded8" ? 8 : 0;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_CODED_H_
