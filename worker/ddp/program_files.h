// SPDX-License-Identifier: Apache-2.0
//
// Moves the checkpoint directory of an unchanged DDP program to and from the coordinator
// (docs/protocols.md#checkpoints-of-ddp-programs).
// Thread-safety: thread-compatible. Workers of one machine may share the directory.
// Errors: those of files/client.h.
#ifndef GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_
#define GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_

#include <filesystem>
#include <functional>
#include <string>
#include <utility>

#include "files/client.h"
#include "files/tree.h"

namespace gg {

class ProgramFiles {
 public:
  struct Options {
    FileClientOptions client;
    std::filesystem::path path;     // The program's directory or file.
    std::filesystem::path scratch;  // The workers' own directory, on the same disk.
    std::string resume_job;
  };

  explicit ProgramFiles(Options options) : options_(std::move(options)) {}

  struct Restored {
    CheckpointId id;
    FileTree of_first;   // The files that the worker of rank 0 had written.
    FileTree of_others;  // Those of all other workers.
  };
  // Replaces the files by the newest whole checkpoint. Without one, they become what they were
  // before the program's first start here.
  absl::StatusOr<Restored> Restore();
  // The listed paths are relative to this directory.
  std::filesystem::path parent() const { return options_.path.parent_path(); }

  absl::StatusOr<FileTree> List() const;
  bool HasWriter(const std::string& listed) const {
    return IsBeingWritten(options_.path.parent_path() / listed);
  }

  // Deletes the files that still have these stamps, and then the directories that are empty.
  void Remove(const FileTree& tree) const;

  // Hashes this member's part: what is new in `tree` since `restored`, and on rank 0 also the rest.
  // If the files `may_change` and the disk has room, it copies what the coordinator lacks of them.
  absl::StatusOr<LocalFiles> Capture(int rank, const FileTree& tree, const FileTree& restored,
                                     bool may_change) const;
  absl::Status Upload(const CheckpointPart& part, const LocalFiles& files);

 private:
  absl::StatusOr<std::vector<Artifact>> FindNewest(FileClient& client) const;
  absl::StatusOr<Restored> Fetch(FileClient& client, const std::vector<Artifact>& parts);
  absl::Status MoveAside() const;

  const Options options_;
  // What a restore has found here stays until the next save, since it may never have been uploaded.
  const std::filesystem::path replaced_ = options_.scratch / "replaced-checkpoints";
  HashedFiles stored_;  // Those of the last upload or download.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_
