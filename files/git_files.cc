// SPDX-License-Identifier: Apache-2.0
#include "files/git_files.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/descriptor.h"

namespace gg {
namespace {

constexpr int kGitTimeoutMs = 60'000;

// Returns its pid, or 0.
pid_t StartGit(const std::string& directory, int output) {
  // A repository's own configuration must not start a program.
  std::vector<std::string> words = {"git",      "-C", directory,  "-c",       "core.fsmonitor=",
                                    "ls-files", "-z", "--cached", "--others", "--exclude-standard"};
  std::vector<char*> arguments(words.size() + 1);
  for (size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, "git", &actions, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  return error == 0 ? pid : 0;
}

}  // namespace

std::optional<std::set<std::string>> FilesOfGit(const std::string& directory) {
  int ends[2] = {-1, -1};
  if (pipe2(ends, O_CLOEXEC) != 0) return std::nullopt;
  const Descriptor input(ends[0]);
  const pid_t pid = StartGit(directory, Descriptor(ends[1]).get());
  if (pid == 0) return std::nullopt;
  std::string output;
  std::string buffer(1 << 16, '\0');
  pollfd readable{input.get(), POLLIN, 0};
  ssize_t count = 1;
  while (count > 0 && TEMP_FAILURE_RETRY(poll(&readable, 1, kGitTimeoutMs)) > 0) {
    count = read(input.get(), buffer.data(), buffer.size());
    if (count > 0) output.append(buffer, 0, static_cast<size_t>(count));
  }
  if (count != 0) kill(pid, SIGKILL);
  int status = 0;
  TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
  if (status != 0 || output.empty()) return std::nullopt;
  std::set<std::string> files;
  for (const absl::string_view path : absl::StrSplit(output, '\0', absl::SkipEmpty()))
    files.emplace(absl::StripSuffix(path, "/"));
  return files;
}

}  // namespace gg
