// SPDX-License-Identifier: Apache-2.0
//
// Ends a hung script so that its log shows where it hangs. Python's faulthandler, which
// PYTHONFAULTHANDLER turns on, prints the stacks of all threads at SIGABRT.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_

#include <sys/types.h>

namespace gg {

// Stops all descendants of `root`, and aborts those that handle SIGABRT one after the other, without
// core files. It takes a few seconds at most. The caller must kill the rest.
void AbortWithStacks(pid_t root);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_
