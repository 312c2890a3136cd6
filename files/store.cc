// SPDX-License-Identifier: Apache-2.0
#include "files/store.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/status.h"
#include "files/bucket_records.h"
#include "files/retention.h"
#include "files/tree.h"
#include "platform/file.h"
#include "security/mac.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
namespace v1 = gossipgrad::v1;

constexpr absl::Duration kTransferIdle = absl::Minutes(1);
constexpr absl::Duration kGivenUpIdle = absl::Seconds(10);  // Of an upload that has a successor.
// In each direction. They share 256 file descriptors with the clients.
constexpr size_t kMaxOpenTransfers = 24;
constexpr size_t kDeletionsPerCollection = 1000;  // In a bucket.

uint64_t BytesLeft(uint64_t all, uint64_t taken) {
  return all - std::min(all, taken);
}

// The client would begin again, for ever.
absl::Status WithoutRetry(const absl::Status& status) {
  return absl::IsUnavailable(status) ? absl::UnknownError(status.message()) : status;
}

}  // namespace

struct FileStore::Upload {
  Upload(const Artifact& artifact, const ArtifactDirectory& directory)
      : staging(directory), bytes(BytesOf(artifact)), writer(artifact, directory.own_files()) {}

  const ArtifactDirectory staging;
  const uint64_t bytes;
  Mutex mu;  // before the store's
  ArtifactWriter writer ABSL_GUARDED_BY(mu);
  bool ended ABSL_GUARDED_BY(mu) = false;
};

FileStore::FileStore(FileStoreOptions options, std::string secret)
    : options_(std::move(options)), layout_{options_.directory}, secret_(std::move(secret)) {
  if (options_.bucket != nullptr) {
    // Several clusters may share a bucket. A restored one has the secret, and so the name, of its snapshot.
    const std::string cluster =
        absl::BytesToHexString(Mac(secret_, {"bucket", "prefix"}).substr(0, 6));
    bucket_blocks_ = std::make_unique<BlockStore>(*options_.bucket, "gossipgrad-" + cluster + "/",
                                                  /*has_records=*/true);
  }
  MutexLock lock(&mu_);
  HoldBlocksIn(layout_.incoming());
  HoldBlocksIn(layout_.OfJob(""));
  for (const fs::path& job : ChildrenOf(layout_.jobs())) HoldBlocksIn(job);
}

absl::StatusOr<std::unique_ptr<FileStore>> FileStore::Open(FileStoreOptions options) {
  if (mkdir(options.directory.c_str(), 0700) != 0 && errno != EEXIST)
    return FileError("create", options.directory);
  std::error_code ignored;
  fs::remove_all(options.directory + "/packed", ignored);  // A cache of releases 0.5 and 0.6.
  const std::string path = options.directory + "/secret";
  absl::StatusOr<std::string> secret = platform::ReadFile(path, kMacBytes);
  if (!secret.ok() || secret->size() != kMacBytes) {
    GG_ASSIGN_OR_RETURN(secret, NewSecret());
    GG_RETURN_IF_ERROR(platform::FillFile(
        path, 0600, [&](platform::AppendToFile append) { return append(*secret); }));
  }
  return std::unique_ptr<FileStore>(new FileStore(std::move(options), *std::move(secret)));
}

void FileStore::HoldBlocksIn(const fs::path& parent) {
  const bool is_incoming = parent == layout_.incoming();
  for (const ArtifactDirectory& directory : DirectoriesIn(parent)) {
    const absl::StatusOr<BlockKeys> keys = directory.ReadKeys();
    if (absl::IsNotFound(keys.status())) continue;
    const std::optional<Artifact> artifact = directory.ReadArtifact();
    if (!keys.ok() || !artifact.has_value()) {
      knows_all_keys_ = false;
    } else if (is_incoming && layout_.Of(*artifact).Has(*artifact)) {
      directory.Remove();
    } else if (BlockStore* blocks =
                   keys->record_key().empty() ? &disk_blocks_ : bucket_blocks_.get()) {
      blocks->Hold(*artifact, *keys);
      if (is_incoming) offers_[DigestOf(*artifact)] = *artifact;
    }
  }
}

absl::StatusOr<BlockStore*> FileStore::BlocksHolding(const Artifact& artifact) {
  if (bucket_blocks_ != nullptr && bucket_blocks_->Holds(artifact)) return bucket_blocks_.get();
  if (disk_blocks_.Holds(artifact)) return &disk_blocks_;
  if (!layout_.Of(artifact).Has(artifact))
    return absl::FailedPreconditionError(artifact.name() + " is no longer at the coordinator");
  if (const auto keys = layout_.Of(artifact).ReadKeys(); !keys.ok())
    return absl::DataLossError(keys.status().message());
  return absl::FailedPreconditionError(
      artifact.name() + " is in a bucket: start gg-coordinator with its --files-bucket");
}

std::vector<Artifact> FileStore::List(const std::string& job_id) {
  MutexLock lock(&mu_);
  return layout_.List(job_id);
}

std::string FileStore::TokenOf(const std::string& job_id) const {
  return Mac(secret_, {job_id});
}

absl::Status FileStore::LinkInto(const fs::path& copy) {
  MutexLock lock(&mu_);
  return layout_.LinkInto(copy);
}

uint64_t FileStore::FreeDiskBytes() const {
  std::error_code unknown;  // It gives the largest numbers.
  const fs::space_info disk = fs::space(layout_.root, unknown);
  return BytesLeft(disk.available, std::min<uint64_t>(options_.reserved_bytes, disk.capacity / 10));
}

FileStore::Usage FileStore::Measure() const {
  const uint64_t stored = BytesBelow(layout_.root);
  return {stored, std::min(BytesLeft(options_.max_bytes, stored), FreeDiskBytes())};
}

uint64_t FileStore::RoomForModel() {
  if (bucket_blocks_ != nullptr) return UINT64_MAX;
  const uint64_t stored = Measure().stored_bytes;
  MutexLock lock(&mu_);
  std::vector<Artifact> older;
  for (const fs::path& job : ChildrenOf(layout_.jobs())) {
    const std::string id = job.filename();
    std::ranges::move(OlderSaves(layout_.List(id), 1, spared_[id]), std::back_inserter(older));
  }
  uint64_t freed = disk_blocks_.BytesOnlyOf(older);
  for (const Artifact& save : older) freed += BytesOf(save);
  return std::min(BytesLeft(options_.max_bytes, BytesLeft(stored, freed)), FreeDiskBytes() + freed);
}

absl::Status FileStore::NotePull(const Artifact& model) {
  GG_RETURN_IF_ERROR(CheckArtifact(model));
  MutexLock lock(&mu_);
  return layout_.Of(model).Has(model) ? layout_.Of(model).MarkPulled() : absl::OkStatus();
}

uint64_t FileStore::DisplacedBytes() const {
  std::map<std::string, std::vector<Artifact>> stored;  // By job.
  std::set<std::string> digests;
  std::vector<Artifact> displaced;
  uint64_t own_bytes = 0;
  for (const auto& [digest, offer] : offers_) {
    if (!stored.contains(offer.job_id())) stored[offer.job_id()] = layout_.List(offer.job_id());
    for (Artifact& old : DisplacedBy(offer, stored[offer.job_id()])) {
      if (!digests.insert(DigestOf(old)).second) continue;
      own_bytes += BytesOf(old);
      displaced.push_back(std::move(old));
    }
  }
  return own_bytes + disk_blocks_.BytesOnlyOf(displaced);
}

uint64_t FileStore::BytesOfSave(const Artifact& artifact) const {
  const std::optional<CheckpointPart> own = ParsePartName(artifact.name());
  if (!own.has_value()) return artifact.listed_bytes();
  std::vector<Artifact> known = layout_.List(artifact.job_id());
  for (const auto& [digest, offer] : offers_) known.push_back(offer);
  uint64_t bytes = 0;
  for (const Artifact& other : known) {
    if (other.job_id() == artifact.job_id() &&
        ParsePartName(other.name()).value_or(CheckpointPart()).id == own->id)
      bytes += other.listed_bytes();
  }
  return bytes;
}

absl::Status FileStore::CheckRoom(const Artifact& artifact, uint64_t bytes,
                                  uint64_t displaced_bytes) {
  // Blocks arrive meanwhile, so they count by their reservations.
  const uint64_t held = disk_blocks_.HeldBytes();
  uint64_t promised = 0;
  for (const auto& [digest, upload] : uploads_)
    promised += BytesLeft(upload->bytes, BytesBelow(upload->staging.own_files()));
  uint64_t needed = held + promised;
  for (const fs::path& child : ChildrenOf(layout_.root)) {
    if (child != layout_.blocks()) needed += BytesBelow(child);
  }
  const std::string no_room = "has no room for " + InMiB(bytes);
  if (BytesLeft(needed, displaced_bytes) > options_.max_bytes) {
    const uint64_t whole = std::max(bytes, BytesOfSave(artifact));
    if (whole > options_.max_bytes) {
      return absl::ResourceExhaustedError(
          absl::StrCat("the coordinator has no room for ", InMiB(whole),
                       ", which can never fit into its ", InMiB(options_.max_bytes),
                       ": raise gg-coordinator --files-gib, or give it --files-bucket"));
    }
    return absl::ResourceExhaustedError(absl::StrCat(
        "the coordinator ", no_room, ": it uses ",
        InMiB(BytesLeft(needed, bytes + displaced_bytes)), " of ", InMiB(options_.max_bytes),
        "; `ggctl delete` finished jobs, or raise gg-coordinator --files-gib"));
  }
  const uint64_t free_bytes = FreeDiskBytes();
  // Only a disk that is nearly full needs the walk that tells which blocks have arrived.
  if (promised + held <= free_bytes) return absl::OkStatus();
  promised += BytesLeft(held, BytesBelow(layout_.blocks()));
  if (promised <= free_bytes) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the coordinator's disk ", no_room, ": it can spare ",
                   InMiB(BytesLeft(free_bytes + bytes, promised)),
                   "; `ggctl delete` finished jobs, or give gg-coordinator --files-bucket"));
}

absl::Status FileStore::MakeRoom(const Artifact& artifact, uint64_t bytes) {
  Discard(OutdatedParts(layout_.List(artifact.job_id()), artifact));
  if (bucket_blocks_ != nullptr) return absl::OkStatus();
  if (CheckRoom(artifact, bytes, 0).ok()) return absl::OkStatus();
  layout_.StagingOf(artifact).Touch();
  DropUploads(kTransferIdle);
  const auto has_room = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return CheckRoom(artifact, bytes, 0).ok();
  };
  ShortenHistories(has_room);
  if (CheckRoom(artifact, bytes, DisplacedBytes()).ok()) return absl::OkStatus();
  // The end of the training has overtaken these checkpoints.
  for (const auto& [digest, offer] : std::map(offers_)) {
    if (artifact.is_final() && offer.job_id() == artifact.job_id() && !IsOutput(offer))
      Discard(layout_.StagingOf(offer));
  }
  DropPins(absl::ZeroDuration());  // A save matters more than the download of an older one.
  return CheckRoom(artifact, bytes, DisplacedBytes());
}

void FileStore::ShortenHistories(absl::FunctionRef<bool()> has_room) {
  const std::vector<fs::path> jobs = ChildrenOf(layout_.jobs());
  size_t longest = 0;
  for (const fs::path& job : jobs) longest = std::max(longest, ChildrenOf(job).size());
  for (size_t count = longest; count > 0; count = count > 4 ? count / 2 : count - 1) {
    for (const fs::path& job : jobs) {
      const std::string id = job.filename();
      const std::vector<Artifact> older = OlderSaves(layout_.List(id), count, spared_[id]);
      Discard(older);
      if (!older.empty() && has_room()) return;
    }
  }
}

void FileStore::Spare(const SparedSaves& saves) {
  MutexLock lock(&mu_);
  for (const auto& [job_id, names] : saves) spared_[job_id] = names;
}

void FileStore::Discard(const ArtifactDirectory& directory) {
  const std::optional<Artifact> artifact = directory.ReadArtifact();
  uploads_.erase(directory.path.filename());
  offers_.erase(directory.path.filename());
  directory.Remove();
  if (!artifact.has_value() || !IsListed(*artifact) || layout_.Of(*artifact).Has(*artifact)) return;
  if (bucket_blocks_ != nullptr) bucket_blocks_->Release(*artifact);
  disk_blocks_.Release(*artifact);
  disk_blocks_.DeleteReleased(SIZE_MAX).IgnoreError();
}

void FileStore::Discard(const std::vector<Artifact>& stored) {
  for (const Artifact& artifact : stored) Discard(layout_.Of(artifact));
}

void FileStore::DropUploads(absl::Duration idle) {
  for (const ArtifactDirectory& staging : DirectoriesIn(layout_.incoming())) {
    if (staging.Idle() >= idle) Discard(staging);
  }
}

void FileStore::DropPins(absl::Duration idle, const std::string& job_id) {
  if (bucket_blocks_ != nullptr) bucket_blocks_->Unpin(idle, job_id);
  disk_blocks_.Unpin(idle, job_id);
  disk_blocks_.DeleteReleased(SIZE_MAX).IgnoreError();
}

absl::StatusOr<std::shared_ptr<FileStore::Upload>> FileStore::FindOrBegin(
    const Artifact& artifact) {
  const std::string digest = DigestOf(artifact);
  const ArtifactDirectory staging = layout_.StagingOf(artifact);
  MutexLock lock(&mu_);
  staging.Touch();
  if (const auto known = uploads_.find(digest); known != uploads_.end()) return known->second;
  if (offers_.contains(digest)) return nullptr;
  if (const std::optional<Artifact> stored = layout_.Of(artifact).ReadArtifact()) {
    // An archive's name says what it holds. Jobs share it, so nobody may replace it.
    const bool is_same = DigestOf(*stored) == digest || artifact.job_id().empty();
    layout_.Of(artifact).Touch();  // An archive is about to get a job.
    if (is_same && (!IsListed(*stored) || BlocksHolding(*stored).ok())) return nullptr;
  }
  if (uploads_.size() >= kMaxOpenTransfers) DropUploads(kTransferIdle);
  if (uploads_.size() >= kMaxOpenTransfers) return absl::UnavailableError("too many uploads");
  if (!staging.Has(artifact)) GG_RETURN_IF_ERROR(staging.WriteArtifact(artifact));
  return uploads_[digest] = std::make_shared<Upload>(artifact, staging);
}

absl::Status FileStore::ConfirmReusedBlocks(const Artifact& artifact, const UploadingJob& job) {
  GG_ASSIGN_OR_RETURN(const FileList list, layout_.StagingOf(artifact).ReadList(artifact));
  BlockStore& blocks = bucket_blocks_ != nullptr ? *bucket_blocks_ : disk_blocks_;
  return blocks.ConfirmReused(artifact, DistinctBlocksOf(list), job.resumed_job);
}

absl::Status FileStore::ReserveBlocks(const Artifact& artifact, const UploadingJob& job) {
  const ArtifactDirectory staging = layout_.StagingOf(artifact);
  GG_ASSIGN_OR_RETURN(const FileList list, staging.ReadList(artifact));
  BlockStore& blocks = bucket_blocks_ != nullptr ? *bucket_blocks_ : disk_blocks_;
  GG_RETURN_IF_ERROR(
      staging.WriteKeys(blocks.Reserve(artifact, DistinctBlocksOf(list), job.resumed_job)));
  for (const auto& [digest, earlier] : std::map(offers_)) {
    if (AreSuccessiveUploads(earlier, artifact) &&
        layout_.StagingOf(earlier).Idle() >= kGivenUpIdle)
      Discard(layout_.StagingOf(earlier));
  }
  offers_[DigestOf(artifact)] = artifact;
  return MakeRoom(artifact, blocks.BytesOnlyOf({artifact}));
}

absl::Status FileStore::Commit(const Artifact& artifact, const UploadingJob& job) {
  const ArtifactDirectory staging = layout_.StagingOf(artifact);
  const ArtifactDirectory place = layout_.Of(artifact);
  GG_RETURN_IF_ERROR(platform::SyncFolder(staging.own_files()));
  GG_RETURN_IF_ERROR(platform::MakeFolder(place.path.parent_path()));
  place.Has(artifact) ? place.Remove() : Discard(place);
  if (std::rename(staging.path.c_str(), place.path.c_str()) != 0)
    return FileError("write", place.path);
  offers_.erase(DigestOf(artifact));
  GG_RETURN_IF_ERROR(platform::SyncFolder(place.path.parent_path()));
  if (artifact.job_id().empty()) return absl::OkStatus();

  const std::string& id = artifact.job_id();
  // A job that went back writes lower numbers, so the latest need not be the highest.
  std::set<std::string> spared = spared_[id];
  spared.insert(SaveNameOf(artifact));
  if (!IsOutput(artifact)) Discard(OlderSaves(layout_.List(id), job.kept_saves, spared));
  Discard(OutdatedParts(layout_.List(id), artifact));
  const std::vector<Artifact> stored = layout_.List(id);
  // A save that may be torn exceeds the limit for a while, rather than replace the only good one.
  if (job.has_heir || artifact.is_unproven() || !IsWholeIn(artifact, stored))
    return absl::OkStatus();
  for (const std::vector<Artifact>& save : InOrderOfLoss(DisplacedBy(artifact, stored), spared)) {
    if (Measure().stored_bytes <= options_.max_bytes) break;
    Discard(save);
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::PutChunkResponse> FileStore::CommitIfWhole(const Artifact& artifact,
                                                              const UploadingJob& job) {
  v1::PutChunkResponse response;
  const absl::StatusOr<BlockStore*> blocks = BlocksHolding(artifact);
  if (!blocks.ok()) {
    // An archive of its name may be stored in another form.
    response.set_complete(artifact.job_id().empty() &&
                          layout_.Of(artifact).ReadArtifact().has_value());
    return response.complete() ? absl::StatusOr<v1::PutChunkResponse>(response) : blocks.status();
  }
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> missing, (*blocks)->FindMissing(artifact));
  response.mutable_missing()->Assign(missing.begin(), missing.end());
  if (!missing.empty()) return response;
  if (*blocks != &disk_blocks_ && !layout_.Of(artifact).Has(artifact)) {
    absl::StatusOr<v1::BucketRecord> record = layout_.StagingOf(artifact).ReadRecord(artifact);
    if (!record.ok())
      return absl::UnavailableError(record.status().message());  // Another call has ended it.
    record->set_job_name(job.name);
    GG_RETURN_IF_ERROR(WriteBucketRecord(*options_.bucket, secret_, *record));
  }
  MutexLock lock(&mu_);
  if (offers_.contains(DigestOf(artifact))) GG_RETURN_IF_ERROR(WithoutRetry(Commit(artifact, job)));
  response.set_complete(layout_.Of(artifact).Has(artifact));
  return response;
}

absl::StatusOr<v1::PutChunkResponse> FileStore::Put(const Artifact& artifact, uint64_t offset,
                                                    absl::string_view data,
                                                    const UploadingJob& job) {
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  if (!IsListed(artifact)) return absl::InvalidArgumentError("an upload must list its files");
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<Upload> upload, FindOrBegin(artifact));
  if (upload != nullptr) {
    MutexLock own(&upload->mu);
    if (upload->ended) return absl::UnavailableError("another call has ended this upload");
    absl::Status status = upload->writer.Write(offset, data);
    if (status.ok() && !upload->writer.complete()) {
      v1::PutChunkResponse response;
      response.set_offset(upload->writer.offset());
      return response;
    }
    if (status.ok()) {
      status = ConfirmReusedBlocks(artifact, job);
      if (absl::IsAborted(status))
        return status;  // The client waits for the bucket, and calls again.
    }
    upload->ended = true;
    MutexLock lock(&mu_);
    uploads_.erase(upload->staging.path.filename());
    served_.insert(artifact.job_id());
    if (status.ok()) status = ReserveBlocks(artifact, job);
    if (!status.ok()) Discard(upload->staging);
    GG_RETURN_IF_ERROR(WithoutRetry(status));
  }
  GG_ASSIGN_OR_RETURN(v1::PutChunkResponse response, CommitIfWhole(artifact, job));
  response.set_offset(BytesOf(artifact));
  return response;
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
      const ArtifactDirectory place = layout_.Of(artifact);
      if (!place.Has(artifact))
        return absl::NotFoundError(artifact.name() + " is no longer at the coordinator");
      std::vector<std::string> paths;
      for (const Artifact::File& file : OwnFilesOf(artifact))
        paths.push_back(place.own_files() / file.name());
      GG_ASSIGN_OR_RETURN(ArtifactReader opened, ArtifactReader::Open(paths));
      reader = std::make_shared<const ArtifactReader>(std::move(opened));
    }
    if (IsListed(artifact)) {
      GG_ASSIGN_OR_RETURN(BlockStore* const blocks, BlocksHolding(artifact));
      blocks->Pin(artifact);
    } else if (downloads_.size() < kMaxOpenTransfers) {
      downloads_[digest] = {reader, RealClock().Now()};
    }
  }
  return reader->Read(offset, max_bytes);
}

absl::StatusOr<std::vector<std::string>> FileStore::Locate(const Artifact& artifact, ObjectUse use,
                                                           const std::vector<std::string>& hashes,
                                                           const std::string& content_md5) {
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  if (hashes.size() > kMaxLocatedBlocks)
    return absl::InvalidArgumentError("too many blocks in one call");
  GG_ASSIGN_OR_RETURN(BlockStore* const blocks, BlocksHolding(artifact));
  use == ObjectUse::kRead ? blocks->Pin(artifact) : layout_.StagingOf(artifact).Touch();
  return blocks->Sign(artifact, use, hashes, content_md5);
}

absl::Status FileStore::Verify(const Artifact& artifact, const std::vector<std::string>& hashes) {
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  if (hashes.size() != 1) return absl::InvalidArgumentError("name one corrupt block in each call");
  GG_ASSIGN_OR_RETURN(BlockStore* const blocks, BlocksHolding(artifact));
  blocks->Verify(artifact, hashes.front());
  return absl::OkStatus();
}

absl::Status FileStore::MoveBlock(const v1::MoveBlockRequest& request,
                                  v1::MoveBlockResponse& response) {
  GG_ASSIGN_OR_RETURN(const DiskStorage::Grant grant, disk_.Verify(request.url(), absl::Now()));
  if (grant.use == ObjectUse::kRead)
    return disk_.ReadChunk(grant.key, request.offset(),
                           std::min(request.max_bytes(), kMaxChunkBytes), *response.mutable_data());
  const auto check = [&](const std::string& path) -> absl::Status {
    GG_ASSIGN_OR_RETURN(const std::string hash, HashOfBlockFile(path));
    return hash == HashInKey(grant.key)
               ? absl::OkStatus()
               : absl::DataLossError("a block has arrived corrupt: checksum mismatch");
  };
  const absl::StatusOr<bool> is_complete =
      disk_.WriteChunk(grant, request.offset(), request.data(), check);
  response.set_complete(is_complete.value_or(false));
  return WithoutRetry(is_complete.status());
}

absl::Status FileStore::Collect(const std::set<std::string>& used) {
  {
    MutexLock lock(&mu_);
    std::erase_if(downloads_, [](const auto& open) {
      return RealClock().Now() - open.second.used > kTransferIdle;
    });
    DropUploads(options_.keep_unused);
    DropPins(kTransferIdle);
    for (const ArtifactDirectory& archive : DirectoriesIn(layout_.OfJob(""))) {
      if (!used.contains(archive.path.filename()) && archive.Idle() >= options_.keep_unused)
        Discard(archive);
    }
    for (const ArtifactDirectory& job : DirectoriesIn(layout_.jobs())) {
      const std::string id = job.path.filename();
      if (used.contains(id)) continue;
      // A coordinator that was started with the wrong store must not delete every model.
      const absl::Time kept_since = std::max(options_.restored, layout_.DispensableSince(id));
      const absl::Duration age = std::min(job.Idle(), absl::Now() - kept_since);
      if (!used_.contains(id) && age < options_.keep_unknown) continue;
      for (const auto& [digest, offer] : std::map(offers_)) {
        if (offer.job_id() == id) Discard(layout_.StagingOf(offer));
      }
      Discard(layout_.List(id));
      DropPins(kTransferIdle, id);
      job.Remove();
      logs_.Forget(id);
    }
    std::erase_if(spared_,
                  [&](const auto& job) { return job.second.empty() || !used.contains(job.first); });
    used_ = used;
    used_.merge(std::exchange(served_, {}));  // A job may begin and be deleted between two calls.
  }
  return bucket_blocks_ == nullptr ? absl::OkStatus()
                                   : bucket_blocks_->DeleteReleased(kDeletionsPerCollection);
}

absl::StatusOr<bool> FileStore::Adopt(const v1::BucketRecord& record) {
  const Artifact& artifact = record.artifact();
  const ArtifactDirectory place = layout_.Of(artifact);
  MutexLock lock(&mu_);
  const bool is_outdated = place.ReadArtifact().has_value() &&
                           place.Begun() >= absl::FromUnixNanos(record.begun_nanos());
  if (is_outdated || offers_.contains(DigestOf(artifact)) || uploads_.contains(DigestOf(artifact)))
    return false;
  GG_RETURN_IF_ERROR(layout_.StagingOf(artifact).WriteRecord(record));
  bucket_blocks_->Hold(artifact, record.keys());
  GG_RETURN_IF_ERROR(
      Commit(artifact, {.resumed_job = "", .has_heir = true, .kept_saves = SIZE_MAX}));
  return true;
}

absl::StatusOr<std::set<std::string>> FileStore::Reconcile() {
  const absl::Duration age = knows_all_keys_ ? options_.keep_strays : absl::InfiniteDuration();
  GG_ASSIGN_OR_RETURN(std::vector<StoredObject> strays, disk_blocks_.FindStrays());
  disk_blocks_.ReleaseStrays(strays, age);
  std::set<std::string> jobs;
  if (bucket_blocks_ == nullptr) return jobs;
  GG_ASSIGN_OR_RETURN(strays, bucket_blocks_->FindStrays());
  GG_ASSIGN_OR_RETURN(const auto records, ReadStrayRecords(*bucket_blocks_, secret_, strays));
  for (const v1::BucketRecord& record : records) {
    GG_ASSIGN_OR_RETURN(const bool is_new, Adopt(record));
    if (is_new) jobs.insert(record.artifact().job_id());
  }
  bucket_blocks_->ReleaseStrays(strays, age);
  return jobs;
}

absl::Status FileStore::CheckBlocks() {
  std::vector<Artifact> stored = layout_.List("");
  for (const fs::path& job : ChildrenOf(layout_.jobs()))
    std::ranges::move(layout_.List(job.filename()), std::back_inserter(stored));
  for (const Artifact& artifact : stored) {
    const absl::StatusOr<BlockStore*> blocks = BlocksHolding(artifact);
    if (!blocks.ok()) continue;
    const auto missing = (*blocks)->FindMissing(artifact);
    if (!missing.ok() || missing->empty()) continue;
    const std::string what = artifact.job_id().empty()
                                 ? "a script"
                                 : absl::StrCat(artifact.name(), " of job ", artifact.job_id());
    return absl::DataLossError(
        absl::StrCat((*blocks)->storage().name(), " lacks blocks of ", what));
  }
  return absl::OkStatus();
}

}  // namespace gg
