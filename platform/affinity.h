// SPDX-License-Identifier: Apache-2.0
//
// On which CPUs the calling thread may run. Threads that it starts later inherit it.
// Thread-safety: thread-safe, each about its own thread.
#ifndef GOSSIPGRAD_PLATFORM_AFFINITY_H_
#define GOSSIPGRAD_PLATFORM_AFFINITY_H_

#include <sys/types.h>

#include <vector>

#include "absl/status/status.h"
#include "absl/types/span.h"

namespace gg {

// Ascending, at least one, on machines with any number of CPUs. Where the system does not say: all that are online, taken
// to be numbered from 0. `thread` is a kernel thread ID, or 0 for the caller.
std::vector<int> Affinity(pid_t thread = 0);

// Returns how many threads can run at once on those CPUs, within the CPU quota of the process.
int UsableCpus(pid_t thread = 0);

// kUnavailable: the system refuses, says why. CPUs that this process may not use at all are left out
// by the kernel as long as another one remains.
absl::Status SetAffinity(absl::Span<const int> cpus);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_AFFINITY_H_
