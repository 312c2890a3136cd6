// SPDX-License-Identifier: Apache-2.0
//
// The manual page of a command line, in the language of man(7).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_MAN_PAGE_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_MAN_PAGE_H_

#include <string>

#include "absl/strings/string_view.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

// All verbs with their options, exit codes, variables and files.
std::string ManPage(const CLI::App& ggctl, absl::string_view version);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_MAN_PAGE_H_
