// SPDX-License-Identifier: Apache-2.0
//
// Names that a user would take for the same. Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NEAR_NAMES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NEAR_NAMES_H_

#include "absl/strings/string_view.h"

namespace gg {

// Whether they differ at most in ASCII letter case and in Unicode normalisation. It is a guess for
// messages: a letter with combining marks matches any one character outside ASCII.
bool AreNearNames(absl::string_view a, absl::string_view b);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NEAR_NAMES_H_
