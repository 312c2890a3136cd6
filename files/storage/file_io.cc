// SPDX-License-Identifier: Apache-2.0
#include "files/storage/file_io.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "core/descriptor.h"

namespace gg {

absl::Status FileError(absl::string_view action, const std::string& path) {
  const int error = errno;
  const std::string message =
      absl::StrCat("cannot ", action, " ", path, ": ", std::strerror(error));
  if (error == ENOSPC || error == EDQUOT || error == EFBIG)
    return absl::ResourceExhaustedError(message);
  return error == ENOENT ? absl::NotFoundError(message) : absl::UnknownError(message);
}

absl::Status ReadAt(const std::string& path, uint64_t offset, uint64_t bytes, std::string& data) {
  const Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (file.get() < 0) return FileError("read", path);
  data.resize(bytes);
  for (uint64_t done = 0; done < data.size();) {
    const ssize_t got = TEMP_FAILURE_RETRY(
        pread(file.get(), data.data() + done, bytes - done, static_cast<off_t>(offset + done)));
    if (got < 0) return FileError("read", path);
    if (got == 0) data.resize(done);
    done += static_cast<uint64_t>(got);
  }
  return absl::OkStatus();
}

std::string InMiB(uint64_t bytes) {
  return absl::StrFormat("%.1f MiB", static_cast<double>(bytes) / (1 << 20));
}

}  // namespace gg
