// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "ggctl/commands/completion_scripts.h"
#include "ggctl/commands/verb.h"

namespace gg {

Action AddCompletion(CLI::App& app) {
  auto shell = std::make_shared<std::string>();
  app.add_option("shell", *shell,
                 "Shell to print the script for; its first lines explain how to load it")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  return [shell](Session& session) {
    *session.out << (*shell == "bash"  ? kBashCompletion
                     : *shell == "zsh" ? kZshCompletion
                                       : kFishCompletion);
    return ExitCode::kOk;
  };
}

}  // namespace gg
