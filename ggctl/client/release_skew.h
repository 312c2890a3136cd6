// SPDX-License-Identifier: Apache-2.0
//
// Which releases of ggctl and of the coordinator are meant to work together (docs/upgrading.md).
// Thread-safety: pure function.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_RELEASE_SKEW_H_
#define GOSSIPGRAD_GGCTL_CLIENT_RELEASE_SKEW_H_

#include <cstdint>
#include <cstdlib>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace gg {

// Of two "MAJOR.MINOR.REST": the same major release, and one minor release apart at most. Other text goes with itself alone.
inline bool ReleasesGoTogether(absl::string_view a, absl::string_view b) {
  using Release = std::pair<absl::string_view, absl::string_view>;
  const Release of_a = absl::StrSplit(a, '.'), of_b = absl::StrSplit(b, '.');
  int32_t minor_a = 0, minor_b = 0;
  if (!absl::SimpleAtoi(of_a.second, &minor_a) || !absl::SimpleAtoi(of_b.second, &minor_b))
    return a == b;
  return of_a.first == of_b.first && std::abs(int64_t{minor_a} - minor_b) <= 1;
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_RELEASE_SKEW_H_
