// SPDX-License-Identifier: Apache-2.0
//
// Each key has a directory, <cache_dir>/data/<hash of the key>, whose modification time is that of
// its last use. It holds "lock", the file "<hash of the version>-<size>", and "partial" while that
// is written. Only the holder of the lock creates or deletes anything in it.
#include "worker/data/formats/cache_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/hasher.h"
#include "core/status.h"

namespace gg {
namespace {

// Indexing millions of files on a network file system can take hours.
constexpr absl::Duration kMaxLockWait = absl::Hours(6);
constexpr absl::Duration kLockPollInterval = absl::Milliseconds(20);
constexpr absl::Duration kMaxUnusedTime = absl::Hours(30 * 24);
constexpr size_t kWriteBufferBytes = 1 << 20;
constexpr size_t kHashDigits = 16;

using SharedFile = std::shared_ptr<const DataFile>;

void Sleep(absl::Duration time) {
  Monitor monitor;
  const MutexLock lock(&monitor.mu);
  RealClock().Await(
      monitor, [] { return false; }, RealClock().Now() + time);
}

std::string HashedName(absl::string_view text) {
  return absl::StrCat(absl::Hex(Hasher().AddText(text).value(), absl::kZeroPad16));
}

std::vector<std::string> CacheNamesIn(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    names.push_back(entry->path().filename().string());
  }
  return names;
}

struct KeyLock {
  SharedFile held;    // until it is closed
  bool busy = false;  // neither: the directory cannot be used
};

KeyLock TryLockKey(const std::string& directory) {
  const std::string path = directory + "/lock";
  if (mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) return {};
  const int descriptor = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (descriptor < 0) return {};
  auto file = std::make_shared<const DataFile>(descriptor, path);
  if (flock(descriptor, LOCK_EX | LOCK_NB) != 0) {
    return {.held = nullptr, .busy = errno == EWOULDBLOCK || errno == EINTR};
  }
  // A sweep may have deleted the lock file since it was opened.
  struct stat opened {
  }, named{};
  if (fstat(descriptor, &opened) != 0 || stat(path.c_str(), &named) != 0 ||
      opened.st_ino != named.st_ino) {
    return {.held = nullptr, .busy = true};
  }
  return {.held = std::move(file)};
}

// Null if the directory cannot be used.
absl::StatusOr<SharedFile> LockKey(const OpenOptions& options, const std::string& directory) {
  const absl::Time deadline = RealClock().Now() + kMaxLockWait;
  for (;;) {
    KeyLock lock = TryLockKey(directory);
    if (!lock.busy) return std::move(lock.held);
    GG_RETURN_IF_ERROR(options.may_continue());
    if (RealClock().Now() > deadline) {
      return absl::FailedPreconditionError(absl::StrCat(
          directory, "/lock: another process has held this lock for ",
          absl::FormatDuration(kMaxLockWait), "; end it, or use another cache directory"));
    }
    Sleep(kLockPollInterval);
  }
}

void DeleteAllButLock(const std::string& directory) {
  for (const std::string& name : CacheNamesIn(directory)) {
    if (name != "lock") unlink(absl::StrCat(directory, "/", name).c_str());
  }
}

// Deletes the keys that are long unused, and those whose maker was killed.
void SweepCache(const std::string& root) {
  for (const std::string& name : CacheNamesIn(root)) {
    if (name.size() != kHashDigits ||
        !std::all_of(name.begin(), name.end(), absl::ascii_isxdigit)) {
      continue;
    }
    const std::string directory = absl::StrCat(root, "/", name);
    struct stat info {};
    if (lstat(directory.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) continue;
    const bool unused = absl::Now() - absl::TimeFromTimespec(info.st_mtim) > kMaxUnusedTime;
    const auto partial = [&] { return access((directory + "/partial").c_str(), F_OK) == 0; };
    if (!unused && !partial()) continue;
    const KeyLock lock = TryLockKey(directory);
    if (lock.held == nullptr || (!unused && !partial())) continue;
    DeleteAllButLock(directory);
    unlink(lock.held->name().c_str());
    rmdir(directory.c_str());
  }
}

SharedFile FindCached(const std::string& directory, const std::string& prefix) {
  for (const std::string& name : CacheNamesIn(directory)) {
    if (!absl::StartsWith(name, prefix)) continue;
    const std::string path = absl::StrCat(directory, "/", name);
    const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) continue;
    auto file = std::make_shared<const DataFile>(descriptor, path);
    if (name == absl::StrCat(prefix, file->size())) return file;
  }
  return nullptr;
}

absl::Status NoRoomFor(const std::string& name) {
  return absl::FailedPreconditionError(
      absl::StrCat(name, ": cannot write (", std::generic_category().message(errno),
                   "); free some space there, or use another cache directory"));
}

// Returns the number of bytes written.
absl::StatusOr<uint64_t> FillFile(const OpenOptions& options, const DataFile& file,
                                  absl::FunctionRef<absl::Status(AppendBytes)> make) {
  std::vector<uint8_t> buffer;
  uint64_t written = 0;
  const auto flush = [&]() -> absl::Status {
    for (absl::Span<const uint8_t> left = buffer; !left.empty();) {
      const ssize_t n = write(file.descriptor(), left.data(), left.size());
      if (n < 0 && errno != EINTR) return NoRoomFor(file.name());
      if (n > 0) left.remove_prefix(static_cast<size_t>(n));
    }
    written += buffer.size();
    buffer.clear();
    return options.may_continue();
  };
  const auto append = [&](absl::Span<const uint8_t> bytes) -> absl::Status {
    while (!bytes.empty()) {
      const auto part = bytes.subspan(0, kWriteBufferBytes - buffer.size());
      buffer.insert(buffer.end(), part.begin(), part.end());
      bytes.remove_prefix(part.size());
      if (buffer.size() == kWriteBufferBytes) GG_RETURN_IF_ERROR(flush());
    }
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(make(append));
  GG_RETURN_IF_ERROR(flush());
  return written;
}

// A DataFile knows only the size that the file had when it was made.
absl::StatusOr<SharedFile> Reopened(const DataFile& file, const std::string& name) {
  const int descriptor = fcntl(file.descriptor(), F_DUPFD_CLOEXEC, 0);
  if (descriptor < 0) return FileError(errno, name);
  return std::make_shared<const DataFile>(descriptor, name);
}

absl::StatusOr<SharedFile> MakeTemporary(const OpenOptions& options,
                                         absl::FunctionRef<absl::Status(AppendBytes)> make) {
  int descriptor = open("/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  // A container may have no writable directory at all.
  if (descriptor < 0) descriptor = memfd_create("gossipgrad-data", MFD_CLOEXEC);
  if (descriptor < 0) return NoRoomFor("a temporary file in /tmp");
  const DataFile file(descriptor, "a temporary file in /tmp");
  GG_RETURN_IF_ERROR(FillFile(options, file, make).status());
  return Reopened(file, file.name());
}

}  // namespace

absl::Status FileError(int error, absl::string_view what) {
  const std::string message = absl::StrCat(what, ": ", std::generic_category().message(error));
  if (error == ENOENT || error == ENOTDIR) return absl::NotFoundError(message);
  if (error == EACCES || error == EPERM) return absl::PermissionDeniedError(message);
  return absl::FailedPreconditionError(message);
}

std::string FileVersion(const struct stat& info) {
  return absl::StrCat(info.st_ino, ":", info.st_size, ":", info.st_mtim.tv_sec, ".",
                      info.st_mtim.tv_nsec, ":", info.st_ctim.tv_sec, ".", info.st_ctim.tv_nsec);
}

void AwaitStableVersion(const struct stat& info) {
  const absl::Duration tick = info.st_ctim.tv_nsec == 0 ? absl::Seconds(2) : absl::Milliseconds(20);
  const absl::Duration age = absl::Now() - absl::TimeFromTimespec(info.st_ctim);
  if (age > -tick && age < tick) Sleep(tick - age);
}

std::string CanonicalPath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path canonical = std::filesystem::canonical(path, error);
  return error ? path : canonical.string();
}

absl::StatusOr<std::shared_ptr<const DataFile>> DataFile::Open(const std::string& path) {
  // O_NONBLOCK: opening a pipe that nobody writes must not hang; regular files ignore it.
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (const int error = errno; descriptor < 0) {
    return FileError(error, path + ": cannot open the file");
  }
  auto file = std::make_shared<const DataFile>(descriptor, path);
  struct stat info {};
  if (fstat(descriptor, &info) != 0) {
    const int error = errno;
    return FileError(error, path + ": cannot examine the file");
  }
  if (!S_ISREG(info.st_mode)) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, ": is ", S_ISDIR(info.st_mode) ? "a directory" : "not a regular file",
                     ", where a data file is needed; put the file there"));
  }
  AwaitStableVersion(info);
  return file;
}

DataFile::DataFile(int descriptor, std::string name)
    : descriptor_(descriptor), name_(std::move(name)) {
  struct stat info {};
  if (fstat(descriptor_, &info) != 0) return;
  size_ = static_cast<uint64_t>(info.st_size);
  regular_ = S_ISREG(info.st_mode);
  version_ = FileVersion(info);
}

DataFile::~DataFile() {
  close(descriptor_);
}

absl::Status DataFile::ReadAt(uint64_t offset, absl::Span<uint8_t> out) const {
  while (!out.empty()) {
    const ssize_t n = pread(descriptor_, out.data(), out.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return absl::DataLossError(FileError(errno, "cannot read").message());
    if (n == 0) return absl::DataLossError(absl::StrCat("the file ends before byte ", offset));
    offset += static_cast<uint64_t>(n);
    out.remove_prefix(static_cast<size_t>(n));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<const DataFile>> CachedFile(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(AppendBytes)> make) {
  return CachedFile(options, key, version, make, [](const DataFile&) { return true; });
}

absl::StatusOr<std::shared_ptr<const DataFile>> CachedFile(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(AppendBytes)> make,
    absl::FunctionRef<bool(const DataFile&)> usable) {
  if (options.cache_dir.empty()) return MakeTemporary(options, make);
  const std::string root = options.cache_dir + "/data";
  const std::string directory = absl::StrCat(root, "/", HashedName(key));
  const std::string prefix = HashedName(version) + "-";

  utimensat(AT_FDCWD, directory.c_str(), nullptr, 0);
  const SharedFile seen = FindCached(directory, prefix);
  if (seen != nullptr && usable(*seen)) return seen;

  std::error_code ignored;  // the lock tells whether the directory can be used
  std::filesystem::create_directories(root, ignored);
  SweepCache(root);
  GG_ASSIGN_OR_RETURN(const SharedFile lock, LockKey(options, directory));
  if (lock == nullptr) return MakeTemporary(options, make);
  if (SharedFile made = FindCached(directory, prefix);
      made != nullptr && (seen == nullptr || made->version() != seen->version()) && usable(*made)) {
    return made;
  }

  DeleteAllButLock(directory);
  const std::string partial = directory + "/partial";
  const int descriptor = open(partial.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0) return MakeTemporary(options, make);
  const DataFile file(descriptor, partial);
  absl::StatusOr<uint64_t> size = FillFile(options, file, make);
  if (size.ok()) {
    const std::string path = absl::StrCat(directory, "/", prefix, *size);
    if (fdatasync(descriptor) == 0) {
      // If this fails, because the cache was just cleared, the open file still serves this process.
      rename(partial.c_str(), path.c_str());
      return Reopened(file, path);
    }
    size = NoRoomFor(partial);
  }
  unlink(partial.c_str());
  return size.status();
}

}  // namespace gg
