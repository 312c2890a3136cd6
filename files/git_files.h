// SPDX-License-Identifier: Apache-2.0
//
// Asks git which files of a directory belong to its repository.
// Thread-safety: thread-safe. It runs the program git, and waits up to a minute for it.
#ifndef GOSSIPGRAD_FILES_GIT_FILES_H_
#define GOSSIPGRAD_FILES_GIT_FILES_H_

#include <optional>
#include <set>
#include <string>

namespace gg {

// Returns the tracked files and the others that git does not ignore, relative to `directory`. A
// submodule or a link is one entry. Returns nothing if git is missing, fails or names no file.
std::optional<std::set<std::string>> FilesOfGit(const std::string& directory);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_GIT_FILES_H_
