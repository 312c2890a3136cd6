// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/job_directory.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/artifact.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "platform/pause.h"

namespace gg {
namespace {

constexpr char kOwnerMark[] = ".gossipgrad/job";
constexpr int64_t kMaxOwnerBytes = 256;

absl::Status MarkOwner(const std::filesystem::path& directory, const std::string& job_id) {
  GG_RETURN_IF_ERROR(platform::MakeFolder((directory / kOwnerMark).parent_path()));
  return platform::WriteFile(directory / kOwnerMark, job_id);
}

Descriptor OpenJobDirectory(const std::filesystem::path& directory) {
  return Descriptor(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

}  // namespace

std::string JobOfDirectory(const std::filesystem::path& directory) {
  return platform::ReadFile(directory / kOwnerMark, kMaxOwnerBytes).value_or(directory.filename());
}

std::string PathAfterMove(const std::filesystem::path& directory, const std::string& path) {
  const std::string first = directory.parent_path() / directory.stem();
  return (path + "/").starts_with(first + "/") ? directory.string() + path.substr(first.size())
                                               : path;
}

absl::Status ClaimJobDirectory(const std::filesystem::path& directory, const std::string& job_id,
                               const std::function<absl::Status()>& may_continue) {
  GG_RETURN_IF_ERROR(platform::MakeFolder(directory.parent_path()));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(directory, may_continue));
  const std::string owner = JobOfDirectory(directory);
  if (owner == job_id) return absl::OkStatus();
  if (const Descriptor held = OpenJobDirectory(directory); held.get() >= 0) {
    while (flock(held.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      GG_RETURN_IF_ERROR(
          Annotate(may_continue(), absl::StrCat("job ", owner, " runs in ", directory.string())));
      PauseFor(absl::Milliseconds(50));
    }
    GG_RETURN_IF_ERROR(MarkOwner(directory, owner));
    std::string aside = absl::StrCat(directory.string(), ".before-", job_id);
    for (std::error_code ignored; std::filesystem::exists(aside, ignored);) aside += '+';
    if (std::rename(directory.c_str(), aside.c_str()) != 0) return FileError("move", directory);
  }
  return MarkOwner(directory, job_id);
}

Descriptor HoldJobDirectory(const std::filesystem::path& directory) {
  Descriptor held = OpenJobDirectory(directory);
  flock(held.get(), LOCK_SH | LOCK_NB);  // Some network file systems cannot lock a directory.
  return held;
}

}  // namespace gg
