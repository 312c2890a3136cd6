// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/quantity.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/spec/scalar_text.h"

namespace gg::simulator {
namespace {

// Spellings are separated by '|'.
using Units = std::initializer_list<std::pair<absl::string_view, double>>;

std::optional<double> FindUnit(absl::string_view unit, Units units) {
  for (const auto& [spellings, factor] : units) {
    for (const absl::string_view spelling : absl::StrSplit(spellings, '|')) {
      if (absl::EqualsIgnoreCase(unit, spelling)) return factor;
    }
  }
  return std::nullopt;
}

// Takes k, M, G, T or P, or Ki, Mi and so on, off the front of `unit`.
double ConsumeMultiple(absl::string_view& unit) {
  constexpr absl::string_view kPrefixes = "kmgtp";
  const size_t at = unit.empty() ? kPrefixes.npos : kPrefixes.find(absl::ascii_tolower(unit[0]));
  if (at == kPrefixes.npos) return 1;
  unit.remove_prefix(1);
  return std::pow(absl::ConsumePrefix(&unit, "i") ? 1024 : 1000, at + 1);
}

std::optional<double> BandwidthUnit(absl::string_view unit) {
  const double multiple = ConsumeMultiple(unit);
  // Only the case of a lone b tells bits from bytes, so "GBPS" is neither.
  for (const absl::string_view bytes : {"B/s", "B/sec", "Bps"}) {
    if (unit == bytes) return multiple;
  }
  if (unit.size() > 1 && unit[0] == 'B' && !FindUnit(unit.substr(1, 1), {{"i|y|e", 1}})) {
    return std::nullopt;
  }
  const std::optional<double> bytes =
      FindUnit(unit, {{"bit/s|bits/s|bit/sec|bits/sec|bit|bits|bps|b/s|b/sec|bE", 1.0 / 8},
                      {"byte/s|bytes/s|byte/sec|bytes/sec", 1}});
  return bytes ? std::optional(*bytes * multiple) : std::nullopt;
}

std::optional<double> FactorOf(absl::string_view unit, Quantity quantity) {
  constexpr double kDay = 86400;
  switch (quantity) {
    case Quantity::kNumber:
      return FindUnit(unit,
                      {{"", 1}, {"k", 1e3}, {"m|million", 1e6}, {"b|g|billion", 1e9}, {"t", 1e12}});
    case Quantity::kShare:
      return FindUnit(unit, {{"", 1}, {"%", 0.01}});
    case Quantity::kFactor:
      return FindUnit(unit, {{"|x|\u00d7", 1}});
    case Quantity::kDuration:
      return FindUnit(unit, {{"ns|nanoseconds", 1e-9},
                             {"us|\u00b5s|\u03bcs|usec|microsecond|microseconds", 1e-6},
                             {"ms|msec|millisecond|milliseconds", 1e-3},
                             {"s|sec|secs|second|seconds", 1},
                             {"m|min|mins|minute|minutes", 60},
                             {"h|hr|hrs|hour|hours", 3600},
                             {"d|day|days", kDay},
                             {"w|week|weeks", 7 * kDay},
                             {"month|months", 30 * kDay},
                             {"y|year|years", 365 * kDay}});
    case Quantity::kBandwidth:
      return BandwidthUnit(unit);
    case Quantity::kFlops: {
      const double multiple = ConsumeMultiple(unit);
      return FindUnit(unit, {{"|flop/s|flops|flops/s|flop|f", multiple}});
    }
  }
  return std::nullopt;
}

absl::string_view ExampleOf(Quantity quantity) {
  switch (quantity) {
    case Quantity::kNumber:
      return "a number such as 250 or 25.6M";
    case Quantity::kShare:
      return "a share such as 5% or 0.05";
    case Quantity::kFactor:
      return "a factor such as 1.5";
    case Quantity::kDuration:
      return "a time with its unit, such as 50 us, 0.2 s or 30 days";
    case Quantity::kBandwidth:
      return "a bandwidth with its unit, such as 10 Gbit/s or 1.25 GB/s";
    case Quantity::kFlops:
      return "a speed such as 5 TFLOP/s";
  }
  return "";
}

}  // namespace

absl::StatusOr<double> ParseQuantity(absl::string_view text, Quantity quantity) {
  // With the no-break spaces that come along from web pages.
  const std::string spaced = absl::StrReplaceAll(text, {{"\u00a0", " "}, {"\u202f", " "}});
  const absl::string_view whole = absl::StripAsciiWhitespace(spaced);
  const size_t end = std::min(whole.size(), whole.find_first_not_of("0123456789.,_+-eE"));
  const absl::StatusOr<double> number = ParseFloat(whole.substr(0, end));
  const std::string unit = absl::StrReplaceAll(whole.substr(end), {{" ", ""}});
  if (number.ok() && *number == 0 && unit.empty()) return 0.0;
  const std::optional<double> factor = FactorOf(unit, quantity);
  if (number.ok() && factor && std::isfinite(*number * *factor)) return *number * *factor;
  return absl::InvalidArgumentError(absl::StrCat(
      "expected ", ExampleOf(quantity), ", got ", QuotedValue(text),
      absl::StrContains(text, ',') ? "; write decimals with a point, and no other separator" : ""));
}

}  // namespace gg::simulator
