// SPDX-License-Identifier: Apache-2.0
//
// Values as people read them, and tables. Those that documents have too are in proto/json/text.h.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_FORMAT_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_FORMAT_H_

#include <algorithm>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "proto/json/text.h"

namespace gg {

// "42s", "3m12s", "5h04m", "3d2h"; negative = "<unknown>".
std::string ShortDuration(double seconds);

// "90.3%".
std::string Percent(double fraction, int digits = 1);

// Share of step time spent waiting for partners of the exchange, from a message that has both shares:
// what was waited, without its part for the sample ring.
template <typename Message>
double ExposedRatio(const Message& message) {
  return std::max(0.0, message.comm_wait_ratio() - message.ring_wait_ratio());
}

// Three or so significant digits, with the unit's prefix: "1.23 MB", "456 B".
std::string FormatBytes(double bytes);

// "12,345".
std::string Thousands(double value);

// "10s", "1m30s", or plain seconds: finite, 0 or more. False for anything else.
bool ParseTimeout(const std::string& text, absl::Duration* out);

// The value of `option`: kInvalidArgument names it, with `example`.
absl::StatusOr<absl::Duration> ParseTimeOption(absl::string_view option, const std::string& text,
                                               absl::string_view example);

// Columns two spaces apart, the last one not padded; an empty cell shows "<none>", and control
// characters in a cell '?'. The first row is the head.
std::string Table(const std::vector<std::vector<std::string>>& rows);

// "a, b, c, d and 7 more".
std::string Listed(const std::vector<std::string>& names);

// The name in "job/NAME" or "worker/NAME", the form that verbs print, or `given` as it is.
std::string BareName(const std::string& given, absl::string_view kind = "job");

// Takes "job/NAME" in one word apart: `*kind` becomes "job", and NAME the first of `*names`.
void SplitKind(std::string* kind, std::vector<std::string>* names);

// Printable(`text`), broken at spaces to lines of at most `width` columns, each after `indent` spaces.
std::string Wrapped(absl::string_view text, int indent, int width);

// Of all states that a job can have.
std::vector<std::string> JobStateNames();

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_FORMAT_H_
