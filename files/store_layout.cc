// SPDX-License-Identifier: Apache-2.0
#include "files/store_layout.h"

#include <sys/stat.h>

#include <algorithm>

#include "absl/time/clock.h"
#include "core/status.h"
#include "files/storage/disk_storage.h"
#include "files/tree.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
namespace v1 = gossipgrad::v1;

constexpr char kArtifactFile[] = "artifact.pb";
constexpr char kKeysFile[] = "blocks.pb";
constexpr char kPulledFile[] = "pulled";

absl::Time ModifiedAt(const fs::path& path) {
  struct stat about = {};
  return stat(path.c_str(), &about) == 0 ? absl::TimeFromTimespec(about.st_mtim) : absl::Now();
}

}  // namespace

std::optional<Artifact> ArtifactDirectory::ReadArtifact() const {
  Artifact artifact;
  const auto bytes = platform::ReadFile(path / kArtifactFile, 1 << 20);
  if (bytes.ok() && artifact.ParseFromString(*bytes) && CheckArtifact(artifact).ok())
    return artifact;
  return std::nullopt;
}

bool ArtifactDirectory::Has(const Artifact& artifact) const {
  const std::optional<Artifact> stored = ReadArtifact();
  return stored.has_value() && DigestOf(*stored) == DigestOf(artifact);
}

absl::Status ArtifactDirectory::WriteArtifact(const Artifact& artifact) const {
  GG_RETURN_IF_ERROR(platform::MakeFolder(own_files()));
  return platform::WriteFile(path / kArtifactFile, artifact.SerializeAsString());
}

absl::Time ArtifactDirectory::Begun() const {
  return ModifiedAt(path / kArtifactFile);
}

absl::StatusOr<FileList> ArtifactDirectory::ReadList(const Artifact& artifact) const {
  GG_ASSIGN_OR_RETURN(const std::string bytes,
                      platform::ReadFile(own_files() / artifact.list(0).name(), kMaxListBytes));
  return ParseFileList(bytes);
}

absl::StatusOr<v1::BlockKeys> ArtifactDirectory::ReadKeys() const {
  GG_ASSIGN_OR_RETURN(const std::string bytes, platform::ReadFile(path / kKeysFile, INT32_MAX));
  if (v1::BlockKeys keys; keys.ParseFromString(bytes)) return keys;
  return absl::DataLossError((path / kKeysFile).string() + " is corrupt");
}

absl::Status ArtifactDirectory::WriteKeys(const v1::BlockKeys& keys) const {
  return platform::WriteFile(path / kKeysFile, keys.SerializeAsString());
}

absl::StatusOr<v1::BucketRecord> ArtifactDirectory::ReadRecord(const Artifact& artifact) const {
  v1::BucketRecord record;
  *record.mutable_artifact() = artifact;
  record.set_begun_nanos(absl::ToUnixNanos(Begun()));
  GG_ASSIGN_OR_RETURN(*record.mutable_keys(), ReadKeys());
  GG_ASSIGN_OR_RETURN(*record.mutable_list(),
                      platform::ReadFile(own_files() / artifact.list(0).name(), kMaxListBytes));
  return record;
}

absl::Status ArtifactDirectory::WriteRecord(const v1::BucketRecord& record) const {
  GG_RETURN_IF_ERROR(WriteArtifact(record.artifact()));
  SetModified(path / kArtifactFile, record.begun_nanos());
  GG_RETURN_IF_ERROR(
      platform::WriteFile(own_files() / record.artifact().list(0).name(), record.list()));
  return WriteKeys(record.keys());
}

absl::Status ArtifactDirectory::MarkPulled() const {
  return platform::WriteFile(path / kPulledFile, "");
}

void ArtifactDirectory::Touch() const {
  SetModified(path, absl::GetCurrentTimeNanos());
}

absl::Duration ArtifactDirectory::Idle() const {
  return absl::Now() - ModifiedAt(path);
}

void ArtifactDirectory::Remove() const {
  std::error_code ignored;
  fs::remove(path / kArtifactFile,
             ignored);  // It goes first, so that no half of an artifact is listed.
  fs::remove_all(path, ignored);
}

std::vector<ArtifactDirectory> DirectoriesIn(const fs::path& parent) {
  std::vector<ArtifactDirectory> directories;
  for (const fs::path& child : ChildrenOf(parent)) directories.push_back({child});
  return directories;
}

uint64_t BytesBelow(const fs::path& path) {
  struct stat about = {};
  if (lstat(path.c_str(), &about) != 0) return 0;
  if (!S_ISDIR(about.st_mode)) return static_cast<uint64_t>(about.st_size);
  uint64_t bytes = 0;
  for (const fs::path& child : ChildrenOf(path)) bytes += BytesBelow(child);
  return bytes;
}

std::vector<Artifact> StoreLayout::List(const std::string& job_id) const {
  std::vector<Artifact> found;
  for (const ArtifactDirectory& directory : DirectoriesIn(OfJob(job_id))) {
    if (auto artifact = directory.ReadArtifact()) found.push_back(*std::move(artifact));
  }
  std::ranges::sort(found, std::greater(),
                    [](const Artifact& one) { return ParseCheckpointName(one.name()); });
  return found;
}

absl::Time StoreLayout::DispensableSince(const std::string& job_id) const {
  const fs::path mark = OfJob(job_id) / kModelArtifact / kPulledFile;
  if (std::error_code none; fs::exists(mark, none)) return ModifiedAt(mark);
  const auto is_artifact = [](const ArtifactDirectory& directory) {
    std::error_code error;  // One that cannot be read may be a result too.
    return fs::exists(directory.path / kArtifactFile, error) || error;
  };
  return std::ranges::any_of(DirectoriesIn(OfJob(job_id)), is_artifact) ? absl::InfiniteFuture()
                                                                        : absl::InfinitePast();
}

absl::Status StoreLayout::LinkInto(const fs::path& copy) const {
  GG_RETURN_IF_ERROR(platform::MakeFolder(copy));
  for (const absl::string_view name : {"secret", "bucket", "archives", "jobs", "blocks"}) {
    GG_ASSIGN_OR_RETURN(const FileTree tree, ListTree(root, std::string(name), Links::kFollow));
    for (const auto& [path, stamp] : tree) {
      std::error_code error;
      if (path.ends_with('/')) {
        fs::create_directory(copy / path, error);
      } else if (name != "blocks" || !path.ends_with(kPartialSuffix)) {
        fs::create_hard_link(root / path, copy / path, error);
        if (error) fs::copy_file(root / path, copy / path, error);
      }
      errno = error.value();
      // A log may have dropped a segment meanwhile.
      if (error && errno != ENOENT) return FileError("write", copy / path);
    }
  }
  return absl::OkStatus();
}

}  // namespace gg
