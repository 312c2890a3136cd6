// SPDX-License-Identifier: Apache-2.0
//
// Uploads a script's files on a thread of its own, soon after each save, for as long as this worker
// is the job's writer.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILE_KEEPER_H_
#define GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILE_KEEPER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>

#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/daemon/script_files.h"

namespace gg {

class ScriptFileKeeper {
 public:
  using MayContinue = std::function<absl::Status()>;

  // Blocks until the files of earlier writers are here. The client's `warn` hears of failed uploads,
  // and its `may_continue` counts only during this call.
  static absl::StatusOr<std::unique_ptr<ScriptFileKeeper>> Start(ScriptFiles::Options options);
  // Breaks an upload off.
  ~ScriptFileKeeper();

  // As ScriptFiles::SetJoined. Nothing is uploaded before it.
  void SetJoined(int64_t nanos) { joined_nanos_ = nanos; }
  // Ends the thread, and uploads what is left. One thread may call it, once.
  absl::Status Finish(ScriptFiles::Scope scope, MayContinue may_continue);

 private:
  explicit ScriptFileKeeper(ScriptFiles::Options options);
  ScriptFiles::Options Interruptible(ScriptFiles::Options options);
  absl::Status Upload(ScriptFiles::Scope scope);
  void Run();
  void EndThread();

  const std::function<void(const absl::Status&)> warn_;
  MayContinue may_continue_;  // It changes only while no upload runs.
  ScriptFiles files_;
  std::atomic<int64_t> joined_nanos_ = 0;
  Monitor monitor_;
  std::atomic<bool> is_ending_ = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILE_KEEPER_H_
