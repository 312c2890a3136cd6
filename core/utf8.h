// SPDX-License-Identifier: Apache-2.0
//
// Characters in bytes that others wrote, by the tables of utf8proc.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_UTF8_H_
#define GOSSIPGRAD_CORE_UTF8_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace gg {

// Length of the valid character at the start of `text`, 0 if there is none (RFC 3629).
size_t Utf8CharacterLength(absl::string_view text);

// Returns the code point at the start of `text`, or -1 if there is no valid character.
int32_t CodePointOf(absl::string_view text);

// `text` with '?' for each byte that belongs to no character: messages of protobuf carry no others.
std::string ValidUtf8(absl::string_view text);

// Returns `text` in Unicode's composed form (NFC), so that an accent compares equal however it was
// stored. Text that is not UTF-8 is returned unchanged.
std::string NormalizedUtf8(absl::string_view text);
// Does the same, and puts the letters into lower case.
std::string LowerCaseUtf8(absl::string_view text);

// Returns the columns that `text` takes on a terminal: two for most East Asian characters, none for
// a combining accent, and one for an invalid byte.
int TerminalColumns(absl::string_view text);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_UTF8_H_
