// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/stall_watch.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "core/spec/choices.h"
#include "platform/pause.h"
#include "worker/ddp/ddp_reports.h"
#include "worker/script/process/hung_script.h"

namespace gg {
namespace {

// An evaluation or a compilation may take this long, so the first event is no warning.
constexpr absl::Duration kNoStepTime = absl::Minutes(1);
constexpr absl::Duration kNoFirstStepTime = absl::Minutes(5);
constexpr absl::Duration kStalledTime = absl::Minutes(30);
constexpr int kLongestGaps = 3;
constexpr absl::Duration kStackTime = absl::Milliseconds(150);
constexpr int kFramesAtEachEnd = 3;  // The log has all frames.

}  // namespace

void StallWatch::OnStep(uint64_t steps) {
  const absl::Time now = job_.parts.clock->Now();
  if (steps_ > 0) longest_gap_ = std::max(longest_gap_, now - stepped_);
  steps_ = steps;
  stepped_ = now;
  level_ = Level::kQuiet;
}

void StallWatch::OnErrorLine(const std::string& line) {
  MutexLock lock(&mu_);
  if (!frames_.has_value() || !absl::StrContains(line, "File \"")) return;
  const size_t slash = line.rfind('/');
  const size_t name = 1 + (slash == std::string::npos ? line.find('"') : slash);
  frames_->push_back(absl::StrReplaceAll(line.substr(name), {{"\", line ", ":"}}));
}

absl::Status StallWatch::Check(const ScriptProcess& process) {
  if (process.supervisor_pid() == 0) return absl::OkStatus();
  const absl::Duration silence = job_.parts.clock->Now() - stepped_;
  const absl::Duration timeout =
      absl::Seconds(job_.spec.script.step_timeout_seconds +
                    (steps_ == 0 ? job_.spec.workers.start_timeout_seconds : 0));
  if (IsChosen(job_.spec, "spec.script.step_timeout_seconds") && silence >= timeout) {
    Report(process, silence, Level::kWarned);
    return absl::ResourceExhaustedError(absl::StrCat(
        "the program has not finished a step within ", absl::FormatDuration(timeout),
        ": if it does not hang, raise spec.script.step_timeout_seconds",
        steps_ == 0 ? ", or spec.workers.start_timeout_seconds, which the first step gets too"
                    : ""));
  }
  if (silence < std::max(steps_ == 0 ? kNoFirstStepTime : kNoStepTime, kLongestGaps * longest_gap_))
    return absl::OkStatus();
  // A program that has never reported a step may not be able to.
  const Level level = steps_ > 0 && silence >= kStalledTime ? Level::kWarned : Level::kNoted;
  if (level > level_) Report(process, silence, level);
  return absl::OkStatus();
}

void StallWatch::Report(const ScriptProcess& process, absl::Duration silence, Level level) {
  std::string text =
      absl::StrCat("no step for ", absl::FormatDuration(absl::Trunc(silence, absl::Seconds(1))));
  if (!IsChosen(job_.spec, "spec.script.step_timeout_seconds"))
    text += " (spec.script.step_timeout_seconds would restart a program that hangs)";
  const std::vector<pid_t> frozen = FrozenProcesses(process.supervisor_pid());
  if (!frozen.empty())
    absl::StrAppend(&text, "; a signal has stopped process ", absl::StrJoin(frozen, ", "));
  std::set<std::string> stacks = {""};
  for (const pid_t pid : ProcessesWithStacks(process.supervisor_pid())) {
    const std::string stack = StackOf(pid);
    if (stacks.insert(stack).second) absl::StrAppend(&text, "; process ", pid, " is at ", stack);
  }
  level_ = frozen.empty() ? level : Level::kWarned;
  ReportIncident(job_, level_ == Level::kWarned ? IncidentKind::kStalled : IncidentKind::kNoStep,
                 text, steps_);
}

std::string StallWatch::StackOf(int pid) {
  {
    MutexLock lock(&mu_);
    frames_.emplace();
  }
  AskForStack(pid);
  PauseFor(kStackTime);
  MutexLock lock(&mu_);
  std::vector<std::string> frames = *std::exchange(frames_, std::nullopt);
  if (std::ssize(frames) > kFramesAtEachEnd + 1 + kFramesAtEachEnd) {
    frames.erase(frames.begin() + kFramesAtEachEnd + 1, frames.end() - kFramesAtEachEnd);
    frames[kFramesAtEachEnd] = "...";
  }
  return absl::StrJoin(frames, " < ");
}

}  // namespace gg
