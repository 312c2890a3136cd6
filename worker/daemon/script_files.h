// SPDX-License-Identifier: Apache-2.0
//
// Keeps what a script's writer saves at the coordinator, as the artifact kFilesArtifact, and brings
// it to the next writer (docs/rented-machines.md#what-a-script-saves).
// Thread-safety: thread-compatible. Workers of one machine may share the directory.
// Errors: those of files/client.h.
#ifndef GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILES_H_
#define GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILES_H_

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "files/client.h"
#include "files/saved_files.h"
#include "worker/ddp/log_watch.h"

namespace gg {

class ScriptFiles {
 public:
  struct Options {
    FileClientOptions client;
    std::filesystem::path root;     // The directory whose files travel.
    std::filesystem::path scratch;  // The workers' own directory.
    std::string origin;             // A plain name that tells this root from all other ones.
    uint64_t view = 0;              // In which this worker has become the writer.
    std::string resume_job;         // Its files are the first ones; "" = none.
    SavedFilesRule rule;
  };

  explicit ScriptFiles(Options options) : options_(std::move(options)) {}

  // Places the files of earlier writers. Call it once, before the script saves as the writer.
  absl::Status Inherit();
  // The script has joined at this time, as in SavedFilesRule.
  void SetJoined(int64_t nanos) { options_.rule.joined_nanos = nanos; }

  enum class Scope : uint8_t {
    kSaves,         // Uploads if a file other than a log has changed.
    kSavesAndLogs,  // Uploads if any file has changed.
    kAll,           // The script has ended, so even files that are open count as whole.
  };
  // kAborted: the writer of a later view has taken over.
  absl::Status Upload(Scope scope);
  // Returns how long the last Upload took to list the files.
  absl::Duration look_time() const { return look_time_; }

 private:
  using Entries = std::map<std::string, FileList::Entry>;  // By path.

  absl::StatusOr<std::optional<Artifact>> FindStored(FileClient& client,
                                                     const std::string& job_id) const;
  absl::Status TryToInherit();
  // From now on, the stored files count as those of an earlier writer.
  void BeginSuccession();
  absl::Status Place(const std::filesystem::path& built, const FileList& list);
  // Deletes the files that this disk has uploaded, and that a later writer has deleted.
  void RepeatDeletions() const;
  // Lists the saved files, and finds the logs among them and the files that are open.
  FileTree Look(PathSet& open);
  // Moves each save that changes while it is read from `tree` to `held_back`.
  absl::StatusOr<LocalFiles> HashAtRest(FileTree& tree, PathSet& held_back) const;
  // Keeps the stored version of a file under the name of an earlier writer.
  void SetAside(FileList::Entry entry);
  void SetAsideReplaced(const FileList& list);
  void Remember(const FileList& list);

  Options options_;
  std::string inherited_list_;  // The name of the job's stored list when this writer began.
  FileTree uploaded_;
  HashedFiles hashed_;  // Of the last upload.
  Entries stored_;      // Likewise.
  Entries inherited_;   // The files of earlier writers that are unchanged.
  Entries set_aside_;   // These are only at the coordinator.
  std::string aside_directory_;
  LogWatch log_watch_;
  uint64_t looks_ = 0;
  absl::Duration look_time_ = absl::Milliseconds(1);  // Never 0, which no doubling would raise.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SCRIPT_FILES_H_
