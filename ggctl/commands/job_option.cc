// SPDX-License-Identifier: Apache-2.0
#include "ggctl/commands/job_option.h"

#include <CLI/CLI.hpp>

#include "ggctl/input/option_checks.h"

namespace gg {

void AddJobOption(CLI::App& app, std::string* job) {
  app.add_option("job", *job, "Job name or id, or job/NAME")->required()->check(RefuseNoName);
}

}  // namespace gg
