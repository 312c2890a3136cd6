// SPDX-License-Identifier: Apache-2.0
#include "files/store.h"

#include <sys/stat.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <system_error>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "core/checkpoint_id.h"
#include "core/clock.h"
#include "core/status.h"
#include "files/tree.h"
#include "platform/file.h"
#include "security/mac.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// An artifact's directory holds this file, and its own files in "files".
constexpr char kArtifactList[] = "artifact.pb";
constexpr absl::Duration kTransferIdle = absl::Minutes(1);
// In each direction. They share 256 file descriptors with the clients.
constexpr size_t kMaxOpenTransfers = 24;

uint64_t BytesBelow(const fs::path& path) {
  struct stat about = {};
  if (lstat(path.c_str(), &about) != 0) return 0;
  if (!S_ISDIR(about.st_mode)) return static_cast<uint64_t>(about.st_size);
  uint64_t bytes = 0;
  for (const fs::path& child : ChildrenOf(path)) bytes += BytesBelow(child);
  return bytes;
}

absl::Time ModifiedAt(const fs::path& path) {
  struct stat about = {};
  return stat(path.c_str(), &about) == 0 ? absl::TimeFromTimespec(about.st_mtim) : absl::Now();
}

void Touch(const fs::path& path) {
  std::error_code ignored;
  fs::last_write_time(path, fs::file_time_type::clock::now(), ignored);
}

void Discard(const fs::path& path) {
  std::error_code ignored;                    // the next Collect tries again
  fs::remove(path / kArtifactList, ignored);  // first, so that no half of it is listed
  fs::remove_all(path, ignored);
}

std::optional<Artifact> ArtifactIn(const fs::path& directory) {
  Artifact artifact;
  const auto bytes = platform::ReadFile(directory / kArtifactList, 1 << 20);
  if (bytes.ok() && artifact.ParseFromString(*bytes) && CheckArtifact(artifact).ok())
    return artifact;
  return std::nullopt;
}

std::string InMiB(uint64_t bytes) {
  return absl::StrFormat("%.1f MiB", static_cast<double>(bytes) / (1 << 20));
}

}  // namespace

struct FileStore::Upload {
  Upload(const Artifact& artifact, const fs::path& directory)
      : staging(directory), bytes(BytesOf(artifact)), writer(artifact, directory / "files") {}

  const fs::path staging;
  const uint64_t bytes;
  Mutex mu;  // before the store's
  ArtifactWriter writer ABSL_GUARDED_BY(mu);
  bool ended ABSL_GUARDED_BY(mu) = false;
};

FileStore::FileStore(FileStoreOptions options, std::string secret)
    : options_(std::move(options)), root_(options_.directory), secret_(std::move(secret)) {}

absl::StatusOr<std::unique_ptr<FileStore>> FileStore::Open(FileStoreOptions options) {
  if (mkdir(options.directory.c_str(), 0700) != 0 && errno != EEXIST)
    return FileError("create", options.directory);
  const std::string path = options.directory + "/secret";
  absl::StatusOr<std::string> secret = platform::ReadFile(path, kMacBytes);
  if (!secret.ok() || secret->size() != kMacBytes) {
    GG_ASSIGN_OR_RETURN(secret, NewSecret());
    GG_RETURN_IF_ERROR(platform::FillFile(
        path, 0600, [&](platform::AppendToFile append) { return append(*secret); }));
  }
  return std::unique_ptr<FileStore>(new FileStore(std::move(options), *std::move(secret)));
}

std::string FileStore::TokenOf(const std::string& job_id) const {
  return Mac(secret_, {job_id});
}

fs::path FileStore::DirectoryOf(const std::string& job_id) const {
  return job_id.empty() ? root_ / "archives" : root_ / "jobs" / job_id;
}

fs::path FileStore::PathOf(const Artifact& artifact) const {
  return DirectoryOf(artifact.job_id()) / artifact.name();
}

bool FileStore::Has(const Artifact& artifact) const {
  const std::optional<Artifact> stored = ArtifactIn(PathOf(artifact));
  return stored.has_value() && DigestOf(*stored) == DigestOf(artifact);
}

std::vector<FileStore::Stored> FileStore::List(const std::string& job_id) const {
  std::vector<Stored> found;
  for (const fs::path& directory : ChildrenOf(DirectoryOf(job_id))) {
    if (auto artifact = ArtifactIn(directory))
      found.push_back({*std::move(artifact), ModifiedAt(directory / kArtifactList)});
  }
  std::ranges::sort(found, std::greater(),
                    [](const Stored& one) { return ParseCheckpointName(one.artifact.name()); });
  return found;
}

std::optional<std::pair<CheckpointId, absl::Time>> FileStore::NewestWhole(
    const std::string& job_id) const {
  std::vector<Artifact> artifacts;
  for (Stored& stored : List(job_id)) artifacts.push_back(std::move(stored.artifact));
  const std::vector<Artifact> parts = NewestWholeParts(artifacts);
  if (parts.empty()) return std::nullopt;
  return std::pair(ParsePartName(parts[0].name())->id,
                   ModifiedAt(PathOf(parts[0]) / kArtifactList));
}

// Workers begin a checkpoint only when all of them have ended the one before.
void FileStore::DropParts(const std::string& job_id, const CheckpointPart& arrived) {
  const auto whole = NewestWhole(job_id);
  for (const auto& [artifact, begun] : List(job_id)) {
    const std::optional<CheckpointPart> part = ParsePartName(artifact.name());
    if (!part.has_value() || part->id >= arrived.id) continue;
    const bool is_newest_whole =
        !part->is_unconfirmed && whole.has_value() && part->id == whole->first;
    const bool is_outdated = whole.has_value() && part->id < whole->first;
    if (!is_newest_whole && (is_outdated || part->is_unconfirmed == arrived.is_unconfirmed))
      Discard(PathOf(artifact));
  }
}

absl::Status FileStore::LinkInto(const fs::path& copy) {
  MutexLock lock(&mu_);
  GG_RETURN_IF_ERROR(platform::MakeFolder(copy));
  for (const char* name : {"secret", "archives", "jobs"}) {
    GG_ASSIGN_OR_RETURN(const FileTree tree, ListTree(root_, name, Links::kFollow));
    for (const auto& [path, stamp] : tree) {
      std::error_code error;
      if (path.ends_with('/')) {
        fs::create_directory(copy / path, error);
      } else {
        fs::create_hard_link(root_ / path, copy / path, error);
        if (error) fs::copy_file(root_ / path, copy / path, error);
      }
      errno = error.value();
      // A log may have dropped a segment meanwhile.
      if (error && errno != ENOENT) return FileError("write", copy / path);
    }
  }
  return absl::OkStatus();
}

FileStore::Usage FileStore::Measure() const {
  const auto left = [](uint64_t all, uint64_t taken) { return all - std::min(all, taken); };
  std::error_code unknown;  // It gives the largest numbers.
  const fs::space_info disk = fs::space(root_, unknown);
  const uint64_t stored = BytesBelow(root_);
  const uint64_t reserved = std::min<uint64_t>(options_.reserved_bytes, disk.capacity / 10);
  return {stored, std::min(left(options_.max_bytes, stored), left(disk.available, reserved))};
}

absl::Status FileStore::CheckRoom(uint64_t bytes) {
  uint64_t promised = 0;
  for (const auto& [digest, upload] : uploads_)
    promised += upload->bytes - std::min(upload->bytes, BytesBelow(upload->staging));
  if (const uint64_t used = BytesBelow(root_) + promised; used + bytes > options_.max_bytes) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the coordinator has no room for ", InMiB(bytes), ": it uses ", InMiB(used),
                     " of ", InMiB(options_.max_bytes),
                     "; `ggctl delete` finished jobs, or raise gg-coordinator --files-gib"));
  }
  std::error_code error;
  const fs::space_info disk = fs::space(root_, error);
  const uint64_t reserved = std::min<uint64_t>(options_.reserved_bytes, disk.capacity / 10);
  if (error || promised + bytes + reserved <= disk.available) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the coordinator's disk has no room for ", InMiB(bytes), ": ",
                   InMiB(disk.available), " are free, and it reserves ", InMiB(reserved),
                   "; `ggctl delete` finished jobs, or mount a bucket on the workers"));
}

void FileStore::DropUploads(absl::Duration idle, const std::string& but_not) {
  for (const fs::path& staging : ChildrenOf(root_ / "incoming")) {
    if (staging.filename() == but_not || absl::Now() - ModifiedAt(staging) < idle) continue;
    uploads_.erase(staging.filename());
    Discard(staging);
  }
}

void FileStore::DropCheckpoints(const std::string& job_id, const std::string& spared) {
  std::map<uint32_t, int> count;  // by training
  for (const auto& [artifact, begun] : List(job_id)) {
    if (ParseCheckpointName(artifact.name()).has_value() && artifact.name() != spared &&
        ++count[artifact.training()] > 1)
      Discard(PathOf(artifact));
  }
}

absl::StatusOr<std::shared_ptr<FileStore::Upload>> FileStore::FindOrBegin(
    const Artifact& artifact) {
  const std::string digest = DigestOf(artifact);
  const fs::path staging = root_ / "incoming" / digest;
  MutexLock lock(&mu_);
  Touch(staging);
  if (const auto known = uploads_.find(digest); known != uploads_.end()) return known->second;
  if (Has(artifact)) {
    Touch(PathOf(artifact));  // an archive is about to get a job
    return nullptr;
  }
  const uint64_t missing = BytesOf(artifact) - std::min(BytesOf(artifact), BytesBelow(staging));
  if (uploads_.size() >= kMaxOpenTransfers) DropUploads(kTransferIdle, digest);
  if (uploads_.size() >= kMaxOpenTransfers) return absl::UnavailableError("too many uploads");
  if (const auto part = ParsePartName(artifact.name())) DropParts(artifact.job_id(), *part);
  if (!CheckRoom(missing).ok()) {
    DropUploads(kTransferIdle, digest);
    for (const fs::path& job : ChildrenOf(root_ / "jobs")) DropCheckpoints(job.filename(), "");
    GG_RETURN_IF_ERROR(CheckRoom(missing));
  }
  if (!ArtifactIn(staging).has_value()) {
    GG_RETURN_IF_ERROR(platform::MakeFolder(staging));
    GG_RETURN_IF_ERROR(platform::WriteFile(staging / kArtifactList, artifact.SerializeAsString()));
  }
  return uploads_[digest] = std::make_shared<Upload>(artifact, staging);
}

absl::Status FileStore::Commit(const Artifact& artifact, const fs::path& staging) {
  const fs::path path = PathOf(artifact);
  GG_RETURN_IF_ERROR(platform::SyncFolder(staging / "files"));
  GG_RETURN_IF_ERROR(platform::MakeFolder(path.parent_path()));
  Discard(path);
  if (std::rename(staging.c_str(), path.c_str()) != 0) return FileError("write", path);
  GG_RETURN_IF_ERROR(platform::SyncFolder(path.parent_path()));
  served_.insert(artifact.job_id());

  // A job that went back writes lower numbers, so the latest need not be the highest.
  if (ParseCheckpointName(artifact.name()).has_value())
    DropCheckpoints(artifact.job_id(), artifact.name());
  if (const auto part = ParsePartName(artifact.name())) DropParts(artifact.job_id(), *part);
  return absl::OkStatus();
}

absl::StatusOr<gossipgrad::v1::PutChunkResponse> FileStore::Put(const Artifact& artifact,
                                                                uint64_t offset,
                                                                absl::string_view data) {
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<Upload> upload, FindOrBegin(artifact));
  gossipgrad::v1::PutChunkResponse response;
  response.set_complete(true);
  if (upload == nullptr) return response;
  MutexLock own(&upload->mu);
  if (upload->ended) return absl::UnavailableError("another call has ended this upload");
  absl::Status status = upload->writer.Write(offset, data);
  response.set_offset(upload->writer.offset());
  response.set_complete(upload->writer.complete());
  if (status.ok() && !response.complete()) return response;
  upload->ended = true;
  MutexLock lock(&mu_);
  if (status.ok()) status = Commit(artifact, upload->staging);
  uploads_.erase(upload->staging.filename());
  Discard(upload->staging);
  if (status.ok()) return response;
  // The client would begin again, for ever.
  return absl::IsUnavailable(status) ? absl::UnknownError(status.message()) : status;
}

absl::StatusOr<std::string> FileStore::Get(const Artifact& artifact, uint64_t offset,
                                           uint64_t max_bytes) {
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  const std::string digest = DigestOf(artifact);
  std::shared_ptr<const ArtifactReader> reader;
  {
    MutexLock lock(&mu_);
    if (const auto open = downloads_.extract(digest)) {
      reader = open.mapped().reader;
    } else {
      if (!Has(artifact))
        return absl::NotFoundError(artifact.name() + " is no longer at the coordinator");
      std::vector<std::string> paths;
      for (const Artifact::File& file : artifact.files())
        paths.push_back(PathOf(artifact) / "files" / file.name());
      GG_ASSIGN_OR_RETURN(ArtifactReader opened, ArtifactReader::Open(paths));
      reader = std::make_shared<const ArtifactReader>(std::move(opened));
    }
    if (downloads_.size() < kMaxOpenTransfers) downloads_[digest] = {reader, RealClock().Now()};
  }
  return reader->Read(offset, max_bytes);
}

void FileStore::Collect(const std::set<std::string>& used) {
  MutexLock lock(&mu_);
  std::erase_if(downloads_, [](const auto& open) {
    return RealClock().Now() - open.second.used > kTransferIdle;
  });
  DropUploads(options_.keep_unused, "");
  for (const fs::path& archive : ChildrenOf(DirectoryOf(""))) {
    if (!used.contains(archive.filename()) &&
        absl::Now() - ModifiedAt(archive) >= options_.keep_unused)
      Discard(archive);
  }
  for (const fs::path& job : ChildrenOf(root_ / "jobs")) {
    // A coordinator that was started with the wrong store must not delete every model.
    const bool is_over =
        used_.contains(job.filename()) || absl::Now() - ModifiedAt(job) >= options_.keep_unknown;
    if (used.contains(job.filename()) || !is_over) continue;
    Discard(job);
    logs_.Forget(job.filename());
  }
  used_ = used;
  used_.merge(std::exchange(served_, {}));  // A job may begin and be deleted between two calls.
}

}  // namespace gg
