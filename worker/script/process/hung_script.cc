// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/hung_script.h"

#include <poll.h>
#include <signal.h>
#include <sys/resource.h>

#include <sys/syscall.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace gg {
namespace {

constexpr int kMaxAborted = 16;
constexpr int kAbortPolls = 50;
constexpr int kAbortPollMs = 10;

// Returns "" for a process that is gone.
std::string ProcessStatus(pid_t pid, absl::string_view key) {
  std::ifstream file(absl::StrCat("/proc/", pid, "/status"));
  for (std::string line; std::getline(file, line);) {
    if (absl::string_view value = line; absl::ConsumePrefix(&value, key)) return std::string(value);
  }
  return "";
}

// Parents come before their children.
std::vector<pid_t> DescendantsOf(pid_t root) {
  std::map<pid_t, std::vector<pid_t>> children;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    pid_t pid = 0;
    pid_t parent = 0;
    if (absl::SimpleAtoi(at->path().filename().string(), &pid) &&
        absl::SimpleAtoi(ProcessStatus(pid, "PPid:"), &parent))
      children[parent].push_back(pid);
  }
  std::vector<pid_t> found = children[root];
  for (size_t i = 0; i < found.size(); ++i) {
    const std::vector<pid_t>& own = children[found[i]];
    found.insert(found.end(), own.begin(), own.end());
  }
  return found;
}

bool HandlesSignal(pid_t pid, int number) {
  uint64_t caught = 0;
  return absl::SimpleHexAtoi(ProcessStatus(pid, "SigCgt:"), &caught) &&
         (caught >> (number - 1) & 1) != 0;
}

bool HasEnded(pid_t pid) {
  const std::string state = ProcessStatus(pid, "State:\t");
  return state.empty() || state.front() == 'Z';
}

}  // namespace

std::vector<pid_t> ProcessesWithStacks(pid_t root) {
  std::vector<pid_t> processes = DescendantsOf(root);
  std::erase_if(processes, [](pid_t pid) { return !HandlesSignal(pid, kStackSignal); });
  if (processes.size() > kMaxAborted) processes.resize(kMaxAborted);
  return processes;
}

void TerminateAllButFilters(pid_t root, pid_t group) {
  std::vector<pid_t> targets = DescendantsOf(root);
  std::erase_if(targets, [group](pid_t pid) { return getpgid(pid) != group; });
  const auto is_filter = [](pid_t pid) {
    std::error_code error;
    return std::filesystem::is_fifo(absl::StrCat("/proc/", pid, "/fd/0"), error) &&
           !HandlesSignal(pid, SIGTERM);
  };
  if (std::erase_if(targets, is_filter) == 0) targets = {-group};  // This misses no new child.
  for (const pid_t target : targets) kill(target, SIGTERM);
}

void AskForStack(pid_t process) {
  syscall(SYS_tgkill, process, process, kStackSignal);
}

std::vector<pid_t> FrozenProcesses(pid_t root) {
  std::vector<pid_t> processes = DescendantsOf(root);
  std::erase_if(processes, [](pid_t pid) {
    const std::string state = ProcessStatus(pid, "State:\t");
    return !state.starts_with('T') && !state.starts_with('t');
  });
  return processes;
}

void AbortWithStacks(pid_t root) {
  std::vector<pid_t> processes = DescendantsOf(root);
  // Otherwise the first death would end or wake the others.
  for (const pid_t pid : processes) kill(pid, SIGSTOP);
  std::erase_if(processes, [](pid_t pid) { return !HandlesSignal(pid, SIGABRT); });
  if (processes.size() > kMaxAborted) processes.resize(kMaxAborted);
  // Children go first, since they may die with their parents.
  for (auto pid = processes.rbegin(); pid != processes.rend(); ++pid) {
    const rlimit none = {};
    prlimit(*pid, RLIMIT_CORE, &none, nullptr);
    kill(*pid, SIGABRT);
    kill(*pid, SIGCONT);
    for (int polls = 0; polls < kAbortPolls && !HasEnded(*pid); ++polls)
      poll(nullptr, 0, kAbortPollMs);
  }
}

}  // namespace gg
