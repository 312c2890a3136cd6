// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/run_console.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "worker/daemon/worker_daemon.h"

namespace gg {
namespace {

constexpr size_t kKeptErrorBytes = 8 << 10;

}  // namespace

void RunConsole::Log(LogLevel level, absl::string_view message, LogFields fields) {
  const auto* const stream = std::ranges::find(fields, "stream", &LogFields::value_type::first);
  if (stream == fields.end()) {
    // Lines on each round and checkpoint would drown the script's own. `ggctl logs` has them.
    const bool is_routine = level == LogLevel::kInfo &&
                            std::ranges::count(fields, "job", &LogFields::value_type::first) > 0;
    if (is_routine && shows_script_ && options_.level != LogLevel::kDebug)
      return options_.keep(level, message, fields);
    return log_->Log(level, message, fields);
  }
  const bool is_error = stream->second == "stderr";
  const std::string line = absl::StrCat(message, "\n");
  if (is_error) {
    MutexLock lock(&mu_);
    errors_ += line;
    while (errors_.size() > kKeptErrorBytes) errors_.erase(0, errors_.find('\n') + 1);
  }
  if (options_.format == LogFormat::kJson) return log_->Log(level, message, fields);
  options_.keep(level, message, fields);
  shows_script_ = true;
  std::FILE* const file = is_error ? stderr : stdout;
  std::fwrite(line.data(), 1, line.size(), file);
  std::fflush(file);
}

std::string RunConsole::TakeTraceback() {
  MutexLock lock(&mu_);
  own_traceback_ = std::exchange(errors_, "");
  return own_traceback_;
}

void RunConsole::ShowTraceback(const std::string& traceback) {
  {
    MutexLock lock(&mu_);
    if (traceback.empty() || traceback == own_traceback_) return;
  }
  Error("the script has failed on another worker, whose last lines follow");
  for (const absl::string_view line : absl::StrSplit(traceback, '\n', absl::SkipEmpty()))
    Error(line, {{"stream", "stderr"}});
}

RunResult ResultOfRun(const std::string& name, const gossipgrad::v1::Stop& stop) {
  switch (stop.outcome()) {
    case gossipgrad::v1::JOB_STATE_SUCCEEDED:
      return {0, absl::StrCat("job ", name, " succeeded: ", stop.reason())};
    case gossipgrad::v1::JOB_STATE_FAILED:
      return {kExitJobFailed, absl::StrCat("job ", name, " failed: ", stop.reason())};
    case gossipgrad::v1::JOB_STATE_CANCELLED:
      return {kExitJobCancelled, absl::StrCat("job ", name, " was ", stop.reason())};
    default:
      return {kExitTemporary, absl::StrCat("--job ", name, ": ", stop.reason())};
  }
}

}  // namespace gg
