// SPDX-License-Identifier: Apache-2.0
//
// Text and small pictures of known width on a terminal. Without `utf8` they are ASCII.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_CELLS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_CELLS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace gg {

// Cut at `columns`, without control characters.
std::string Fit(absl::string_view text, int columns);

// The same, filled with spaces.
std::string Padded(absl::string_view text, int columns);

// A bar of `cells` columns, full to `share`, 0 to 1; in ASCII it has brackets around it.
std::string ShareBar(double share, int cells, bool utf8);

// The course of `values` in at most `columns` characters, each the mean of its part: the highest of the line is the largest, the lowest
// the smallest. Values that are not finite are left out; where there are none is a space.
std::string Sparkline(const std::vector<double>& values, int columns, bool utf8);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_CELLS_H_
