// SPDX-License-Identifier: Apache-2.0
//
// Numbers and booleans as YAML 1.1 and 1.2 spell them, and commands. Errors are kInvalidArgument,
// with a message that completes "spec.x: ". Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_SCALAR_TEXT_H_
#define GOSSIPGRAD_CORE_SPEC_SCALAR_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

// 1000, +1000, 1_000, 0x3E8, 0o1750, 0b101, 1e3 or 1000.0. Refuses what has two readings: 010 (8 in
// YAML 1.1, 10 in 1.2) and 60.000 (60 or 60000). T is int64_t or uint64_t; `wanted` completes
// "expected ".
template <typename T>
absl::StatusOr<T> ParseInteger(absl::string_view text, absl::string_view wanted);

// A finite decimal number, or a whole number as above.
absl::StatusOr<double> ParseFloat(absl::string_view text, absl::string_view wanted = "a number");

// true, yes, on, y and their opposites, in any letter case; nullopt for other text.
std::optional<bool> BoolOfWord(absl::string_view text);
// The same, and 1 and 0.
absl::StatusOr<bool> ParseBool(absl::string_view text);

// The words of `python train.py --tag 'a b'` or `[python, train.py, --tag, 'a b']`, with the quotes
// and backslashes of a POSIX shell. Refuses what only a shell could run, such as pipes.
absl::StatusOr<std::vector<std::string>> ParseWords(absl::string_view text);
// The second of these forms.
std::string WordsText(const std::vector<std::string>& words);
// Splits one command as ParseWords does, and refuses a line that a shell would run as a second one.
// A further line must follow a backslash, or have only NAME=VALUE words before its first flag.
absl::StatusOr<std::vector<std::string>> ParseCommand(absl::string_view text);

// `text` in quotes for a message, cut if it is long.
std::string QuotedValue(absl::string_view text);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_SCALAR_TEXT_H_
