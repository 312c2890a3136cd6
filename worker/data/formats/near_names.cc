// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/near_names.h"

#include <cstddef>

#include "absl/strings/match.h"

namespace gg {
namespace {

// Of the first character of UTF-8 text, which may be empty or invalid.
absl::string_view FirstCharacter(absl::string_view text) {
  size_t length = 1;
  while (length < text.size() && (static_cast<unsigned char>(text[length]) & 0xC0) == 0x80)
    ++length;
  return text.substr(0, length);
}

// Accents, Hangul's vowels and finals, and the kana voicing marks. UTF-8 sorts by code point.
bool IsCombiningMark(absl::string_view c) {
  return (c >= "\u0300" && c <= "\u036F") || (c >= "\u1160" && c <= "\u11FF") || c == "\u3099" ||
         c == "\u309A";
}

struct MarkedLetter {
  absl::string_view bytes;
  bool has_marks = false;
};

MarkedLetter TakeLetter(absl::string_view& text) {
  const size_t base = FirstCharacter(text).size();
  size_t length = base;
  while (IsCombiningMark(FirstCharacter(text.substr(length)))) {
    length += FirstCharacter(text.substr(length)).size();
  }
  const MarkedLetter letter = {text.substr(0, length), length > base};
  text.remove_prefix(length);
  return letter;
}

}  // namespace

bool AreNearNames(absl::string_view a, absl::string_view b) {
  while (!a.empty() && !b.empty()) {
    const MarkedLetter x = TakeLetter(a), y = TakeLetter(b);
    const bool composed = x.has_marks != y.has_marks && x.bytes.size() > 1 && y.bytes.size() > 1;
    if (!composed && !absl::EqualsIgnoreCase(x.bytes, y.bytes)) return false;
  }
  return a.empty() && b.empty();
}

}  // namespace gg
