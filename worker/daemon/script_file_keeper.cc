// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/script_file_keeper.h"

#include <algorithm>
#include <utility>

#include "core/status.h"

namespace gg {
namespace {

constexpr absl::Duration kMinLookInterval = absl::Milliseconds(250);
constexpr absl::Duration kMaxLookInterval = absl::Minutes(1);
constexpr int kLookIntervalFactor = 50;  // A look at many files takes 2 % of a core at most.
constexpr absl::Duration kMaxRestAfterUpload = absl::Seconds(1);
constexpr absl::Duration kLogUploadInterval = absl::Seconds(10);
constexpr int kFailuresBeforeWarning = 3;  // A script may delete a file while it is read.

}  // namespace

ScriptFileKeeper::ScriptFileKeeper(ScriptFiles::Options options)
    : warn_(options.client.warn),
      may_continue_(options.client.may_continue),
      files_(Interruptible(std::move(options))) {}

ScriptFiles::Options ScriptFileKeeper::Interruptible(ScriptFiles::Options options) {
  options.client.may_continue = [this] { return may_continue_(); };
  return options;
}

absl::StatusOr<std::unique_ptr<ScriptFileKeeper>> ScriptFileKeeper::Start(
    ScriptFiles::Options options) {
  std::unique_ptr<ScriptFileKeeper> keeper(new ScriptFileKeeper(std::move(options)));
  GG_RETURN_IF_ERROR(keeper->files_.Inherit());
  keeper->may_continue_ = [self = keeper.get()] {
    return self->is_ending_ ? absl::CancelledError("the job has ended") : absl::OkStatus();
  };
  keeper->thread_ = std::thread(&ScriptFileKeeper::Run, keeper.get());
  return keeper;
}

ScriptFileKeeper::~ScriptFileKeeper() {
  EndThread();
}

void ScriptFileKeeper::EndThread() {
  {
    MutexLock lock(&monitor_.mu);
    is_ending_ = true;
    monitor_.changed.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

absl::Status ScriptFileKeeper::Upload(ScriptFiles::Scope scope) {
  if (joined_nanos_ == 0) return absl::OkStatus();
  files_.SetJoined(joined_nanos_);
  return files_.Upload(scope);
}

absl::Status ScriptFileKeeper::Finish(ScriptFiles::Scope scope, MayContinue may_continue) {
  EndThread();
  may_continue_ = std::move(may_continue);
  return Upload(scope);
}

void ScriptFileKeeper::Run() {
  using Scope = ScriptFiles::Scope;
  absl::Time logs_due = absl::InfinitePast();
  absl::Duration shortest_look = absl::InfiniteDuration();
  absl::Duration shortest_call = absl::InfiniteDuration();
  for (int failures = 0; !is_ending_;) {
    const absl::Time began = RealClock().Now();
    const bool with_logs = began >= logs_due;
    if (with_logs) logs_due = began + kLogUploadInterval;
    const absl::Status status = Upload(with_logs ? Scope::kSavesAndLogs : Scope::kSaves);
    if (absl::IsAborted(status) || is_ending_) return;
    failures = status.ok() ? 0 : failures + 1;
    if (failures == kFailuresBeforeWarning)
      warn_(Annotate(status, "the files that the script has saved are only on this worker"));
    // Only a lasting failure counts as a long look. A series of uploads gets short rests.
    const absl::Duration took = RealClock().Now() - began;
    shortest_look =
        failures >= kFailuresBeforeWarning ? took : std::min(files_.look_time(), 2 * shortest_look);
    shortest_call = std::min(took, 2 * shortest_call);
    const absl::Duration rest = std::min(kLookIntervalFactor * shortest_call, kMaxRestAfterUpload);
    const absl::Duration interval = std::clamp(std::max(kLookIntervalFactor * shortest_look, rest),
                                               kMinLookInterval, kMaxLookInterval);
    MutexLock lock(&monitor_.mu);
    RealClock().Await(
        monitor_, [this] { return is_ending_.load(); }, RealClock().Now() + interval);
  }
}

}  // namespace gg
