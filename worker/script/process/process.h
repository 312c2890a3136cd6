// SPDX-License-Identifier: Apache-2.0
//
// The process of a script, as the protocol sees it. It is watched by its pid, since the children of
// a DataLoader inherit its socket. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_PROCESS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_PROCESS_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/spec/job_spec.h"
#include "worker/script/process/hidden_paths.h"
#include "worker/script/process/launcher.h"
#include "worker/script/process/output.h"

namespace gg {

struct ScriptExit {
  std::optional<int> code = std::nullopt;  // none: killed, or not known
  int signal = 0;
  std::string last_error = {};  // its last line on stderr
};

class ScriptProcess {
 public:
  virtual ~ScriptProcess() = default;
  virtual int socket() const = 0;
  // Of the process that has joined; 0 = not known.
  virtual int pid() const { return 0; }
  // None while it runs. `closed`: its end of the socket is.
  virtual std::optional<ScriptExit> Exited(bool closed) = 0;
  // It is about to be told `done`.
  virtual void SetDone(bool /*done*/) {}
  // Whether the worker could start it again.
  virtual bool is_restartable() const { return false; }
  // Returns a text of the script without the values of its secrets.
  virtual std::string Masked(const std::string& text) const { return text; }
  // It hangs: its stacks go to the log, and it is killed.
  virtual void AbortHung() {}
  // Of the process above all of the script's; 0 = this worker has not started it.
  virtual int supervisor_pid() const { return 0; }
  // Sends SIGTERM to all processes of a DDP program, and returns. The link stays open.
  virtual void Terminate() {}
  // The job is over: a script that still runs is told `reason`, and gets the rest of its grace period.
  virtual void Stop(absl::string_view /*reason*/) {}
};

// A SIGTERM or SIGINT that ends the worker, and that its script is to get too.
struct WorkerSignal {
  int number = 0;                              // 0: none has come
  absl::Time deadline = absl::InfinitePast();  // for the script to exit by itself
};

struct ScriptLaunch {
  ScriptSpec spec;
  std::vector<std::string> wrapper = {};                // words before the command
  std::map<std::string, std::string> environment = {};  // the worker's
  int threads = 1;
  ScriptLineSink sink = nullptr;
  std::function<void()> on_thread_start = nullptr;        // as in ScriptOutput
  std::function<WorkerSignal()> worker_signal = nullptr;  // polled, from several threads
  std::optional<ScriptWorld> world = std::nullopt;        // with spec.ddp
  Variables secrets = {};                                 // the values of spec.secrets
  absl::Duration grace = absl::ZeroDuration();  // between the request to stop and the kill
  HiddenPaths hidden = {};                      // which the script cannot read
};

// Starts the script in a session of its own, on the calling thread's CPUs. All its descendants are
// killed when it exits, the result is destroyed or the worker dies. The command may be a
// launcher: signals then go to the process that has joined (docs/stops.md#sigterm).
// kInvalidArgument: no such program or directory. kResourceExhausted: the system refuses a process,
// or to hide the paths.
absl::StatusOr<std::unique_ptr<ScriptProcess>> StartScript(const ScriptLaunch& launch);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_PROCESS_H_
