// SPDX-License-Identifier: Apache-2.0
//
// The two ends of a transfer on disk. Both hold one chunk in memory at a time.
// Thread-safety: thread-compatible.
// Errors: name the path. kResourceExhausted: the disk is full. kDataLoss: a hash does not match.
#ifndef GOSSIPGRAD_FILES_ARTIFACT_H_
#define GOSSIPGRAD_FILES_ARTIFACT_H_

#include <cerrno>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/checkpoint_id.h"
#include "core/descriptor.h"
#include "files/storage/file_io.h"
#include "gossipgrad/v1/file_service.pb.h"
#include "security/sha256.h"

namespace gg {

using gossipgrad::v1::Artifact;

inline constexpr char kModelArtifact[] = "model";
inline constexpr char kFilesArtifact[] = "files";  // What a script has saved.
// With a job's restarts, a dot and a rank, it names the output files that no lower rank has.
inline constexpr char kShardPrefix[] = "shard-";
inline constexpr uint64_t kMaxChunkBytes = 3 << 20;  // within the coordinator's limit of a message

inline constexpr uint64_t kMaxListBytes = 64 << 20;

// One machine's files of a DDP program's checkpoint. The checkpoint is whole with all its parts.
struct CheckpointPart {
  CheckpointId id;
  int rank = 0;
  int size = 1;
  bool is_unconfirmed = false;  // The save may be torn, so no restart takes it.
};
std::string NameOf(const CheckpointPart& part);  // "checkpoint-000012-view-3.part-0-of-2"
std::optional<CheckpointPart> ParsePartName(absl::string_view name);
// Returns the whole checkpoints of a DDP program, the newest first, each as its parts by rank.
std::vector<std::vector<Artifact>> WholeSaves(const std::vector<Artifact>& artifacts);
// Returns the first of those, or no parts.
std::vector<Artifact> NewestWholeParts(const std::vector<Artifact>& artifacts);
// Returns the name of the checkpoint that the artifact is, or is a part of; else "".
std::string SaveNameOf(const Artifact& artifact);
// Returns the parts of the newest unconfirmed save by rank. Those of lost machines are missing.
std::vector<Artifact> NewestUnconfirmedParts(const std::vector<Artifact>& artifacts);

// A listed artifact has only a list of its files, whose blocks are stored apart (file_list.h).
// A packed one, as release 0.4 stored them, has the files themselves. Only download.cc unpacks it.
inline bool IsListed(const Artifact& artifact) {
  return !artifact.list().empty();
}
// Returns whether it is a model, a shard of one, or a script's files.
bool IsOutput(const Artifact& artifact);
// Returns the files that travel in chunks: the list, or those of a packed artifact.
const google::protobuf::RepeatedPtrField<Artifact::File>& OwnFilesOf(const Artifact& artifact);
// Returns the size of those files.
uint64_t BytesOf(const Artifact& artifact);
// Differs for any two artifacts.
std::string DigestOf(const Artifact& artifact);
// Whether `name` stays inside a directory that it is appended to.
bool IsPlainName(absl::string_view name);
// kInvalidArgument: it must not be used to make paths.
absl::Status CheckArtifact(const Artifact& artifact);

// Keeps its files open, so they may be deleted or replaced meanwhile.
class ArtifactReader {
 public:
  static absl::StatusOr<ArtifactReader> Open(const std::vector<std::string>& paths);
  // Returns the SHA-256 of all bytes.
  absl::StatusOr<std::string> Hash() const;
  // Returns the name of each file, with a path that reaches it for as long as this lives.
  std::vector<std::pair<std::string, std::string>> OpenPaths() const;
  // Not across the end of a file. Empty after the last.
  absl::StatusOr<std::string> Read(uint64_t offset, uint64_t max_bytes) const;

 private:
  struct File {
    std::string path;
    Descriptor descriptor;
    uint64_t bytes = 0;
  };
  std::vector<File> files_;
};

// Collects an artifact in a directory of its own, and continues where an earlier process stopped.
class ArtifactWriter {
 public:
  // `artifact` has passed CheckArtifact.
  ArtifactWriter(Artifact artifact, std::string directory)
      : artifact_(std::move(artifact)), directory_(std::move(directory)) {}

  // Appends `data` if it is due. The offset also advances, by a bounded amount, over what the
  // directory had already. Call it first without data. After an error, delete the directory.
  absl::Status Write(uint64_t offset, absl::string_view data);
  uint64_t offset() const { return offset_; }
  // Every file is verified and synced.
  bool complete() const { return index_ == OwnFilesOf(artifact_).size(); }

 private:
  absl::Status CatchUp();
  void Count(absl::string_view data);
  std::string path() const { return directory_ + "/" + OwnFilesOf(artifact_)[index_].name(); }

  const Artifact artifact_;
  const std::string directory_;
  uint64_t offset_ = 0;
  // Of the current file.
  int index_ = 0;
  Descriptor file_;
  uint64_t missing_ = 0;
  Sha256 hash_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_ARTIFACT_H_
