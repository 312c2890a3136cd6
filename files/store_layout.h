// SPDX-License-Identifier: Apache-2.0
//
// Where the artifacts lie in a coordinator's directory, and how one is read and written there
// (coordinator/store/README.md#files).
// Thread-safety: pure functions but for the files. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_STORE_LAYOUT_H_
#define GOSSIPGRAD_FILES_STORE_LAYOUT_H_

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "files/artifact.h"
#include "files/file_list.h"

namespace gg {

struct ArtifactDirectory {
  std::filesystem::path path;

  std::filesystem::path own_files() const { return path / "files"; }

  std::optional<Artifact> ReadArtifact() const;
  bool Has(const Artifact& artifact) const;
  absl::Status WriteArtifact(const Artifact& artifact) const;
  // Returns the time at which its upload began.
  absl::Time Begun() const;

  // These are for listed artifacts.
  absl::StatusOr<FileList> ReadList(const Artifact& artifact) const;
  absl::StatusOr<gossipgrad::v1::BlockKeys> ReadKeys() const;
  absl::Status WriteKeys(const gossipgrad::v1::BlockKeys& keys) const;
  absl::StatusOr<gossipgrad::v1::BucketRecord> ReadRecord(const Artifact& artifact) const;
  absl::Status WriteRecord(const gossipgrad::v1::BucketRecord& record) const;

  // Records that a user has downloaded the artifact.
  absl::Status MarkPulled() const;

  void Touch() const;
  // Returns the time since it was touched or has changed.
  absl::Duration Idle() const;
  // After an error, the next collection tries again.
  void Remove() const;
};

// Returns the directories in `parent`.
std::vector<ArtifactDirectory> DirectoriesIn(const std::filesystem::path& parent);
uint64_t BytesBelow(const std::filesystem::path& path);

struct StoreLayout {
  std::filesystem::path root;

  std::filesystem::path jobs() const { return root / "jobs"; }
  std::filesystem::path incoming() const { return root / "incoming"; }
  std::filesystem::path blocks() const { return root / "blocks"; }
  std::filesystem::path bucket_name() const {
    return root / "bucket";
  }  // Of the last start with one.
  // "" stands for the archives, here and in List.
  std::filesystem::path OfJob(const std::string& job_id) const {
    return job_id.empty() ? root / "archives" : jobs() / job_id;
  }
  ArtifactDirectory Of(const Artifact& artifact) const {
    return {OfJob(artifact.job_id()) / artifact.name()};
  }
  ArtifactDirectory StagingOf(const Artifact& artifact) const {
    return {incoming() / DigestOf(artifact)};
  }

  // Returns the complete artifacts: checkpoints first, and the newest first.
  std::vector<Artifact> List(const std::string& job_id) const;
  // Returns since when the job's files are not the only copy of its result: the last pull of its
  // final model. That is the infinite past without any artifact, and the infinite future without a pull.
  absl::Time DispensableSince(const std::string& job_id) const;
  // Fills `copy` with hard links to all but the unfinished uploads.
  absl::Status LinkInto(const std::filesystem::path& copy) const;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_STORE_LAYOUT_H_
