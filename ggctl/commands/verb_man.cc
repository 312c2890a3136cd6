// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>

#include "ggctl/commands/man_page.h"
#include "ggctl/commands/verb.h"

namespace gg {

Action AddMan(CLI::App& app) {
  return [&app](Session& session) {
    *session.out << ManPage(*app.get_parent(), GG_VERSION) << std::flush;
    if (session.out_terminal.is_terminal) session.Hint("read it with: ggctl man | man -l -");
    return ExitCode::kOk;
  };
}

}  // namespace gg
