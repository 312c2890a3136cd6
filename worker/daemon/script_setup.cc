// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/script_setup.h"

#include <fstream>
#include <memory>

#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/status.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "platform/host.h"
#include "platform/pause.h"

namespace gg {
namespace {

// A container that starts again has lost what was installed, although its volume has the mark.
std::string StartOfInit() {
  constexpr int kStartTimeField = 22;  // proc(5)
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  std::ifstream status("/proc/1/stat");
  std::string field;
  for (int i = 0; i < kStartTimeField; ++i) status >> field;
  return absl::StrCat(boot, " ", field);
}

absl::Status RunSetupCommand(ScriptLaunch launch,
                             const std::function<absl::Status()>& may_continue) {
  launch.spec.command = {"sh", "-e", "-c", launch.spec.setup};
  launch.spec.processes = 0;
  launch.spec.ddp = false;
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<ScriptProcess> process, StartScript(launch));
  std::optional<ScriptExit> exit;
  while (!(exit = process->Exited(/*closed=*/false)).has_value()) {
    GG_RETURN_IF_ERROR(may_continue());
    PauseFor(absl::Milliseconds(20));
  }
  if (exit->code == 0) return absl::OkStatus();
  const std::string message =
      absl::StrCat("spec.script.setup exited with status ", exit->code.value_or(128 + exit->signal),
                   exit->last_error.empty() ? "" : ": ", LogLineOf(exit->last_error));
  return WithCause(absl::FailedPreconditionError(message), ErrorCause::kScript);
}

}  // namespace

std::string SetupMarkIn(const std::string& job_directory) {
  return absl::StrCat(job_directory, "/.gossipgrad/set-up-on-", HostName());
}

absl::Status RunSetup(ScriptLaunch launch, const std::string& job_directory,
                      const std::function<absl::Status()>& may_continue) {
  if (launch.spec.setup.empty()) return absl::OkStatus();
  if (job_directory.empty()) return RunSetupCommand(std::move(launch), may_continue);
  GG_RETURN_IF_ERROR(platform::MakeFolder(job_directory + "/.gossipgrad"));
  const std::string mark = SetupMarkIn(job_directory);
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(mark, may_continue));
  if (platform::ReadFile(mark, 1024).value_or("") == StartOfInit()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(RunSetupCommand(std::move(launch), may_continue));
  GG_RETURN_IF_ERROR(platform::WriteFile(mark, StartOfInit()));
  PauseFor(absl::Milliseconds(10));  // Whatever the script writes is then newer than the mark.
  return absl::OkStatus();
}

}  // namespace gg
