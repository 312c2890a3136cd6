// SPDX-License-Identifier: Apache-2.0
//
// Lists files and directories, in such a way that two lists are equal only if nothing was written
// between them.
// Thread-safety: pure functions but for the files. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_TREE_H_
#define GOSSIPGRAD_FILES_TREE_H_

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace gg {

enum class Links : uint8_t { kKeep, kFollow };

struct FileStamp {
  uint64_t inode = 0;
  uint64_t bytes = 0;
  int64_t modified_nanos = 0;
  friend bool operator==(const FileStamp&, const FileStamp&) = default;
};

// The keys are paths as PackArchive takes them. A directory has an empty stamp.
using FileTree = std::map<std::string, FileStamp>;

// Lists `name` in `parent` with all below it, or nothing if it does not exist. An empty name lists
// what the parent holds. It skips sockets, pipes, devices and directories called .gossipgrad.
absl::StatusOr<FileTree> ListTree(const std::filesystem::path& parent, const std::string& name,
                                  Links links);

std::vector<std::string> PathsOf(const FileTree& tree);
uint64_t BytesOf(const FileTree& tree);
// Returns the entries of `tree` that `earlier` lacks, or has with another stamp.
FileTree WrittenSince(const FileTree& earlier, FileTree tree);

// Returns nothing for a directory that cannot be read.
std::vector<std::filesystem::path> ChildrenOf(const std::filesystem::path& directory);

// Returns what a link points to, or "". The copy of `root` will lie elsewhere, so a target within it
// is made relative.
std::string PortableTargetOf(const std::filesystem::path& link, const std::filesystem::path& root);
// Returns when the inode last changed, which no program can set. It is 0 if that is not known.
int64_t ChangedNanosOf(const std::filesystem::path& path);
// Sets the modification time, that of a link itself too.
void SetModified(const std::filesystem::path& path, int64_t nanos);
// Returns the bytes that this process may still write to the disk of `path`.
uint64_t FreeBytesAt(const std::filesystem::path& path);

// Returns whether a process has the file open for writing. It is false if the system does not say.
bool IsBeingWritten(const std::filesystem::path& file);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_TREE_H_
