// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/output_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {

absl::StatusOr<std::unique_ptr<ConvertDirectory>> ConvertDirectory::Open(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  const int directory = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) {
    const int reason = error ? error.value() : errno;
    return absl::ErrnoToStatus(reason, absl::StrCat(path, ": cannot use it as a directory"));
  }
  std::unique_ptr<ConvertDirectory> opened(new ConvertDirectory(path, directory));
  // Some file systems have no locks; a single conversion needs none.
  if (flock(directory, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return absl::AbortedError(absl::StrCat(path, ": another conversion is writing there"));
  return opened;
}

ConvertDirectory::~ConvertDirectory() {
  if (file_ >= 0) {
    close(file_);
    unlinkat(directory_, kTemporaryName, 0);
  }
  close(directory_);
}

absl::Status ConvertDirectory::WriteError() const {
  const int reason = errno;
  return absl::ErrnoToStatus(reason, absl::StrCat(path_, ": cannot write"));
}

absl::Status ConvertDirectory::Append(absl::string_view bytes) {
  if (file_ < 0) {
    file_ = openat(directory_, kTemporaryName,
                   O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0666);
    if (file_ < 0) return WriteError();
  }
  while (!bytes.empty()) {
    const ssize_t written = write(file_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return WriteError();
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status ConvertDirectory::Commit(const std::string& name, absl::string_view last_bytes) {
  GG_RETURN_IF_ERROR(Append(last_bytes));
  if (fsync(file_) != 0 || renameat(directory_, kTemporaryName, directory_, name.c_str()) != 0)
    return WriteError();
  close(std::exchange(file_, -1));
  return fsync(directory_) == 0 || errno == EINVAL ? absl::OkStatus() : WriteError();
}

absl::Status ConvertDirectory::Remove(const std::string& name) {
  if (unlinkat(directory_, name.c_str(), 0) != 0) return WriteError();
  return fsync(directory_) == 0 || errno == EINVAL ? absl::OkStatus() : WriteError();
}

}  // namespace gg
