// SPDX-License-Identifier: Apache-2.0
#include "core/log_text.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "core/control_characters.h"

namespace gg {
namespace {

std::string LogEscaped(absl::string_view text) {
  return EscapeUnicodeControls(absl::Utf8SafeCEscape(text));
}

}  // namespace

std::string LogLineOf(absl::string_view text) {
  for (const char c : text) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) return LogEscaped(text);
  }
  return EscapeUnicodeControls(text);
}

void AppendLogField(absl::string_view key, absl::string_view value, std::string* line) {
  const bool one_word = !value.empty() && value.find_first_of(" \"=") == absl::string_view::npos;
  absl::StrAppend(line, " ", key, "=");
  if (one_word) {
    absl::StrAppend(line, LogLineOf(value));
  } else {
    absl::StrAppend(line, "\"", LogEscaped(value), "\"");
  }
}

}  // namespace gg
