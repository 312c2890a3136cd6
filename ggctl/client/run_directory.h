// SPDX-License-Identifier: Apache-2.0
//
// The directory in which a local run keeps its model and checkpoints if its job names no place.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_RUN_DIRECTORY_H_
#define GOSSIPGRAD_GGCTL_CLIENT_RUN_DIRECTORY_H_

#include <filesystem>
#include <string>

namespace gg {

class LocalRunDirectory {
 public:
  // Makes a new one below gossipgrad-runs in the current directory, or else in the home directory.
  LocalRunDirectory();
  // Removes the directories that have stayed empty.
  ~LocalRunDirectory();
  LocalRunDirectory(const LocalRunDirectory&) = delete;
  LocalRunDirectory& operator=(const LocalRunDirectory&) = delete;

  // It is absolute, or "" if neither place is writable.
  std::string path() const { return path_; }

 private:
  std::filesystem::path path_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_RUN_DIRECTORY_H_
