// SPDX-License-Identifier: Apache-2.0
//
// The log of a worker that serves one job (`--job`). Users read it as the output of their own
// program, so a script's lines appear as they were printed, and the job's result comes last.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_RUN_CONSOLE_H_
#define GOSSIPGRAD_WORKER_DAEMON_RUN_CONSOLE_H_

#include <atomic>
#include <memory>
#include <string>

#include "core/sync.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "telemetry/logging.h"

namespace gg {

class RunConsole final : public Logger {
 public:
  // With LogFormat::kJson, the script's lines stay JSON objects.
  explicit RunConsole(LoggerOptions options)
      : options_(options), log_(MakeLogger(std::move(options))) {}

  void Log(LogLevel level, absl::string_view message, LogFields fields) override;

  // Returns the last lines of the script's standard error since the previous call, at most 8 KiB.
  std::string TakeTraceback();
  // Prints the traceback of the worker that has failed the job, unless it is this worker's own.
  void ShowTraceback(const std::string& traceback);

 private:
  const LoggerOptions options_;
  const std::unique_ptr<Logger> log_;
  std::atomic<bool> shows_script_ = false;  // It has printed a plain line.
  Mutex mu_;
  std::string errors_ ABSL_GUARDED_BY(mu_);
  std::string own_traceback_ ABSL_GUARDED_BY(mu_);
};

struct RunResult {
  int exit_code = 0;
  std::string text;
};

// Returns how a worker of the job `name` ends after a Stop that has an outcome.
RunResult ResultOfRun(const std::string& name, const gossipgrad::v1::Stop& stop);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_RUN_CONSOLE_H_
