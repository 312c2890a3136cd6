// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/shard_cache.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <system_error>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/clock.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr absl::string_view kPartSuffix = ".part";
constexpr absl::Duration kCacheLockTimeout = absl::Seconds(60);

absl::Status CacheWriteError(const std::string& path, int error) {
  return absl::FailedPreconditionError(
      absl::StrCat(path, ": cannot write the shard cache: ", std::generic_category().message(error),
                   "; make room there, or lower data.cache_mib"));
}

// Null, with errno set, if the file cannot be opened or is locked.
std::unique_ptr<const DataFile> OpenLocked(const std::string& path, int flags, int lock) {
  const int descriptor = open(path.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600);
  if (descriptor < 0) return nullptr;
  if (flock(descriptor, lock | LOCK_NB) == 0) return std::make_unique<DataFile>(descriptor, path);
  const int error = errno;
  close(descriptor);
  errno = error;
  return nullptr;
}

bool RemoveUnlessInUse(const std::string& path) {
  const auto file = OpenLocked(path, O_RDWR, LOCK_EX);
  return file != nullptr && unlink(path.c_str()) == 0;
}

// The size is part of the name, so that adding up a large cache takes no stat(2). 0: not a copy.
uint64_t SizeInName(absl::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(name, absl::ByAnyChar("-."));
  uint64_t size = 0;
  return parts.size() >= 3 && parts[2] == "tar" && absl::SimpleAtoi(parts[1], &size) ? size : 0;
}

}  // namespace

ShardDownload::~ShardDownload() {
  if (part_ != nullptr) unlink(part_->name().c_str());
}

absl::Status ShardDownload::Write(uint64_t offset, absl::Span<const uint8_t> bytes) {
  while (!bytes.empty()) {
    const ssize_t written =
        pwrite(part_->descriptor(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return CacheWriteError(part_->name(), errno);
    offset += static_cast<uint64_t>(written);
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<const DataFile>> ShardDownload::Commit() {
  const std::string path(absl::StripSuffix(part_->name(), kPartSuffix));
  // Without the sync, a power failure could leave a copy of the right size that holds zeros.
  if (fdatasync(part_->descriptor()) != 0 ||
      std::rename(part_->name().c_str(), path.c_str()) != 0) {
    return CacheWriteError(path, errno);
  }
  return std::move(part_);
}

absl::StatusOr<std::unique_ptr<ShardCache>> ShardCache::Open(const std::string& cache_dir,
                                                             uint64_t limit_bytes, bool required,
                                                             MayContinue may_continue) {
  std::string directory = cache_dir + "/shards";
  std::error_code error;
  if (!cache_dir.empty()) std::filesystem::create_directories(directory, error);
  const bool usable = !cache_dir.empty() && !error && access(directory.c_str(), W_OK | X_OK) == 0;
  if (!usable && !required) return std::unique_ptr<ShardCache>(new ShardCache("", 0, false));
  if (!usable) {
    directory = std::filesystem::temp_directory_path(error) / "gossipgrad-shards-XXXXXX";
    if (error) return CacheWriteError("the temporary directory", error.value());
    if (mkdtemp(directory.data()) == nullptr) return CacheWriteError(directory, errno);
  }
  std::unique_ptr<ShardCache> cache(new ShardCache(directory + "/", limit_bytes, !usable));
  GG_ASSIGN_OR_RETURN(const auto lock, cache->LockDirectory(may_continue));
  cache->MakeRoom(0, [](const std::string&) { return true; });
  return cache;
}

ShardCache::~ShardCache() {
  std::error_code ignored;
  if (temporary_) std::filesystem::remove_all(directory_, ignored);
}

std::string ShardCache::NameOf(const std::string& identity, uint64_t size) {
  return absl::StrCat(identity, "-", size, ".tar");
}

std::unique_ptr<const DataFile> ShardCache::Find(const std::string& name) const {
  if (directory_.empty()) return nullptr;
  auto copy = OpenLocked(directory_ + name, O_RDONLY, LOCK_SH);
  if (copy == nullptr) return nullptr;
  if (copy->size() != SizeInName(name)) {
    unlink(copy->name().c_str());
    return nullptr;
  }
  futimens(copy->descriptor(), nullptr);
  return copy;
}

absl::StatusOr<std::unique_ptr<const DataFile>> ShardCache::LockDirectory(
    MayContinue may_continue) const {
  const std::string path = directory_ + ".lock";
  for (const absl::Time end = RealClock().Now() + kCacheLockTimeout; RealClock().Now() < end;) {
    if (auto lock = OpenLocked(path, O_RDWR | O_CREAT, LOCK_EX)) return lock;
    // The user may clear the cache at any time.
    std::error_code error(errno, std::generic_category());
    if (error.value() == ENOENT) std::filesystem::create_directories(directory_, error);
    if (error && error.value() != EWOULDBLOCK) return CacheWriteError(path, error.value());
    GG_RETURN_IF_ERROR(PauseFor(absl::Milliseconds(2), may_continue));
  }
  return absl::FailedPreconditionError(
      absl::StrCat(path, ": another process has held this lock for ",
                   absl::FormatDuration(kCacheLockTimeout), "; resume or end that process"));
}

bool ShardCache::MakeRoom(uint64_t bytes, MayEvict may_evict) const {
  // By name without kPartSuffix. Commit renames without the directory's lock, and a listing may
  // miss a file that is renamed meanwhile; the second listing cannot miss the same one.
  std::set<std::string> names;
  std::error_code error;
  for (int listing = 0; listing < 2; ++listing) {
    for (std::filesystem::directory_iterator it(directory_, error), end; !error && it != end;
         it.increment(error)) {
      const std::string name = it->path().filename();
      if (SizeInName(name) == 0) continue;
      // A download that nobody has locked was left by a process that died.
      if (absl::EndsWith(name, kPartSuffix) && RemoveUnlessInUse(it->path())) continue;
      names.emplace(absl::StripSuffix(name, kPartSuffix));
    }
    if (error) return false;
  }
  uint64_t needed = bytes;
  for (const std::string& name : names) needed += SizeInName(name);
  if (needed <= limit_bytes_) return true;

  std::vector<std::pair<std::filesystem::file_time_type, std::string>> victims;
  uint64_t evictable = 0;
  for (const std::string& name : names) {
    if (!may_evict(name)) continue;
    const auto used = std::filesystem::last_write_time(directory_ + name, error);
    if (error) continue;  // still a download
    victims.emplace_back(used, name);
    evictable += SizeInName(name);
  }
  if (bytes > 0 && needed - evictable > limit_bytes_) return false;
  std::sort(victims.begin(), victims.end());
  for (const auto& [used, name] : victims) {
    if (needed > limit_bytes_ && RemoveUnlessInUse(directory_ + name)) needed -= SizeInName(name);
  }
  return needed <= limit_bytes_;
}

absl::StatusOr<ShardCache::Reservation> ShardCache::Reserve(const std::string& name,
                                                            MayEvict may_evict,
                                                            MayContinue may_continue) const {
  const uint64_t size = SizeInName(name);
  if (size == 0 || size > limit_bytes_) return Reservation{nullptr, true};
  GG_ASSIGN_OR_RETURN(const auto lock, LockDirectory(may_continue));
  const std::string path = directory_ + name, part_path = absl::StrCat(path, kPartSuffix);
  RemoveUnlessInUse(part_path);
  if (access(part_path.c_str(), F_OK) == 0 || access(path.c_str(), R_OK) == 0) return Reservation{};
  if (!MakeRoom(size, may_evict)) return Reservation{nullptr, true};
  auto part = OpenLocked(part_path, O_RDWR | O_CREAT | O_EXCL, LOCK_SH);
  if (part == nullptr) return CacheWriteError(part_path, errno);
  const int descriptor = part->descriptor();
  Reservation reservation{std::make_unique<ShardDownload>(std::move(part))};
  if (fallocate(descriptor, 0, 0, static_cast<off_t>(size)) != 0 && errno != EOPNOTSUPP &&
      errno != EINTR) {
    return CacheWriteError(part_path, errno);
  }
  return reservation;
}

}  // namespace gg
