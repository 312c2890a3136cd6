// SPDX-License-Identifier: Apache-2.0
//
// Tells the files that a script has saved from its input, its downloads and its caches
// (docs/rented-machines.md#what-a-script-saves).
// Thread-safety: pure functions but for the files. What cannot be read is not listed.
#ifndef GOSSIPGRAD_FILES_SAVED_FILES_H_
#define GOSSIPGRAD_FILES_SAVED_FILES_H_

#include <cstdint>
#include <filesystem>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "files/tree.h"

namespace gg {

// Times are those of ChangedNanosOf.
struct SavedFilesRule {
  int64_t arrived_nanos = 0;  // Files that have not changed since are the job's input.
  int64_t joined_nanos = 0;   // Files that have not changed since may be downloads.
  // Files that have last changed in these times were saved by earlier starts on this disk.
  std::vector<std::pair<int64_t, int64_t>> earlier_start_nanos = {};
  std::string output = {};  // This directory holds no downloads. It ends in "/"; "" = none.
  std::set<std::string> known = {};    // These files count whenever they were written.
  std::set<std::string> skipped = {};  // The worker writes these files and directories.
  bool is_result = false;              // No start gets the files, so they need not fit together.
};

// Returns whether the directory's name or contents mark it as a cache or a Python environment.
bool IsCacheDirectory(const std::filesystem::path& directory);

// Lists the saved files and links below `root`, with the directories that they lie in.
FileTree ListSavedFiles(const std::filesystem::path& root, const SavedFilesRule& rule);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_SAVED_FILES_H_
