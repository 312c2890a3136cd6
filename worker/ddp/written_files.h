// SPDX-License-Identifier: Apache-2.0
//
// Applies the rule of files/saved_files.h to a DDP program whose job names no place for its saves or
// its output (docs/checkpoints.md#files-of-a-ddp-program). The program's first step stands for a
// script's join. All state lies in the job's directory, so it outlasts the worker.
// Thread-safety: thread-safe. Workers of one machine may share the directory, but only one at a time
// may prepare a start. Errors: those of platform/file.h.
#ifndef GOSSIPGRAD_WORKER_DDP_WRITTEN_FILES_H_
#define GOSSIPGRAD_WORKER_DDP_WRITTEN_FILES_H_

#include <filesystem>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "files/saved_files.h"

namespace gg {

// A save has such files below this directory.
inline constexpr absl::string_view kJobFiles = "job.files/";

// All paths of files are relative to the job's directory.
class WrittenFiles {
 public:
  // It fills in `joined_nanos` and `known` of the rule by itself.
  WrittenFiles(std::filesystem::path root, SavedFilesRule rule)
      : root_(std::move(root)), rule_(std::move(rule)) {}

  // Lists a link as the saved files that it leads to. Any other link may name a data set.
  FileTree ListOutput() const;
  // Returns nothing while the program has only written logs, and files before its first step.
  FileTree ListSaves() const;

  // These two prepare a start. The first moves the saves of earlier starts into `aside`, except for
  // files that have replaced an input. The second leaves them where they are.
  absl::Status SetAside(const std::filesystem::path& aside) const;
  absl::Status KeepInPlace() const;
  // Makes the files of `tree`, which lies in `directory`, count as saved without a step before them.
  absl::Status Adopt(const FileTree& tree, const std::filesystem::path& directory) const;

  // The program's first step was so long ago. Only the first call after a prepared start counts.
  void MarkFirstStep(absl::Duration ago) const;

 private:
  SavedFilesRule Rule() const;
  absl::StatusOr<std::set<std::string>> Inputs() const;
  absl::Status Reset(const std::set<std::string>& known) const;

  std::filesystem::path root_;
  SavedFilesRule rule_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_WRITTEN_FILES_H_
