// SPDX-License-Identifier: Apache-2.0
//
// The process between a worker and its script. It adopts whatever the script leaves behind, and kills
// all of that when the worker asks or dies.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_SUPERVISOR_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_SUPERVISOR_H_

#include <sys/types.h>

#include <optional>

#include "core/descriptor.h"

namespace gg {

// Call between fork and exec. It returns in the script's process, and the caller becomes the
// supervisor. `control` is its socket to the worker, and the highest open descriptor.
void ForkUnderSupervisor(int control);

// The worker's end.
class Supervisor {
 public:
  Supervisor(pid_t pid, Descriptor control);
  ~Supervisor() { EndAll(); }

  pid_t pid() const { return pid_; }
  // It leads a session and a process group. 0: it could not be forked.
  pid_t script() const { return script_; }
  // Returns the script's status as wait() gives it, or nothing while it runs.
  std::optional<int> Status();
  // Kills all descendants, and waits a few seconds for their end.
  void EndAll();

 private:
  const pid_t pid_;
  Descriptor control_;
  pid_t script_ = 0;
  std::optional<int> status_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_SUPERVISOR_H_
