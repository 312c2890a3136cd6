// SPDX-License-Identifier: Apache-2.0
//
// Characters that act on a terminal instead of showing as text.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_CONTROL_CHARACTERS_H_
#define GOSSIPGRAD_CORE_CONTROL_CHARACTERS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/utf8.h"

namespace gg {

// `character` is one valid UTF-8 character.
inline uint32_t CodePointOf(absl::string_view character) {
  uint32_t code = static_cast<uint8_t>(character[0]);
  if (character.size() > 1) code &= 0x7FU >> character.size();
  for (const char c : character.substr(1)) code = code << 6 | (static_cast<uint8_t>(c) & 0x3FU);
  return code;
}

// C0, DEL, C1, the line and paragraph separators, and Unicode's Bidi_Control characters.
inline bool IsControlCharacter(uint32_t code) {
  return code < 0x20 || (code >= 0x7F && code <= 0x9F) || code == 0x061C || code == 0x200E ||
         code == 0x200F || (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
}

// Writes the control characters above C0 as \uXXXX. JSON writers and C escaping let them through.
inline std::string EscapeUnicodeControls(absl::string_view text) {
  std::string out;
  while (!text.empty()) {
    const size_t length = Utf8CharacterLength(text);
    const absl::string_view character = text.substr(0, std::max<size_t>(1, length));
    text.remove_prefix(character.size());
    const uint32_t code = length == 0 ? 0 : CodePointOf(character);
    if (code >= 0x20 && IsControlCharacter(code)) {
      absl::StrAppend(&out, "\\u", absl::Hex(code, absl::kZeroPad4));
    } else {
      absl::StrAppend(&out, character);
    }
  }
  return out;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_CONTROL_CHARACTERS_H_
