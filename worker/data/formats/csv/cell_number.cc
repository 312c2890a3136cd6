// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/cell_number.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

constexpr size_t kMaxNumberBytes = 64;
constexpr absl::string_view kCurrencySigns[] = {"US$", "R$",  "$",   "€",   "£",   "¥",  "₹",
                                                "₩",   "₽", "USD", "EUR", "GBP", "CHF"};

std::optional<double> PlainNumber(absl::string_view text) {
  double value = 0;
  const auto is_plain = [](char c) {
    return absl::ascii_isdigit(c) || c == '.' || c == 'e' || c == 'E' || c == '+' || c == '-';
  };
  if (!std::ranges::all_of(text, is_plain) || !absl::SimpleAtod(text, &value) ||
      std::abs(value) > std::numeric_limits<float>::max()) {
    return std::nullopt;
  }
  return value;
}

// "1,234,567", or as in India "12,34,567".
bool AreThousands(absl::string_view digits, char separator) {
  const std::vector<absl::string_view> groups = absl::StrSplit(digits, separator);
  if (groups[0].size() > 3 || absl::StartsWith(digits, "0") || groups.back().size() != 3)
    return false;
  for (size_t i = 0; i < groups.size(); ++i) {
    const bool fits =
        i == 0 || groups[i].size() == 3 || (groups[i].size() == 2 && separator == ',');
    if (!fits || !IsDigits(groups[i])) return false;
  }
  return true;
}

std::optional<double> UnsignedNumber(absl::string_view text, char decimal_mark) {
  const absl::string_view whole = text.substr(0, text.find(decimal_mark));
  std::string plain(whole);
  const size_t separator = whole.find_first_of(".,' ");
  if (separator != whole.npos) {
    if (!AreThousands(whole, whole[separator])) return std::nullopt;
    std::erase(plain, whole[separator]);
  }
  if (whole.size() < text.size()) plain += "." + std::string(text.substr(whole.size() + 1));
  return PlainNumber(plain);
}

// Removes signs and units from both ends of `text`. Returns the factor that they stand for.
double TakeSignsAndUnits(absl::string_view& text) {
  double factor = 1;
  const auto take_sign = [&] {
    text = absl::StripAsciiWhitespace(text);
    if (factor < 0 || absl::ConsumePrefix(&text, "+")) return;
    const bool bracketed = absl::StartsWith(text, "(") && absl::EndsWith(text, ")");
    if (bracketed) text = text.substr(1, text.size() - 2);
    if (bracketed || absl::ConsumePrefix(&text, "-") || absl::ConsumeSuffix(&text, "-"))
      factor = -1;
  };
  absl::ConsumePrefix(&text, "'");  // A spreadsheet's mark of a number that is kept as text.
  take_sign();
  for (const absl::string_view sign : kCurrencySigns) {
    if (!absl::ConsumePrefix(&text, sign) && !absl::ConsumeSuffix(&text, sign)) continue;
    take_sign();
    break;
  }
  if (absl::ConsumeSuffix(&text, "%")) factor /= 100;
  text = absl::StripAsciiWhitespace(text);
  return factor;
}

}  // namespace

CellNumber ParseCellNumber(absl::string_view cell) {
  if (cell.empty() || cell.size() > kMaxNumberBytes) return {};
  // Nearly all cells are plain, and only three digits after a point may be thousands.
  const size_t point = cell.find('.');
  if (point == cell.npos || point + 4 != cell.size()) {
    if (const std::optional<double> value = PlainNumber(cell))
      return {value, point == cell.npos ? value : std::nullopt};
  }
  const std::string ascii = absl::StrReplaceAll(
      cell, {{"\u2212", "-"}, {"\u2013", "-"}, {"\u202F", " "}, {"\u2009", " "}, {"\u2019", "'"}});
  absl::string_view text = ascii;
  const double factor = TakeSignsAndUnits(text);
  if (absl::StartsWith(text, "-") || absl::StartsWith(text, "+")) return {};
  CellNumber number = {UnsignedNumber(text, '.'), UnsignedNumber(text, ',')};
  if (number.with_point) *number.with_point *= factor;
  if (number.with_comma) *number.with_comma *= factor;
  return number;
}

std::optional<double> TruthValueOf(absl::string_view cell) {
  if (absl::EqualsIgnoreCase(cell, "true") || absl::EqualsIgnoreCase(cell, "yes")) return 1;
  if (absl::EqualsIgnoreCase(cell, "false") || absl::EqualsIgnoreCase(cell, "no")) return 0;
  return std::nullopt;
}

}  // namespace gg
