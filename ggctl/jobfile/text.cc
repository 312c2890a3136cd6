// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/text.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_replace.h"
#include "core/control_characters.h"
#include "core/utf8.h"

namespace gg {
namespace {

bool IsAllowedControl(char c) {
  return c == '\t' || c == '\n' || c == '\r';
}

std::string Shown(absl::string_view text, bool keep_lines) {
  std::string out;
  for (size_t i = 0; i < text.size();) {
    const size_t length = std::max<size_t>(1, Utf8CharacterLength(text.substr(i)));
    const absl::string_view character = text.substr(i, length);
    const uint8_t c = static_cast<uint8_t>(character[0]);
    i += length;
    if (c == '\n' && keep_lines) {
      out += '\n';
    } else if (c == '\n' || c == '\t') {
      out += ' ';
    } else if (IsControlCharacter(CodePointOf(character))) {
      out += '?';
    } else {
      out.append(character.data(), character.size());
    }
  }
  return out;
}

}  // namespace

std::string Printable(absl::string_view text) {
  return Shown(text, false);
}

std::string PrintableLines(absl::string_view text) {
  return Shown(text, true);
}

size_t FirstBadByte(absl::string_view text) {
  for (size_t i = 0; i < text.size();) {
    const uint8_t c = static_cast<uint8_t>(text[i]);
    if ((c < 0x20 || c == 0x7F) && !IsAllowedControl(text[i])) return i;
    const size_t length = Utf8CharacterLength(text.substr(i));
    if (length == 0) return i;
    i += length;
  }
  return absl::string_view::npos;
}

std::string WithoutLoneCr(absl::string_view text) {
  return absl::StrReplaceAll(text, {{"\r\n", "\r\n"}, {"\r", "\n"}});
}

size_t CountCharacters(absl::string_view text) {
  return static_cast<size_t>(std::count_if(
      text.begin(), text.end(), [](char c) { return (static_cast<uint8_t>(c) & 0xC0) != 0x80; }));
}

Position PositionOf(absl::string_view text, size_t offset) {
  const absl::string_view before = text.substr(0, offset);
  const size_t line_start =
      before.rfind('\n') == absl::string_view::npos ? 0 : before.rfind('\n') + 1;
  return {static_cast<int>(std::count(before.begin(), before.end(), '\n')) + 1,
          static_cast<int>(CountCharacters(before.substr(line_start))) + 1};
}

absl::string_view LineOf(absl::string_view text, int line) {
  for (int i = 1; i < line; ++i) {
    const size_t end = text.find('\n');
    if (end == absl::string_view::npos) return "";
    text.remove_prefix(end + 1);
  }
  text = text.substr(0, text.find('\n'));
  if (!text.empty() && text.back() == '\r') text.remove_suffix(1);
  return text;
}

}  // namespace gg
