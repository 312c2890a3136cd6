// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/format.h"

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/first_names.h"
#include "core/utf8.h"
#include "ggctl/jobfile/text.h"

namespace gg {

std::string ShortDuration(double seconds) {
  if (!(seconds >= 0) || seconds > 1e12) return "<unknown>";
  const int64_t s = static_cast<int64_t>(seconds);
  if (s < 60) return absl::StrCat(s, "s");
  if (s < 3600) return absl::StrFormat("%dm%02ds", s / 60, s % 60);
  if (s < 86400) return absl::StrFormat("%dh%02dm", s / 3600, s % 3600 / 60);
  return absl::StrFormat("%dd%dh", s / 86400, s % 86400 / 3600);
}

std::string Percent(double fraction, int digits) {
  return absl::StrFormat("%.*f%%", digits, fraction * 100);
}

std::string FormatBytes(double bytes) {
  constexpr const char* kUnits[] = {"B", "kB", "MB", "GB", "TB", "PB"};
  size_t unit = 0;
  while (bytes >= 1000 && unit + 1 < std::size(kUnits)) {
    bytes /= 1000;
    ++unit;
  }
  const int digits = unit == 0 ? 0 : bytes < 10 ? 2 : 1;
  return absl::StrFormat("%.*f %s", digits, bytes, kUnits[unit]);
}

std::string Thousands(double value) {
  std::string digits = absl::StrFormat("%.0f", value);
  for (int64_t i = static_cast<int64_t>(digits.size()) - 3; i > (digits[0] == '-' ? 1 : 0);
       i -= 3) {
    digits.insert(static_cast<size_t>(i), ",");
  }
  return digits;
}

std::string Table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<int> widths;
  const auto shown = [](const std::string& cell) {
    return cell.empty() ? std::string("<none>") : Printable(cell);
  };
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], TerminalColumns(shown(row[i])));
  }
  std::string out;
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      absl::StrAppend(&out, shown(row[i]));
      if (i + 1 < row.size())
        out.append(static_cast<size_t>(widths[i] - TerminalColumns(shown(row[i])) + 2), ' ');
    }
    out += '\n';
  }
  return out;
}

std::string BareName(const std::string& given, absl::string_view kind) {
  absl::string_view name = given;
  if (!absl::ConsumePrefix(&name, absl::StrCat(kind, "/"))) {
    absl::ConsumePrefix(&name, absl::StrCat(kind, "s/"));
  }
  return std::string(name);
}

void SplitKind(std::string* kind, std::vector<std::string>* names) {
  const size_t slash = kind->find('/');
  if (slash == std::string::npos) return;
  names->insert(names->begin(), kind->substr(slash + 1));
  kind->resize(slash);
}

std::string Listed(const std::vector<std::string>& names) {
  constexpr size_t kNamesShown = 4;
  return FirstNames(names, kNamesShown);
}

bool ParseTimeout(const std::string& text, absl::Duration* out) {
  double seconds = 0;
  if (absl::SimpleAtod(text, &seconds)) {
    if (!std::isfinite(seconds)) return false;
    *out = absl::Seconds(seconds);
  } else if (!absl::ParseDuration(text, out)) {
    return false;
  }
  return *out >= absl::ZeroDuration() && *out < absl::InfiniteDuration();
}

absl::StatusOr<absl::Duration> ParseTimeOption(absl::string_view option, const std::string& text,
                                               absl::string_view example) {
  absl::Duration time;
  if (ParseTimeout(text, &time)) return time;
  return absl::InvalidArgumentError(
      absl::StrCat(option, ": expected a time such as ", example, ", got \"", text, "\""));
}

std::string Wrapped(absl::string_view text, int indent, int width) {
  const std::string margin(static_cast<size_t>(indent), ' ');
  std::string out, line;
  for (const absl::string_view word : absl::StrSplit(Printable(text), ' ', absl::SkipEmpty())) {
    if (!line.empty() && indent + TerminalColumns(line) + 1 + TerminalColumns(word) > width) {
      absl::StrAppend(&out, margin, line, "\n");
      line.clear();
    }
    absl::StrAppend(&line, line.empty() ? "" : " ", word);
  }
  if (!line.empty()) absl::StrAppend(&out, margin, line, "\n");
  return out;
}

std::vector<std::string> JobStateNames() {
  const auto* const states = gossipgrad::v1::JobState_descriptor();
  std::vector<std::string> names;
  for (int i = 0; i < states->value_count(); ++i) {
    const auto state = static_cast<gossipgrad::v1::JobState>(states->value(i)->number());
    if (state != gossipgrad::v1::JOB_STATE_UNSPECIFIED) names.push_back(StateName(state));
  }
  return names;
}

}  // namespace gg
