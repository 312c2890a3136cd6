// SPDX-License-Identifier: Apache-2.0
#include "platform/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/descriptor.h"
#include "core/fail_points.h"
#include "core/status.h"
#include "platform/host.h"

namespace gg::platform {
namespace {

constexpr unsigned int kUsualMode = 0666;

bool IsFull(int error) {
  return error == ENOSPC || error == EDQUOT || error == EFBIG;
}

absl::Status Failed(absl::string_view path, absl::string_view what, int error) {
  const std::string text = absl::StrCat(path, ": ", what, ": ", std::strerror(error));
  if (IsFull(error)) return absl::ResourceExhaustedError(text);
  return error == ENOENT ? absl::NotFoundError(text) : absl::UnknownError(text);
}

struct ReadableFile {
  Descriptor descriptor;
  int64_t size;
};

absl::StatusOr<ReadableFile> OpenRegularFile(const std::string& path) {
  // A pipe without a writer must not hold the caller up.
  Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (const int error = errno; file.get() < 0) {
    const absl::Status failed = Failed(path, "cannot be opened", error);
    if (error == EACCES) return absl::PermissionDeniedError(failed.message());
    return error == ENOTDIR ? absl::NotFoundError(failed.message()) : failed;
  }
  struct stat about {};
  if (fstat(file.get(), &about) != 0) return Failed(path, "cannot be examined", errno);
  if (!S_ISREG(about.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat(path, ": is not a regular file"));
  }
  return ReadableFile{std::move(file), about.st_size};
}

absl::Status CheckReadLength(const std::string& path, int64_t length, int64_t most_bytes) {
  if (length <= most_bytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(path, ": ", length, " bytes, at most ", most_bytes, " are read"));
}

// Appends the file's bytes from `offset` on to `content`: `length` of them, or fewer at its end.
absl::Status AppendFileBytes(const ReadableFile& file, const std::string& path, int64_t offset,
                             int64_t length, std::string& content) {
  const size_t begin = content.size();
  content.resize(begin + length);
  int64_t done = 0;
  for (ssize_t got = 1; got > 0 && done < length; done += got) {
    got = TEMP_FAILURE_RETRY(
        pread(file.descriptor.get(), &content[begin + done], length - done, offset + done));
    if (got < 0) return Failed(path, "cannot be read", errno);
  }
  content.resize(begin + done);
  return absl::OkStatus();
}

bool IsInside(const std::filesystem::path& folder, const std::filesystem::path& path) {
  const auto [end, at] = std::mismatch(folder.begin(), folder.end(), path.begin(), path.end());
  return end == folder.end() && at != path.end();
}

absl::Status WriteAll(int file, const std::string& path,
                      absl::FunctionRef<absl::Status(AppendToFile)> fill) {
  GG_RETURN_IF_ERROR(Annotate(FailAt(FailPoint::kFileWrite), path));
  GG_RETURN_IF_ERROR(fill([&](absl::string_view part) { return WriteFully(file, part, path); }));
  if (fsync(file) != 0) return Failed(path, "cannot be written", errno);
  return Annotate(FailAt(FailPoint::kFileSync), path);
}

// What is written before it takes the place of another file.
struct Beside {
  std::string path;
  int file;
};

absl::StatusOr<Beside> OpenBeside(const std::string& path, unsigned int mode) {
  struct stat about {};
  if (stat(path.c_str(), &about) == 0 && !S_ISREG(about.st_mode)) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, ": exists and is not a regular file, choose another name"));
  }
  // A process id would not be unique: containers on one volume share theirs.
  std::string beside =
      absl::StrCat(path, ".", absl::Hex(static_cast<uint32_t>(UniqueBits())), ".tmp");
  const int file = open(beside.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
  if (file < 0) return Failed(path, "cannot be written", errno);
  return Beside{std::move(beside), file};
}

}  // namespace

absl::StatusOr<std::string> ReadRange(const std::string& path, int64_t offset, int64_t length,
                                      int64_t most_bytes) {
  GG_ASSIGN_OR_RETURN(const ReadableFile file, OpenRegularFile(path));
  const int64_t size = file.size;
  if (offset < 0 || length < -1 || offset > size || (length >= 0 && length > size - offset)) {
    return absl::DataLossError(absl::StrCat(path, ": has ", size, " bytes, ", length, " from byte ",
                                            offset, " are asked for"));
  }
  if (length < 0) length = size - offset;
  GG_RETURN_IF_ERROR(CheckReadLength(path, length, most_bytes));
  std::string content;
  GG_RETURN_IF_ERROR(AppendFileBytes(file, path, offset, length, content));
  if (std::ssize(content) == length) return content;
  return absl::DataLossError(absl::StrCat(path, ": became shorter while it was read"));
}

absl::StatusOr<int64_t> FileBytes(const std::string& path) {
  struct stat about {};
  if (stat(path.c_str(), &about) != 0) return Failed(path, "cannot be opened", errno);
  return int64_t{about.st_size};
}

absl::StatusOr<std::string> ReadFile(const std::string& path, int64_t most_bytes) {
  constexpr int64_t kPageBytes = 4096;
  GG_ASSIGN_OR_RETURN(const ReadableFile file, OpenRegularFile(path));
  GG_RETURN_IF_ERROR(CheckReadLength(path, file.size, most_bytes));
  std::string content;
  // Asking for more than the stated size finds the end of an ordinary file in one round.
  for (int64_t wanted = file.size + kPageBytes;; wanted *= 2) {
    const int64_t offset = std::ssize(content);
    GG_RETURN_IF_ERROR(AppendFileBytes(file, path, offset, wanted - offset, content));
    GG_RETURN_IF_ERROR(CheckReadLength(path, std::ssize(content), most_bytes));
    if (std::ssize(content) < wanted) return content;
  }
}

absl::StatusOr<std::string> ReadRangeInFolder(const std::string& folder, const std::string& path,
                                              int64_t offset, int64_t length, int64_t most_bytes) {
  namespace fs = std::filesystem;
  const fs::path given(path);
  bool leaves = path.empty() || given.is_absolute();
  for (const fs::path& part : given) leaves = leaves || part == "..";
  std::error_code error;
  const fs::path root = fs::canonical(folder.empty() ? "." : folder, error);
  if (error) return Failed(folder, "cannot be examined", error.value());
  fs::path real;
  if (!leaves) {
    real = fs::canonical(root / given, error);
    if (error) {
      return Failed((fs::path(folder) / given).string(), "cannot be opened", error.value());
    }
    leaves = !IsInside(root, real);
  }
  if (leaves) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", path, "\" is outside the model's directory: move it there"));
  }
  return ReadRange(real.string(), offset, length, most_bytes);
}

absl::Status WriteFully(int file, absl::string_view data, const std::string& path, int64_t offset) {
  for (int64_t done = 0; done < std::ssize(data);) {
    const absl::string_view rest = data.substr(done);
    const ssize_t put = offset < 0 ? write(file, rest.data(), rest.size())
                                   : pwrite(file, rest.data(), rest.size(), offset + done);
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return Failed(path, "cannot be written", errno);
    done += put;
  }
  return absl::OkStatus();
}

absl::Status MakeFolder(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return error ? Failed(path, "cannot be created", error.value()) : absl::OkStatus();
}

absl::Status SyncFolder(const std::string& folder) {
  const std::string& path = folder.empty() ? "." : folder;
  const int file = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (file < 0 && errno == EACCES) return absl::OkStatus();  // one may write there, but not read
  if (file < 0) return Failed(path, "cannot be opened", errno);
  // Some file systems cannot, and need not.
  const int error = fsync(file) == 0 || errno == EINVAL ? 0 : errno;
  close(file);
  return error == 0 ? absl::OkStatus() : Failed(path, "cannot be written", error);
}

absl::Status WriteFile(const std::string& path, absl::Span<const absl::string_view> parts) {
  return FillFile(path, kUsualMode, [parts](AppendToFile append) -> absl::Status {
    for (const absl::string_view part : parts) GG_RETURN_IF_ERROR(append(part));
    return absl::OkStatus();
  });
}

absl::Status FillFile(const std::string& path, unsigned int mode,
                      absl::FunctionRef<absl::Status(AppendToFile)> fill) {
  GG_ASSIGN_OR_RETURN(const Beside beside, OpenBeside(path, mode));
  absl::Status status = WriteAll(beside.file, path, fill);
  if (close(beside.file) != 0 && status.ok()) status = Failed(path, "cannot be written", errno);
  if (status.ok() && rename(beside.path.c_str(), path.c_str()) != 0) {
    status = Failed(path, "cannot be moved into place", errno);
  }
  if (!status.ok()) {
    unlink(beside.path.c_str());
    return status;
  }
  return SyncFolder(std::filesystem::path(path).parent_path().string());
}

absl::Status CheckWritable(const std::string& path, int64_t bytes) {
  GG_ASSIGN_OR_RETURN(const Beside beside, OpenBeside(path, kUsualMode));
  // Other errors say that this file system does not know before it writes.
  const int error = fallocate(beside.file, 0, 0, bytes) == 0 ? 0 : errno;
  close(beside.file);
  unlink(beside.path.c_str());
  return IsFull(error) ? Failed(path, absl::StrCat("has no room for ", bytes, " bytes"), error)
                       : absl::OkStatus();
}

}  // namespace gg::platform
