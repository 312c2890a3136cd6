// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/environment.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "core/spec/scalar_text.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr size_t kMaxExpandedBytes = 1 << 20;
constexpr int kMaxNestedDefaults = 8;
constexpr char kLiteralAdvice[] = "write $$ for a literal $";

// Removes the variable's name at the start of `text`; "" if there is none.
std::string TakeVariableName(absl::string_view& text) {
  if (text.empty() || absl::ascii_isdigit(static_cast<unsigned char>(text[0]))) return "";
  std::string name(text.begin(), std::find_if(text.begin(), text.end(), [](unsigned char c) {
                     return !absl::ascii_isalnum(c) && c != '_';
                   }));
  text.remove_prefix(name.size());
  return name;
}

// The offset of the '}' that closes a brace opened before `text`; npos if there is none.
size_t ClosingBrace(absl::string_view text) {
  int depth = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '{') ++depth;
    if (text[i] == '}' && depth-- == 0) return i;
  }
  return absl::string_view::npos;
}

absl::StatusOr<std::string> ExpandNested(absl::string_view text, const VariableLookup& lookup,
                                         int depth);

absl::StatusOr<std::string> RequiredVariable(const std::string& name,
                                             const VariableLookup& lookup) {
  std::string value = lookup(name);
  if (!value.empty()) return value;
  return absl::InvalidArgumentError(absl::StrCat("environment variable ", name,
                                                 " is not set or is empty; set it, write ${", name,
                                                 ":-DEFAULT}, or ", kLiteralAdvice));
}

// Removes the reference at the start of `text`, which is a '$', and returns its value.
absl::StatusOr<std::string> TakeReference(absl::string_view& text, const VariableLookup& lookup,
                                          int depth) {
  const absl::string_view reference = text;
  text.remove_prefix(1);
  if (absl::ConsumePrefix(&text, "$")) return "$";
  if (!absl::StartsWith(text, "{") && !absl::StartsWith(text, "(")) {
    const std::string name = TakeVariableName(text);
    if (name.empty()) return "$";
    return RequiredVariable(name, lookup);
  }
  if (absl::ConsumePrefix(&text, "{")) {
    const std::string name = TakeVariableName(text);
    if (!name.empty() && absl::ConsumePrefix(&text, "}")) return RequiredVariable(name, lookup);
    if (!name.empty() && absl::ConsumePrefix(&text, ":-") && depth < kMaxNestedDefaults) {
      if (const size_t end = ClosingBrace(text); end != absl::string_view::npos) {
        const absl::string_view fallback = text.substr(0, end);
        text.remove_prefix(end + 1);
        if (std::string value = lookup(name); !value.empty()) return value;
        return ExpandNested(fallback, lookup, depth + 1);
      }
    }
  }
  return absl::InvalidArgumentError(absl::StrCat("expected ${NAME} or ${NAME:-DEFAULT}, got ",
                                                 QuotedValue(reference), "; ", kLiteralAdvice));
}

absl::StatusOr<std::string> ExpandNested(absl::string_view text, const VariableLookup& lookup,
                                         int depth) {
  std::string out;
  for (size_t at; (at = text.find('$')) != absl::string_view::npos;) {
    absl::StrAppend(&out, text.substr(0, at));
    text.remove_prefix(at);
    GG_ASSIGN_OR_RETURN(const std::string value, TakeReference(text, lookup, depth));
    out += value;
    if (out.size() > kMaxExpandedBytes)
      return absl::InvalidArgumentError("its variables expand to more than 1 MiB");
  }
  return absl::StrCat(out, text);
}

}  // namespace

std::string ProcessVariable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? "" : value;
}

absl::StatusOr<std::string> ExpandVariables(absl::string_view text, const VariableLookup& lookup) {
  return ExpandNested(text, lookup, 0);
}

std::string EscapeVariables(absl::string_view text) {
  return absl::StrReplaceAll(text, {{"$", "$$"}});
}

absl::StatusOr<std::string> ExpandHome(const std::string& path, const VariableLookup& lookup) {
  if (!absl::StartsWith(path, "~")) return path;
  if (path.size() > 1 && path[1] != '/') {
    return absl::InvalidArgumentError(
        absl::StrCat("only ~/ stands for a home directory, got ", QuotedValue(path),
                     "; write the full path, or ./~ for a name that begins with ~"));
  }
  const std::string home = lookup("HOME");
  if (home.empty()) {
    return absl::InvalidArgumentError(
        "~ needs the environment variable HOME, which is not set; write the full path");
  }
  return home + path.substr(1);
}

}  // namespace gg
