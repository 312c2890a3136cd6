// SPDX-License-Identifier: Apache-2.0
//
// Commands that people are to copy into a shell.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_SHELL_WORD_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_SHELL_WORD_H_

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "ggctl/jobfile/text.h"

namespace gg {

// `text` as one word of a POSIX shell: as it is, or in quotes where the shell would take it for something else.
inline std::string ShellWord(absl::string_view text) {
  const bool plain = !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("%+,-./:=@_", static_cast<char>(c));
  });
  if (plain) return std::string(text);
  // Shown as they are, control characters would be replaced, and the command would be another.
  if (Printable(text) != text) return absl::StrCat("$'", absl::CEscape(text), "'");
  return absl::StrCat("'", absl::StrReplaceAll(text, {{"'", "'\\''"}}), "'");
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_SHELL_WORD_H_
