// SPDX-License-Identifier: Apache-2.0
//
// Moves the checkpoint directory of an unchanged DDP program to and from the coordinator
// (docs/reference/ddp-saves.md).
// Thread-safety: thread-compatible. Workers of one machine may share the directory.
// Errors: those of files/client.h.
#ifndef GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_
#define GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "files/client.h"
#include "files/tree.h"
#include "worker/ddp/written_files.h"

namespace gg {

class ProgramFiles {
 public:
  struct Options {
    FileClientOptions client;
    std::filesystem::path path;     // The program's directory or file, if the job names it.
    std::filesystem::path scratch;  // The workers' own directory, on the same disk.
    std::string resume_job;
    std::filesystem::path root = {};    // The job's directory, below which all these paths lie.
    std::filesystem::path output = {};  // Its model.output, if that is saved too.
    // These stand for the checkpoint directory if `path` is empty, and otherwise for the output.
    std::optional<WrittenFiles> written = std::nullopt;
  };

  explicit ProgramFiles(Options options);

  struct Restored {
    CheckpointId id;
    std::vector<FileTree> written;  // The files that each worker had written, by its rank.
  };
  // Replaces the files by the newest whole checkpoint. Without one, they become what they were
  // before the program's first start here. A job that names no directory and `is_alone` on this
  // machine then keeps its files instead.
  absl::StatusOr<Restored> Restore(bool is_alone);

  // Lists the checkpoint directory below its own name, and the output below kSavedOutput. For
  // the written files, that name is kJobFiles.
  absl::StatusOr<FileTree> List() const;
  std::filesystem::path SourceOf(const std::string& listed) const;
  bool HasWriter(const std::string& listed) const { return IsBeingWritten(SourceOf(listed)); }
  // The paths of the checkpoint directory's files are relative to this one.
  std::filesystem::path parent() const {
    return names_path() ? options_.path.parent_path() : root();
  }
  bool names_path() const { return !options_.path.empty(); }
  const std::filesystem::path& root() const { return options_.root; }
  const std::filesystem::path& scratch() const { return options_.scratch; }
  // Returns the checkpoint directory and the output, relative to the root, which itself is "".
  std::vector<std::filesystem::path> Tops() const;

  // Deletes the files that still have these stamps, and then the directories that are empty.
  void Remove(const FileTree& tree) const;

  // Hashes this member's part: what is new in `tree` since `restored`, and on rank 0 also the rest.
  // Other members' files win over the restored ones, and over those that are `inherited` from them.
  // If the files `may_change` and the disk has room, it copies what the coordinator lacks of them.
  absl::StatusOr<LocalFiles> Capture(int rank, const FileTree& tree, const FileTree& restored,
                                     FileTree inherited, bool may_change) const;
  absl::Status Upload(const CheckpointPart& part, const LocalFiles& files, bool is_unproven);

 private:
  absl::StatusOr<std::vector<Artifact>> FindNewest(FileClient& client) const;
  absl::StatusOr<Restored> Fetch(FileClient& client, const std::vector<Artifact>& parts);
  absl::Status NoteFirstFiles() const;
  absl::Status ResetOutput() const;
  absl::Status PlaceWritten(const std::filesystem::path& directory) const;
  absl::Status Place(const std::filesystem::path& built) const;

  const Options options_;
  // What a restore has found here stays until the next save, since it may never have been uploaded.
  const std::filesystem::path replaced_ = options_.scratch / "replaced-checkpoints";
  const std::filesystem::path replaced_output_ = options_.scratch / "replaced-output";
  const std::filesystem::path replaced_written_ = options_.scratch / "replaced-files";
  const std::filesystem::path first_ = options_.scratch / "first-checkpoints";
  const std::filesystem::path first_output_ = options_.scratch / "first-output";
  const std::string written_prefix_ =
      std::string(names_path() ? kSavedOutput : "").append(kJobFiles.data(), kJobFiles.size());
  const std::map<std::string, std::filesystem::path> other_roots_ = {
      {std::string(kSavedOutput), options_.written ? root() : options_.output.parent_path()},
      {written_prefix_, root()}};
  HashedFiles stored_;  // Those of the last upload or download.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PROGRAM_FILES_H_
