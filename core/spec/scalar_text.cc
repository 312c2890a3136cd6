// SPDX-License-Identifier: Apache-2.0
#include "core/spec/scalar_text.h"

#include <charconv>
#include <cmath>
#include <limits>
#include <system_error>
#include <type_traits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "core/spec/data_paths.h"

namespace gg {
namespace {

// A number's text, taken apart but not yet checked.
struct Numeral {
  bool negative = false;
  int base = 10;
  std::string digits;  // without the sign, the base's prefix and '_' between digits
};

Numeral SplitNumeral(absl::string_view text) {
  Numeral numeral;
  text = absl::StripAsciiWhitespace(text);
  numeral.negative = absl::ConsumePrefix(&text, "-");
  if (!numeral.negative) absl::ConsumePrefix(&text, "+");
  for (const auto& [prefix, base] : {std::pair("0x", 16), std::pair("0o", 8), std::pair("0b", 2)}) {
    if (absl::StartsWithIgnoreCase(text, prefix)) numeral.base = base;
  }
  if (numeral.base != 10) text.remove_prefix(2);
  const auto digit_at = [&](size_t i) {
    return i < text.size() && absl::ascii_isxdigit(static_cast<unsigned char>(text[i]));
  };
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '_' || i == 0 || !digit_at(i - 1) || !digit_at(i + 1)) numeral.digits += text[i];
  }
  return numeral;
}

bool AllDigits(absl::string_view text) {
  return text.find_first_not_of("0123456789") == absl::string_view::npos;
}

bool LooksOctal(const Numeral& numeral) {
  return numeral.base == 10 && numeral.digits.size() > 1 && numeral.digits[0] == '0' &&
         AllDigits(numeral.digits);
}

// "60.000" is sixty thousand in much of Europe.
bool LooksGrouped(absl::string_view digits) {
  const size_t point = digits.find('.');
  return point >= 1 && point <= 3 && digits[0] != '0' && digits.substr(point) == ".000";
}

// from_chars that must take all of `text`.
template <typename T, typename Format>
std::errc ReadAll(absl::string_view text, T& value, Format format) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, format);
  return end == text.data() + text.size() ? error : std::errc::invalid_argument;
}

// Without the sign; nullopt if it is no finite number.
std::optional<double> MagnitudeOf(const Numeral& numeral) {
  if (numeral.base != 10) {
    uint64_t whole = 0;
    if (ReadAll(numeral.digits, whole, numeral.base) != std::errc()) return std::nullopt;
    return static_cast<double>(whole);
  }
  double value = 0;
  if (ReadAll(numeral.digits, value, std::chars_format::general) != std::errc() ||
      !std::isfinite(value) || std::signbit(value)) {
    return std::nullopt;
  }
  return value;
}

absl::Status Unexpected(absl::string_view wanted, absl::string_view text,
                        absl::string_view advice = "") {
  return absl::InvalidArgumentError(absl::StrCat("expected ", wanted, ", got ", QuotedValue(text),
                                                 advice.empty() ? "" : "; ", advice));
}

constexpr char kOctalAdvice[] = "write it without leading zeros";

// Moves the word at the start of `text` into `word`, without its quotes.
absl::Status TakeWord(absl::string_view& text, bool in_list, std::string& word) {
  char quote = 0;
  for (; !text.empty(); text.remove_prefix(1)) {
    const char c = text[0];
    const bool escapes = c == '\\' && text.size() > 1 &&
                         (quote == 0 || (quote == '"' && absl::StrContains("\"\\$`\n", text[1])));
    if (escapes) {
      text.remove_prefix(1);
      if (text[0] != '\n') word += text[0];
    } else if (quote != 0 && c == quote) {
      quote = 0;
    } else if (quote != 0) {
      word += c;
    } else if (c == '"' || c == '\'') {
      quote = c;
    } else if (absl::ascii_isspace(static_cast<unsigned char>(c)) || (in_list && c == ',')) {
      break;
    } else if (!in_list && (absl::StrContains("|&;<>()`", c) || (c == '#' && word.empty()))) {
      return absl::InvalidArgumentError(absl::StrCat(
          "no shell runs the command, so ", QuotedValue(text.substr(0, 1)),
          " has no meaning; put it in quotes, or start a shell: [sh, -c, \"COMMAND\"]"));
    } else {
      word += c;
    }
  }
  if (quote == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a quote is not closed; close it, or write a list: [python, train.py, \"it's\"]");
}

}  // namespace

template <typename T>
absl::StatusOr<T> ParseInteger(absl::string_view text, absl::string_view wanted) {
  constexpr double kMaxExact = 9007199254740992.0;  // 2^53
  const Numeral numeral = SplitNumeral(text);
  if (LooksOctal(numeral)) return Unexpected(wanted, text, kOctalAdvice);
  if (LooksGrouped(numeral.digits)) return Unexpected(wanted, text, "write it without the point");
  uint64_t magnitude = 0;
  const std::errc error = ReadAll(numeral.digits, magnitude, numeral.base);
  if (error == std::errc::invalid_argument) {
    const std::optional<double> value = MagnitudeOf(numeral);
    if (!value.has_value() || std::floor(*value) != *value) return Unexpected(wanted, text);
    if (*value >= kMaxExact) return Unexpected(wanted, text, "write all its digits");
    magnitude = static_cast<uint64_t>(*value);
  }
  const bool negative = numeral.negative && (magnitude > 0 || error != std::errc());
  if (negative && std::is_unsigned_v<T>) return Unexpected(wanted, text);
  const uint64_t limit = static_cast<uint64_t>(std::numeric_limits<T>::max()) + (negative ? 1 : 0);
  if (error == std::errc::result_out_of_range || magnitude > limit) {
    return absl::InvalidArgumentError(
        absl::StrCat(QuotedValue(text), negative ? " is too small" : " is too large"));
  }
  return static_cast<T>(negative ? 0 - magnitude : magnitude);
}

template absl::StatusOr<int64_t> ParseInteger(absl::string_view, absl::string_view);
template absl::StatusOr<uint64_t> ParseInteger(absl::string_view, absl::string_view);

absl::StatusOr<double> ParseFloat(absl::string_view text, absl::string_view wanted) {
  const Numeral numeral = SplitNumeral(text);
  if (LooksOctal(numeral)) return Unexpected(wanted, text, kOctalAdvice);
  const std::optional<double> magnitude = MagnitudeOf(numeral);
  if (!magnitude.has_value()) return Unexpected(wanted, text);
  return numeral.negative ? -*magnitude : *magnitude;
}

std::optional<bool> BoolOfWord(absl::string_view text) {
  const std::string word = absl::AsciiStrToLower(absl::StripAsciiWhitespace(text));
  if (word == "true" || word == "yes" || word == "on" || word == "y") return true;
  if (word == "false" || word == "no" || word == "off" || word == "n") return false;
  return std::nullopt;
}

absl::StatusOr<bool> ParseBool(absl::string_view text) {
  if (const std::optional<bool> value = BoolOfWord(text)) return *value;
  if (text == "1" || text == "0") return text == "1";
  return Unexpected("true or false", text);
}

std::string QuotedValue(absl::string_view text) {
  constexpr size_t kShown = 60;
  return absl::StrCat("\"", MaskUrlSecrets(text).substr(0, kShown),
                      text.size() > kShown ? "..." : "", "\"");
}

absl::StatusOr<std::vector<std::string>> ParseWords(absl::string_view text) {
  text = absl::StripAsciiWhitespace(text);
  const bool in_list = absl::ConsumePrefix(&text, "[");
  if (in_list && !absl::ConsumeSuffix(&text, "]"))
    return absl::InvalidArgumentError("list opened with '[' is not closed with ']'");
  std::vector<std::string> words;
  while (!(text = absl::StripLeadingAsciiWhitespace(text)).empty()) {
    if (absl::ConsumePrefix(&text, "\\\n")) continue;
    if (absl::Status taken = TakeWord(text, in_list, words.emplace_back()); !taken.ok())
      return taken;
    text = absl::StripLeadingAsciiWhitespace(text);
    if (in_list && !text.empty() && !absl::ConsumePrefix(&text, ",")) {
      return absl::InvalidArgumentError(absl::StrCat("expected a comma before ", QuotedValue(text),
                                                     "; put a word with spaces in quotes"));
    }
  }
  return words;
}

absl::StatusOr<std::vector<std::string>> ParseCommand(absl::string_view text) {
  const std::string lines = absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
  text = absl::StripLeadingAsciiWhitespace(lines);
  if (absl::StartsWith(text, "[")) return ParseWords(text);
  std::vector<std::string> words;
  absl::string_view further_line;  // It is set from a line break to the next flag.
  while (!text.empty()) {
    if (absl::ConsumePrefix(&text, "\\\n")) continue;
    if (absl::ascii_isspace(static_cast<unsigned char>(text[0]))) {
      if (text[0] == '\n' && !words.empty()) further_line = text.substr(1, text.find('\n', 1) - 1);
      text.remove_prefix(1);
      continue;
    }
    if (absl::StartsWith(text, "\\ ") || absl::StartsWith(text, "\\\t")) {
      return absl::InvalidArgumentError(
          "a backslash before a space does not continue the line; remove the space, and in YAML "
          "write `command: |`, which keeps line breaks");
    }
    std::string& word = words.emplace_back();
    if (absl::Status taken = TakeWord(text, /*in_list=*/false, word); !taken.ok()) return taken;
    if (word.size() > 1 && word[0] == '-') further_line = "";
    if (further_line.empty() || absl::StrContains(word, '=')) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the line ", QuotedValue(absl::StripAsciiWhitespace(further_line)),
                     " would become arguments of the line before it; to run both, write "
                     "[sh, -c, \"FIRST && SECOND\"]; to continue a line, end it with a backslash"));
  }
  return words;
}

std::string WordsText(const std::vector<std::string>& words) {
  const auto append = [](std::string* out, const std::string& word) {
    if (!word.empty() && word.find_first_of(" \t\n\v\f\r,'\"\\") == std::string::npos) {
      out->append(word);
    } else {
      absl::StrAppend(out, "\"", absl::StrReplaceAll(word, {{"\\", "\\\\"}, {"\"", "\\\""}}), "\"");
    }
  };
  return absl::StrCat("[", absl::StrJoin(words, ", ", append), "]");
}

}  // namespace gg
