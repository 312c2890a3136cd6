// SPDX-License-Identifier: Apache-2.0
//
// Starts the processes of a replica group, as torchrun does on one machine.
// Thread-safety: pure functions, except ForkGroup.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace gg {

using Variables = std::map<std::string, std::string>;

// A process group that spans the workers of a job.
struct ScriptWorld {
  int first_rank = 0;     // of this worker's processes
  Variables variables;    // torchrun's that are equal for them
  std::string interface;  // towards the other workers; "" = not known
};

// Reserved for a minute; bind it with SO_REUSEADDR. kResourceExhausted: there is none.
absl::StatusOr<int> FreeLoopbackPort();

// At least 1. The worker's GOSSIPGRAD_PROCESSES replaces `processes`; kInvalidArgument: that is no
// number.
absl::StatusOr<int> ProcessCount(int processes, const Variables& environment);

// What each process gets on top of the worker's `environment`. With 0 and no `world`: one process,
// and nothing. Errors: those of the two above.
absl::StatusOr<std::vector<Variables>> GroupVariables(int processes, int threads,
                                                      const Variables& environment,
                                                      const std::optional<ScriptWorld>& world);

// Between fork and exec. Returns in each of `processes` children, with its rank. The caller closes
// the descriptors from 3 to below `descriptors`, waits, and exits as the first child that fails.
// With `terminates`, the others then get SIGTERM and `grace_ms`, as from torchrun.
int ForkGroup(int processes, int descriptors, bool terminates, int64_t grace_ms);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_LAUNCHER_H_
