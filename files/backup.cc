// SPDX-License-Identifier: Apache-2.0
#include "files/backup.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <optional>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "files/tree.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr absl::string_view kBackupMark = "gossipgrad files 1\n";

constexpr char kRestoredSuffix[] = ".restored";

// Only its owner can enter it, since it will hold keys.
absl::Status MakeEmptyDirectory(const fs::path& path) {
  std::error_code ignored;
  fs::remove_all(path, ignored);
  return mkdir(path.c_str(), 0700) == 0 ? absl::OkStatus() : FileError("create", path);
}

// Returns where the database ends, if the mark follows it.
std::optional<int64_t> FindBackupMark(const std::string& store) {
  const auto number = [&store](int64_t offset, int64_t length) {
    int64_t value = 0;
    for (const char byte : platform::ReadRange(store, offset, length, length).value_or(""))
      value = value << 8 | static_cast<uint8_t>(byte);
    return value;
  };
  // SQLite's header has the size of a page at byte 16, and the number of pages at byte 28.
  const int64_t end = number(16, 2) * number(28, 4);
  const int64_t length = std::ssize(kBackupMark);
  if (platform::ReadRange(store, end, length, length).value_or("") != kBackupMark)
    return std::nullopt;
  return end;
}

// Moves what `to` lacks, and looks into the directories that both have down to `depth`.
absl::Status MergeInto(const fs::path& from, const fs::path& to, int depth) {
  std::error_code error;
  if (!fs::exists(from, error)) return absl::OkStatus();
  if (!fs::exists(to, error)) {
    fs::rename(from, to, error);
    if (error == std::errc::cross_device_link)
      fs::copy(from, to, fs::copy_options::recursive, error);
    errno = error.value();
    return error ? FileError("write", to) : absl::OkStatus();
  }
  if (depth == 0) return absl::OkStatus();
  for (const fs::path& child : ChildrenOf(from))
    GG_RETURN_IF_ERROR(MergeInto(child, to / child.filename(), depth - 1));
  return absl::OkStatus();
}

// A coordinator that was started on the new disk first has made a CA of its own.
absl::Status RestoreAuthority(const fs::path& from, const std::string& to) {
  const absl::StatusOr<std::string> wanted = platform::ReadFile(from / "ca.crt", 1 << 20);
  if (!wanted.ok()) return absl::OkStatus();
  if (platform::ReadFile(to + "/ca.crt", 1 << 20).value_or(*wanted) != *wanted)
    GG_RETURN_IF_ERROR(
        MergeInto(to, absl::StrCat(to, ".replaced-", absl::ToUnixSeconds(absl::Now())), 0));
  return MergeInto(from, to, 1);
}

}  // namespace

absl::Status WriteBackup(const BackupPlaces& places, FileStore* files, ArchiveSink sink) {
  const fs::path copy = places.store + ".backup";
  std::error_code error;
  const absl::Cleanup remove = [&] { fs::remove_all(copy, error); };
  GG_RETURN_IF_ERROR(MakeEmptyDirectory(copy));
  if (!places.ca.empty()) fs::copy(places.ca, copy / "certs", fs::copy_options::recursive, error);
  errno = error.value();
  if (error) return FileError("copy", places.ca);
  if (files != nullptr) GG_RETURN_IF_ERROR(files->LinkInto(copy / "files"));
  GG_ASSIGN_OR_RETURN(const FileTree tree, ListTree(copy, "", Links::kKeep));
  GG_RETURN_IF_ERROR(sink(kBackupMark));
  return StreamArchive(copy, PathsOf(tree), ArchiveKind::kCopy, sink);
}

absl::StatusOr<bool> RestoreBackup(const BackupPlaces& places) {
  const std::optional<int64_t> end = FindBackupMark(places.store);
  if (!end.has_value()) return false;
  const Descriptor store(open(places.store.c_str(), O_WRONLY | O_CLOEXEC));
  if (store.get() < 0) return FileError("write", places.store);
  const fs::path copy = places.store + ".backup";
  const fs::path files = places.store + ".files";
  const mode_t mask = umask(0077);
  std::error_code ignored;
  const absl::Cleanup undo = [&] {
    umask(mask);
    fs::remove_all(copy, ignored);
  };
  GG_RETURN_IF_ERROR(MakeEmptyDirectory(copy));
  GG_RETURN_IF_ERROR(
      UnpackArchive(places.store, copy, ArchiveKind::kCopy, *end + std::ssize(kBackupMark)));
  if (syncfs(store.get()) != 0) return FileError("write", copy);
  GG_RETURN_IF_ERROR(
      RestoreAuthority(copy / "certs", places.ca.empty() ? places.store + ".certs" : places.ca));
  fs::remove(files / "secret", ignored);  // Running workers have tokens of the snapshot's.
  GG_RETURN_IF_ERROR(MergeInto(copy / "files", files, /*depth=*/3));
  GG_RETURN_IF_ERROR(MergeInto(copy / "files/blocks", files / "blocks", /*depth=*/3));
  GG_RETURN_IF_ERROR(platform::WriteFile(
      places.store + kRestoredSuffix, absl::FormatTime(absl::Now(), absl::UTCTimeZone()) + "\n"));
  fs::remove(places.store + "-wal", ignored);  // It belongs to the store that this one replaces.
  if (syncfs(store.get()) != 0 || ftruncate(store.get(), *end) != 0)
    return FileError("write", places.store);
  return true;
}

absl::Time RestoreTimeOf(const std::string& store) {
  absl::Time time;
  const std::string text = platform::ReadFile(store + kRestoredSuffix, 1024).value_or("");
  return absl::ParseTime(absl::RFC3339_full, text, &time, nullptr) ? time : absl::InfinitePast();
}

std::string OmittedFromBackup(const FileStore* files) {
  const BlockStore* const bucket = files == nullptr ? nullptr : files->bucket_blocks();
  if (bucket == nullptr) return "";
  return absl::StrCat("It leaves ", InMiB(bucket->HeldBytes()),
                      " of scripts, checkpoints and models in ", bucket->storage().name(),
                      ". Restore it with the same --files-bucket; the coordinator then also finds "
                      "later uploads there.");
}

}  // namespace gg
