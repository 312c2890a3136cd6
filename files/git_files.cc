// SPDX-License-Identifier: Apache-2.0
#include "files/git_files.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/descriptor.h"
#include "platform/spawn.h"

namespace gg {
namespace {

constexpr int kGitTimeoutMs = 60'000;

// Returns its pid, or 0.
pid_t StartGit(const std::string& directory, int output) {
  // A repository's own configuration must not start a program.
  return platform::Spawn({.words = {"git", "-C", directory, "-c", "core.fsmonitor=", "ls-files",
                                    "-z", "--cached", "--others", "--exclude-standard"},
                          .descriptors = {platform::kDevNull, output, platform::kDevNull}})
      .value_or(0);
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
