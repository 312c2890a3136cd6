// SPDX-License-Identifier: Apache-2.0
#include "core/utf8.h"

#include <utf8proc.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

namespace gg {
namespace {

const uint8_t* Utf8Bytes(absl::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

// `map` may be null.
std::string ComposedUtf8(absl::string_view text, utf8proc_custom_func map) {
  uint8_t* result = nullptr;
  const ssize_t length = utf8proc_map_custom(Utf8Bytes(text), std::ssize(text), &result,
                                             UTF8PROC_COMPOSE, map, nullptr);
  const std::unique_ptr<uint8_t, decltype(&std::free)> owner(result, &std::free);
  return length < 0 ? std::string(text) : std::string(result, result + length);
}

}  // namespace

size_t Utf8CharacterLength(absl::string_view text) {
  int32_t code = 0;
  return std::max<ssize_t>(0, utf8proc_iterate(Utf8Bytes(text), std::ssize(text), &code));
}

int32_t CodePointOf(absl::string_view text) {
  int32_t code = -1;
  utf8proc_iterate(Utf8Bytes(text), std::ssize(text), &code);
  return code;
}

std::string ValidUtf8(absl::string_view text) {
  std::string out(text);
  for (size_t at = 0; at < out.size();) {
    const size_t length = Utf8CharacterLength(text.substr(at));
    if (length == 0) out[at] = '?';
    at += std::max<size_t>(1, length);
  }
  return out;
}

std::string NormalizedUtf8(absl::string_view text) {
  return ComposedUtf8(text, nullptr);
}

// Case folding would also merge different words, such as Maße and Masse.
std::string LowerCaseUtf8(absl::string_view text) {
  return ComposedUtf8(text, [](int32_t code, void* /*unused*/) { return utf8proc_tolower(code); });
}

int TerminalColumns(absl::string_view text) {
  // Composed, because utf8proc gives each part of a Hangul syllable a width of its own.
  const std::string composed = NormalizedUtf8(ValidUtf8(text));
  int columns = 0;
  for (absl::string_view rest = composed; !rest.empty();
       rest.remove_prefix(Utf8CharacterLength(rest))) {
    const int32_t code = CodePointOf(rest);
    // Terminals give a column to a spacing mark, such as a vowel sign of Devanagari.
    columns += utf8proc_category(code) == UTF8PROC_CATEGORY_MC ? 1 : utf8proc_charwidth(code);
  }
  return columns;
}

}  // namespace gg
