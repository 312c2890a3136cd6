// SPDX-License-Identifier: Apache-2.0
//
// Runs one part of the self-test as a child process, so that a crash or a hang ends only that part.
// Thread-safety: main thread only.
#ifndef GOSSIPGRAD_GGCTL_SELF_TEST_PART_PROCESS_H_
#define GOSSIPGRAD_GGCTL_SELF_TEST_PART_PROCESS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/self_test/part.h"

namespace gg {

// `environment` as of SpawnOptions. The process logs into `log_folder`, whose *.log files are read
// and removed afterwards. On return the process and its descendants are gone, unless a driver
// holds one. Nothing: the user has interrupted.
std::optional<PartOutput> RunPartProcess(const std::vector<std::string>& argv,
                                         const std::vector<std::string>& environment,
                                         const std::string& log_folder, absl::Duration timeout,
                                         Signals& signals);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_SELF_TEST_PART_PROCESS_H_
