// SPDX-License-Identifier: Apache-2.0
//
// Starts the processes of a replica group, as torchrun does on one machine.
// Thread-safety: pure functions, except ForkGroup.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace gg {

using Variables = std::map<std::string, std::string>;

// What each process gets on top of the worker's `environment`, whose GOSSIPGRAD_PROCESSES replaces
// a number above 0. With 0: one process, and nothing. kInvalidArgument: that variable is no number.
// kResourceExhausted: there is no free port.
absl::StatusOr<std::vector<Variables>> GroupVariables(int processes, int threads,
                                                      const Variables& environment);

// Between fork and exec. Returns in each of `processes` children, with its rank. The caller closes
// the descriptors from 3 to below `descriptors`, waits, and exits as the first child that fails.
int ForkGroup(int processes, int descriptors);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_
