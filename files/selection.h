// SPDX-License-Identifier: Apache-2.0
//
// Which files of a directory are uploaded: in a repository those that git would add, and elsewhere
// those that no .gitignore names. A .ggignore overrides both. Links are followed. No rule brings
// back a cluster's secrets (cluster_secrets.h).
// Thread-safety: pure functions but for the files.
#ifndef GOSSIPGRAD_FILES_SELECTION_H_
#define GOSSIPGRAD_FILES_SELECTION_H_

#include <cstdint>
#include <string>
#include <vector>
#include "absl/status/statusor.h"

namespace gg {

struct FileSelection {
  std::vector<std::string> paths;    // as PackArchive takes them
  std::vector<std::string> ignored;  // likewise; without .git and caches
  std::vector<std::string> secrets;  // likewise; no rule ignores them
  size_t files = 0;
  uint64_t bytes = 0;
};

// kInvalidArgument: it cannot be read, or exceeds the limits of archive.h.
absl::StatusOr<FileSelection> SelectFiles(const std::string& directory);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_SELECTION_H_
