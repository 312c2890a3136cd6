// SPDX-License-Identifier: Apache-2.0
//
// The options that a command declares itself. Newer CLI11 lists those of its parents as well.
// Thread-safety: pure function. The pointers belong to `command`.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_OWN_OPTIONS_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_OWN_OPTIONS_H_

#include <CLI/CLI.hpp>
#include <vector>

namespace gg {

inline std::vector<const CLI::Option*> OwnOptions(const CLI::App& command) {
  std::vector<const CLI::Option*> options = command.get_options();
  if (const CLI::App* parent = command.get_parent()) {
    for (const CLI::Option* inherited : parent->get_options()) std::erase(options, inherited);
  }
  return options;
}

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_OWN_OPTIONS_H_
