// SPDX-License-Identifier: Apache-2.0
//
// The script that has started this worker (gg-worker --script-fd). It serves one job, and the worker
// exits with it. It is never signalled. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_ATTACHED_SCRIPT_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_ATTACHED_SCRIPT_H_

#include <sys/types.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "core/descriptor.h"
#include "worker/script/process/process.h"

namespace gg {

class AttachedScript {
 public:
  // Takes `socket`, and watches the parent process. `exit` is called at most once, on a thread of
  // this object, when the worker has no more use. kInvalidArgument: it is no socket.
  static absl::StatusOr<std::unique_ptr<AttachedScript>> Make(
      int socket, std::function<void(std::string reason)> exit);
  ~AttachedScript();

  // For the job; this object outlives the result. kResourceExhausted the second time.
  absl::StatusOr<std::unique_ptr<ScriptProcess>> Take();
  // No job will finish here: tells the script, and lets the worker exit. The first reason counts.
  // Not while the result of Take is in use.
  void Dismiss(const std::string& reason);

 private:
  class Borrowed;
  AttachedScript(int socket, std::function<void(std::string)> exit);
  bool Gone() const;
  void Watch();

  const Descriptor socket_;
  const pid_t parent_ = getppid();
  const std::function<void(std::string)> exit_;
  std::atomic<bool> taken_ = false;
  std::atomic<bool> done_ = false;  // the job ends by itself, and the worker with it
  Monitor monitor_;
  std::string dismissed_ ABSL_GUARDED_BY(monitor_.mu);
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread watcher_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_ATTACHED_SCRIPT_H_
