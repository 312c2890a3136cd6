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

// C0, DEL, C1, the line and paragraph separators, and Unicode's Bidi_Control characters. Also -1,
// which CodePointOf gives for an invalid byte.
inline bool IsControlCharacter(int32_t code) {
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
    const int32_t code = CodePointOf(character);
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
