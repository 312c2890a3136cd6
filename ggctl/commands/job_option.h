// SPDX-License-Identifier: Apache-2.0
//
// The argument JOB of verbs that are about one job.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_COMMANDS_JOB_OPTION_H_
#define GOSSIPGRAD_GGCTL_COMMANDS_JOB_OPTION_H_

#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

// Its name or id, or job/NAME: BareName() makes the first two of the third. `*job` must outlive `app`.
void AddJobOption(CLI::App& app, std::string* job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_COMMANDS_JOB_OPTION_H_
