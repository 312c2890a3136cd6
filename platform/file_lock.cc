// SPDX-License-Identifier: Apache-2.0
#include "platform/file_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "platform/pause.h"

namespace gg {
namespace {

constexpr absl::Duration kPoll = absl::Milliseconds(5);

// Whether `fd` is what stands at `path`, and not what its last owner has removed.
bool IsAt(const std::string& path, int fd) {
  struct stat opened = {}, there = {};
  return fstat(fd, &opened) == 0 && stat(path.c_str(), &there) == 0 &&
         opened.st_dev == there.st_dev && opened.st_ino == there.st_ino;
}

}  // namespace

absl::StatusOr<std::unique_ptr<FileLock>> FileLock::Take(const std::string& file,
                                                         absl::Duration patience) {
  const std::string path = file + ".lock";
  Clock& clock = RealClock();
  const absl::Time until = clock.Now() + patience;
  while (true) {
    const int fd = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return absl::ErrnoToStatus(errno, absl::StrCat("cannot make ", path));
    // There are file systems without locks: nothing can be done there, and one user alone needs none.
    const bool is_free = flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
    if (is_free && IsAt(path, fd)) return std::unique_ptr<FileLock>(new FileLock(path, fd));
    close(fd);
    if (clock.Now() >= until) {
      return absl::AbortedError(absl::StrCat("another process has been changing ", file, " for ",
                                             absl::FormatDuration(patience),
                                             "; stop it, or try again"));
    }
    PauseFor(kPoll);
  }
}

absl::StatusOr<std::unique_ptr<FileLock>> FileLock::Await(
    const std::string& file, const std::function<absl::Status()>& may_continue) {
  for (;;) {
    GG_RETURN_IF_ERROR(may_continue());
    absl::StatusOr<std::unique_ptr<FileLock>> lock = Take(file, absl::Milliseconds(200));
    if (!absl::IsAborted(lock.status())) return lock;
  }
}

FileLock::~FileLock() {
  unlink(path_.c_str());  // while it is still ours
  close(fd_);
}

}  // namespace gg
