// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/hidden_paths.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/descriptor.h"

namespace gg {
namespace {

// From linux/landlock.h, which the headers of glibc 2.28 predate. All architectures that we support
// share the numbers of the calls.
constexpr int kLandlockCreateRuleset = 444;
constexpr int kLandlockAddRule = 445;
constexpr int kLandlockRestrictSelf = 446;
constexpr unsigned kLandlockAskVersion = 1;
constexpr int kLandlockPathBeneath = 1;
constexpr uint64_t kLandlockReadFile = 1U << 2;
constexpr uint64_t kLandlockRefer = 1U << 13;  // to rename or link into another directory
struct [[gnu::packed]] LandlockPathRule {
  uint64_t allowed;
  int32_t descriptor;
};

// Version 1, before Linux 5.19, forbids every rename into another directory.
bool HasLandlock() {
  return syscall(kLandlockCreateRuleset, nullptr, 0, kLandlockAskVersion) >= 2;
}

bool AllowReadingOnly(const std::vector<std::string>& paths) {
  const uint64_t handled = kLandlockReadFile | kLandlockRefer;
  const Descriptor rules(
      static_cast<int>(syscall(kLandlockCreateRuleset, &handled, sizeof(handled), 0)));
  if (rules.get() < 0) return false;
  for (const std::string& path : paths) {
    // A link's target has a rule of its own, unless it is hidden or lies above a hidden path.
    const Descriptor place(open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    struct stat facts = {};
    if (fstat(place.get(), &facts) != 0 || S_ISLNK(facts.st_mode)) continue;
    const LandlockPathRule rule = {S_ISDIR(facts.st_mode) ? handled : kLandlockReadFile,
                                   place.get()};
    // It refuses only files that it does not restrict either, such as namespaces.
    if (syscall(kLandlockAddRule, rules.get(), kLandlockPathBeneath, &rule, 0) != 0 &&
        errno != EBADFD)
      return false;
  }
  return syscall(kLandlockRestrictSelf, rules.get(), 0) == 0;
}

std::set<std::filesystem::path> ExistingPaths(const std::vector<std::string>& paths) {
  std::set<std::filesystem::path> existing;
  for (const std::string& path : paths) {
    std::error_code error;
    std::filesystem::path real = std::filesystem::canonical(path, error);
    if (!error) existing.insert(std::move(real));
  }
  return existing;
}

std::set<std::filesystem::path> DirectoriesAbove(const std::set<std::filesystem::path>& paths) {
  std::set<std::filesystem::path> above;
  for (std::filesystem::path path : paths) {
    while (path.has_relative_path()) {
      path = path.parent_path();
      above.insert(path);
    }
  }
  return above;
}

// Returns the fewest paths that together contain everything but `hidden`.
std::vector<std::string> AllPathsBeside(const std::set<std::filesystem::path>& hidden) {
  const std::set<std::filesystem::path> above = DirectoriesAbove(hidden);
  if (above.empty()) return {"/"};
  std::vector<std::string> beside;
  for (const std::filesystem::path& directory : above) {
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
         entry.increment(error)) {
      if (!above.contains(entry->path()) && !hidden.contains(entry->path()))
        beside.push_back(entry->path());
    }
  }
  return beside;
}

bool WriteProcFile(const char* path, absl::string_view text) {
  const Descriptor file(open(path, O_WRONLY | O_CLOEXEC));
  return file.get() >= 0 && write(file.get(), text.data(), text.size()) == std::ssize(text);
}

// Returns "" if a script can still read all other files, including those that it writes.
std::string WhatElseLandlockHides(const std::vector<std::string>& paths) {
  for (const std::filesystem::path& directory : DirectoriesAbove(ExistingPaths(paths))) {
    if (access(directory.c_str(), W_OK) == 0)
      return absl::StrCat("Landlock would also hide new files in ", directory.string());
    if (access(directory.c_str(), R_OK) != 0)
      return absl::StrCat("Landlock would also hide all files in ", directory.string());
  }
  return "";
}

// A system call filter may kill the process that tries.
bool WorksInChild(const HiddenPaths& hidden) {
  const PathHider hider(hidden);
  const pid_t child = fork();
  if (child == 0) _exit(hider.Apply() ? 0 : 1);
  int status = -1;
  if (child > 0) TEMP_FAILURE_RETRY(waitpid(child, &status, 0));
  return status == 0;
}

}  // namespace

absl::StatusOr<HiddenPaths> FindHidingMethod(std::vector<std::string> paths) {
  HiddenPaths hidden = {HidingMethod::kMounts, std::move(paths)};
  if (WorksInChild(hidden)) return hidden;
  hidden.method = HidingMethod::kLandlock;
  const std::string obstacle = WorksInChild(hidden) ? WhatElseLandlockHides(hidden.paths)
                                                    : "it has no Landlock (Linux 5.19)";
  if (obstacle.empty()) return hidden;
  // In a user namespace, root could not install packages, whose files have other owners.
  hidden.method = HidingMethod::kUserMounts;
  if (geteuid() != 0 && WorksInChild(hidden)) return hidden;
  return absl::FailedPreconditionError(
      absl::StrCat("this system allows no mount namespace, and ", obstacle));
}

PathHider::PathHider(const HiddenPaths& hidden)
    : method_(hidden.method),
      user_map_(absl::StrCat(geteuid(), " ", geteuid(), " 1")),
      group_map_(absl::StrCat(getegid(), " ", getegid(), " 1")) {
  std::set<std::filesystem::path> paths = ExistingPaths(hidden.paths);
  const std::set<std::filesystem::path> all = paths;
  std::erase_if(paths, [&](const std::filesystem::path& path) {
    return std::ranges::any_of(DirectoriesAbove({path}),
                               [&](const auto& above) { return all.contains(above); });
  });
  for (const std::filesystem::path& path : paths) {
    std::error_code ignored;
    (std::filesystem::is_directory(path, ignored) ? directories_ : files_).push_back(path);
  }
  readable_ = method_ == HidingMethod::kLandlock ? AllPathsBeside(paths) : AllPathsBeside({});
}

bool PathHider::Apply() const {
  switch (method_) {
    case HidingMethod::kNone:
      return true;
    case HidingMethod::kMounts:
      // Under any such rules, a process can neither unmount nor enter /proc/PID/root of others.
      return Cover() && (!HasLandlock() || AllowReadingOnly(readable_));
    case HidingMethod::kUserMounts:
      return EnterUserNamespace() && Cover();
    case HidingMethod::kLandlock:
      return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && AllowReadingOnly(readable_);
  }
  return false;
}

bool PathHider::EnterUserNamespace() const {
  if (unshare(CLONE_NEWUSER) != 0) return false;
  // The worker forbids its inspection, which gives these files to root. Other scripts are in
  // namespaces of their own, and cannot inspect this process in the meantime.
  prctl(PR_SET_DUMPABLE, 1);
  return WriteProcFile("/proc/self/setgroups", "deny") &&
         WriteProcFile("/proc/self/uid_map", user_map_) &&
         WriteProcFile("/proc/self/gid_map", group_map_) && prctl(PR_SET_DUMPABLE, 0) == 0;
}

bool PathHider::Cover() const {
  // The machine's later mounts still arrive, and the covers stay here.
  if (unshare(CLONE_NEWNS) != 0 || mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    return false;
  const auto cover_directory = [](const std::string& path) {
    return mount("hidden", path.c_str(), "tmpfs", MS_RDONLY, "mode=555") == 0;
  };
  const auto cover_file = [](const std::string& path) {
    return mount("/dev/null", path.c_str(), nullptr, MS_BIND, nullptr) == 0;
  };
  return std::ranges::all_of(directories_, cover_directory) &&
         std::ranges::all_of(files_, cover_file);
}

}  // namespace gg
