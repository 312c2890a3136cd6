// SPDX-License-Identifier: Apache-2.0
//
// The artifacts that a coordinator keeps (coordinator/store/README.md#files). Their lists are in a directory,
// and their blocks there or in a bucket. It knows nothing of rights.
// Thread-safety: thread-safe. Calls wait for the disk, so the coordinator's loop makes none but
// TokenOf.
// Errors: as in artifact.h and storage/object_storage.h.
#ifndef GOSSIPGRAD_FILES_STORE_H_
#define GOSSIPGRAD_FILES_STORE_H_

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/sync.h"
#include "files/artifact.h"
#include "files/block_store.h"
#include "files/job_logs.h"
#include "files/storage/disk_storage.h"
#include "files/store_layout.h"

namespace gg {

struct FileStoreOptions {
  std::string directory;
  uint64_t max_bytes = 0;  // On the disk. What an upload will displace does not count meanwhile.
  // Of the disk, left for the job store; a tenth of a small disk.
  uint64_t reserved_bytes = uint64_t{1} << 30;
  // The files of a job that this process never knew, unless they are the only copy of a result.
  absl::Duration keep_unknown = absl::Hours(24 * 7);
  absl::Duration keep_unused = absl::Hours(1);   // archives without a job, and abandoned uploads
  absl::Duration keep_strays = absl::Hours(24);  // blocks of ours that no list names
  absl::Time restored = absl::InfinitePast();    // from a snapshot; keep_unknown begins no earlier
  std::shared_ptr<ObjectStorage> bucket = nullptr;  // for new blocks; null: they go to the disk
};

// What the store must know of an upload's job.
struct UploadingJob {
  std::string resumed_job;  // Its blocks need not be sent again.
  bool has_heir = false;    // Another job may still resume from this one's checkpoint.
  size_t kept_saves = 2;
  std::string name = {};
};

// The checkpoints that stay whatever their age, by job id.
using SparedSaves = std::map<std::string, std::set<std::string>>;

class FileStore {
 public:
  static absl::StatusOr<std::unique_ptr<FileStore>> Open(FileStoreOptions options);

  // FileAccess.token. The same after a restart.
  std::string TokenOf(const std::string& job_id) const;

  // Takes a chunk of the artifact's own files. Once they and all listed blocks are there, it replaces
  // the artifact of its name, and deletes what retention.h allows.
  absl::StatusOr<gossipgrad::v1::PutChunkResponse> Put(const Artifact& artifact, uint64_t offset,
                                                       absl::string_view data,
                                                       const UploadingJob& job = {});
  // kNotFound: it has been deleted or replaced, and its last reader has paused for long.
  absl::StatusOr<std::string> Get(const Artifact& artifact, uint64_t offset, uint64_t max_bytes);
  // Returns a signed URL for each block, and keeps the transfer's files for a while longer.
  absl::StatusOr<std::vector<std::string>> Locate(const Artifact& artifact, ObjectUse use,
                                                  const std::vector<std::string>& hashes,
                                                  const std::string& content_md5 = "");
  // Verifies blocks that a client has found corrupt, so that no upload reuses them.
  absl::Status Verify(const Artifact& artifact, const std::vector<std::string>& hashes);
  // Replaces what earlier calls have said about these jobs.
  void Spare(const SparedSaves& saves);
  // Serves such a URL of the disk.
  absl::Status MoveBlock(const gossipgrad::v1::MoveBlockRequest& request,
                         gossipgrad::v1::MoveBlockResponse& response);

  // Unlike layout().List, it never misses an artifact that is being replaced.
  std::vector<Artifact> List(const std::string& job_id);

  const StoreLayout& layout() const { return layout_; }
  JobLogs& logs() { return logs_; }

  // Returns the bytes that a new job's model may have, once all old checkpoints have made way.
  uint64_t RoomForModel();
  // Records a download of a final model, unless that has been replaced meanwhile.
  absl::Status NotePull(const Artifact& model);
  struct Usage {
    uint64_t stored_bytes = 0;
    uint64_t room_bytes = 0;
  };
  // Walks the whole directory. The bucket does not count.
  Usage Measure() const;
  // Returns null without a bucket.
  const BlockStore* bucket_blocks() const { return bucket_blocks_.get(); }

  // Fills `copy` with hard links to all complete files, as they are at one moment.
  absl::Status LinkInto(const std::filesystem::path& copy);

  // Only one thread may call the rest.
  // Deletes what belongs to none of these job ids and archive names. An error is the bucket's.
  absl::Status Collect(const std::set<std::string>& used);
  // Lists all blocks. It takes in the artifacts that only the bucket knows, as after a restore, and
  // gives the strays to Collect. Returns the ids of those artifacts' jobs.
  absl::StatusOr<std::set<std::string>> Reconcile();
  // Call it after that. kDataLoss: a stored artifact lacks blocks, which its job's next upload sends again.
  absl::Status CheckBlocks();

 private:
  struct Upload;
  struct Download {
    std::shared_ptr<const ArtifactReader> reader;
    absl::Time used;
  };

  FileStore(FileStoreOptions options, std::string secret);
  void HoldBlocksIn(const std::filesystem::path& parent) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<BlockStore*> BlocksHolding(const Artifact& artifact);

  // Returns null if the artifact's own files are there.
  absl::StatusOr<std::shared_ptr<Upload>> FindOrBegin(const Artifact& artifact);
  absl::Status ConfirmReusedBlocks(const Artifact& artifact, const UploadingJob& job);
  absl::Status ReserveBlocks(const Artifact& artifact, const UploadingJob& job)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<gossipgrad::v1::PutChunkResponse> CommitIfWhole(const Artifact& artifact,
                                                                 const UploadingJob& job);
  absl::Status Commit(const Artifact& artifact, const UploadingJob& job)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::StatusOr<bool> Adopt(const gossipgrad::v1::BucketRecord& record);

  uint64_t FreeDiskBytes() const;
  // Returns the size of the artifact, with the other ranks' parts of it that are known so far.
  uint64_t BytesOfSave(const Artifact& artifact) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  uint64_t DisplacedBytes() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The upload of `artifact` is counted already, and needs `bytes`.
  absl::Status CheckRoom(const Artifact& artifact, uint64_t bytes, uint64_t displaced_bytes)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status MakeRoom(const Artifact& artifact, uint64_t bytes)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  // Deletes the old checkpoints of all jobs, the longest histories first, until `has_room`.
  void ShortenHistories(absl::FunctionRef<bool()> has_room) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Discard(const ArtifactDirectory& directory) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Discard(const std::vector<Artifact>& stored) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void DropUploads(absl::Duration idle) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void DropPins(absl::Duration idle, const std::string& job_id = "")
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const FileStoreOptions options_;
  const StoreLayout layout_;
  const std::string secret_;
  JobLogs logs_{layout_.jobs()};
  DiskStorage disk_{layout_.blocks(), secret_};
  BlockStore disk_blocks_{disk_, "", /*has_records=*/false};
  std::unique_ptr<BlockStore> bucket_blocks_;
  bool knows_all_keys_ = true;  // Otherwise, what looks like a stray may be needed.

  Mutex mu_;  // also held while directories are moved or deleted
  // These three are by digest. An upload becomes an offer when its list has arrived.
  std::map<std::string, std::shared_ptr<Upload>> uploads_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, Artifact> offers_ ABSL_GUARDED_BY(mu_);
  // Open files outlast their deletion, so a slow download can finish.
  std::map<std::string, Download> downloads_ ABSL_GUARDED_BY(mu_);
  SparedSaves spared_ ABSL_GUARDED_BY(mu_);
  std::set<std::string> used_ ABSL_GUARDED_BY(mu_);    // at the last Collect
  std::set<std::string> served_ ABSL_GUARDED_BY(mu_);  // The jobs with an upload since then.
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_STORE_H_
