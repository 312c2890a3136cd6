// SPDX-License-Identifier: Apache-2.0
//
// Signals a script's processes, as to show where they hang. Python's faulthandler, which
// PYTHONFAULTHANDLER turns on, prints the stacks of all threads at SIGABRT.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_

#include <sys/types.h>
#include <vector>

namespace gg {

// Stops all descendants of `root`, and aborts those that handle SIGABRT one after the other, without
// core files. It takes a few seconds at most. The caller must kill the rest.
void AbortWithStacks(pid_t root);

// Sends SIGTERM to a process group below `root`. It spares the processes that read a pipe and have no
// handler, such as `tee`: they end with their input, and their death would break the program's output.
void TerminateAllButFilters(pid_t root, pid_t group);

// A real-time signal, at which a DDP program prints the stack of its main thread and continues.
inline constexpr int kStackSignal = 57;

// Returns the first few descendants of `root` that handle kStackSignal. Parents come first.
std::vector<pid_t> ProcessesWithStacks(pid_t root);
void AskForStack(pid_t process);
// Returns the descendants that a signal or a debugger has stopped.
std::vector<pid_t> FrozenProcesses(pid_t root);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HUNG_SCRIPT_H_
