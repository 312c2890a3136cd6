// SPDX-License-Identifier: Apache-2.0
//
// The artifacts that a coordinator keeps, in a directory (docs/formats/store.md#files). It knows
// nothing of rights.
// Thread-safety: thread-safe. Calls wait for the disk, so the coordinator's loop makes none but
// TokenOf.
// Errors: as in artifact.h.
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
#include "files/job_logs.h"

namespace gg {

struct FileStoreOptions {
  std::string directory;
  uint64_t max_bytes = 0;
  // Of the disk, left for the job store; a tenth of a small disk.
  uint64_t reserved_bytes = uint64_t{1} << 30;
  absl::Duration keep_unknown = absl::Hours(24 * 7);  // files of a job that this process never knew
  absl::Duration keep_unused = absl::Hours(1);  // archives without a job, and abandoned uploads
};

class FileStore {
 public:
  static absl::StatusOr<std::unique_ptr<FileStore>> Open(FileStoreOptions options);

  // FileAccess.token. The same after a restart.
  std::string TokenOf(const std::string& job_id) const;

  // Once complete, it replaces the artifact of its name. Two checkpoints of each training stay.
  absl::StatusOr<gossipgrad::v1::PutChunkResponse> Put(const Artifact& artifact, uint64_t offset,
                                                       absl::string_view data);
  // kNotFound: it has been deleted or replaced, and its last reader has paused for long.
  absl::StatusOr<std::string> Get(const Artifact& artifact, uint64_t offset, uint64_t max_bytes);

  struct Stored {
    Artifact artifact;
    absl::Time begun;  // its upload
  };
  // Checkpoints first, the newest first. "" lists the archives.
  std::vector<Stored> List(const std::string& job_id) const;

  // Returns the newest whole checkpoint of a DDP program, with the time of its first part.
  std::optional<std::pair<CheckpointId, absl::Time>> NewestWhole(const std::string& job_id) const;
  // Returns the bytes that another upload may have, if no checkpoint makes way for it.
  uint64_t Room() { return Measure().room_bytes; }
  struct Usage {
    uint64_t stored_bytes = 0;
    uint64_t room_bytes = 0;
  };
  // Walks the whole directory.
  Usage Measure() const;
  JobLogs& logs() { return logs_; }
  const std::filesystem::path& directory() const { return root_; }

  // Fills `copy` with hard links to all complete files, as they are at one moment.
  absl::Status LinkInto(const std::filesystem::path& copy);

  // Deletes what belongs to none of these job ids and archive names.
  void Collect(const std::set<std::string>& used);

 private:
  struct Upload;
  struct Download {
    std::shared_ptr<const ArtifactReader> reader;
    absl::Time used;
  };

  FileStore(FileStoreOptions options, std::string secret);
  std::filesystem::path DirectoryOf(const std::string& job_id) const;
  std::filesystem::path PathOf(const Artifact& artifact) const;
  bool Has(const Artifact& artifact) const;
  absl::StatusOr<std::shared_ptr<Upload>> FindOrBegin(const Artifact& artifact);
  absl::Status CheckRoom(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void DropUploads(absl::Duration idle, const std::string& but_not)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Keeps the newest of each training, and `spared`.
  void DropCheckpoints(const std::string& job_id, const std::string& spared)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Deletes the parts that can no longer belong to the newest whole checkpoint, or to an unconfirmed
  // save after it.
  void DropParts(const std::string& job_id, const CheckpointPart& arrived)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status Commit(const Artifact& artifact, const std::filesystem::path& staging)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const FileStoreOptions options_;
  const std::filesystem::path root_;
  const std::string secret_;
  JobLogs logs_{root_ / "jobs"};

  Mutex mu_;  // also held while directories are moved or deleted
  std::map<std::string, std::shared_ptr<Upload>> uploads_ ABSL_GUARDED_BY(mu_);  // by digest
  // Likewise. Open files outlast their deletion, so a slow download can finish.
  std::map<std::string, Download> downloads_ ABSL_GUARDED_BY(mu_);
  std::set<std::string> used_ ABSL_GUARDED_BY(mu_);    // at the last Collect
  std::set<std::string> served_ ABSL_GUARDED_BY(mu_);  // The jobs with an upload since then.
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_STORE_H_
