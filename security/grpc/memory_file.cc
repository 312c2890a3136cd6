// SPDX-License-Identifier: Apache-2.0
#include "security/grpc/memory_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

absl::Status MemoryFileError() {
  return absl::UnavailableError(
      absl::StrCat("cannot keep a certificate in memory: ", strerror(errno)));
}

absl::StatusOr<int> Write(absl::string_view text) {
  const int fd = memfd_create("gossipgrad-tls", MFD_CLOEXEC);
  if (fd < 0) return MemoryFileError();
  if (write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size())) return fd;
  const absl::Status why = MemoryFileError();
  close(fd);
  return why;
}

}  // namespace

absl::StatusOr<MemoryFile> MemoryFile::Make(absl::string_view text) {
  GG_ASSIGN_OR_RETURN(const int fd, Write(text));
  return MemoryFile(fd);
}

std::string MemoryFile::path() const {
  return absl::StrCat("/proc/self/fd/", fd_);
}

absl::Status MemoryFile::Replace(absl::string_view text) {
  GG_ASSIGN_OR_RETURN(const int fd, Write(text));
  const bool replaced = dup3(fd, fd_, O_CLOEXEC) == fd_;  // in one piece
  const absl::Status why = replaced ? absl::OkStatus() : MemoryFileError();
  close(fd);
  return why;
}

}  // namespace gg
