// SPDX-License-Identifier: Apache-2.0
#include "core/spec/param_patterns.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"

namespace gg {
namespace {

// Enough to see how they are spelt: a large network has hundreds.
constexpr size_t kParametersNamed = 12;

}  // namespace

bool PatternMatches(absl::string_view pattern, absl::string_view name) {
  // Where the last '*' stands, and how much of the name it has been given so far.
  size_t p = 0, n = 0, star = absl::string_view::npos, taken = 0;
  while (n < name.size()) {
    if (p < pattern.size() && pattern[p] == '*') {
      star = p++;
      taken = n;
    } else if (p < pattern.size() && (pattern[p] == '?' || pattern[p] == name[n])) {
      ++p;
      ++n;
    } else if (star != absl::string_view::npos) {
      p = star + 1;
      n = ++taken;
    } else {
      return false;
    }
  }
  while (p < pattern.size() && pattern[p] == '*') ++p;
  return p == pattern.size();
}

absl::StatusOr<std::vector<double>> ValuesByPattern(const std::map<std::string, double>& patterns,
                                                    double otherwise,
                                                    absl::Span<const absl::string_view> names) {
  std::vector<double> values(names.size(), otherwise);
  std::vector<absl::string_view> by(names.size());  // the pattern that has set each
  std::vector<std::pair<absl::string_view, double>> longest_first(patterns.begin(), patterns.end());
  std::stable_sort(longest_first.begin(), longest_first.end(),
                   [](const auto& a, const auto& b) { return a.first.size() > b.first.size(); });
  for (const auto& [pattern, value] : longest_first) {
    bool matches = false;
    for (size_t i = 0; i < names.size(); ++i) {
      if (!PatternMatches(pattern, names[i])) continue;
      matches = true;
      if (pattern.size() < by[i].size()) continue;
      if (pattern.size() == by[i].size() && value != values[i]) {
        return absl::InvalidArgumentError(
            absl::StrCat("\"", by[i], "\" and \"", pattern, "\" are of equal length and give ",
                         names[i], " two values; make the one that should win longer"));
      }
      by[i] = pattern;
      values[i] = value;
    }
    // Running statistics are no parameters, and freezing them asks for what holds anyway.
    if (matches || (value == 0 && absl::StrContains(pattern, "running_"))) continue;
    return absl::InvalidArgumentError(absl::StrCat("\"", pattern,
                                                   "\" matches no parameter; the parameters are ",
                                                   FirstNames(names, kParametersNamed)));
  }
  return values;
}

}  // namespace gg
