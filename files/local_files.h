// SPDX-License-Identifier: Apache-2.0
//
// Files of this machine with the hashes of their blocks. An upload reads from them, and a download
// takes from them what it need not fetch.
// Thread-safety: the const methods are thread-safe. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_LOCAL_FILES_H_
#define GOSSIPGRAD_FILES_LOCAL_FILES_H_

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "files/artifact.h"
#include "files/file_list.h"
#include "files/tree.h"

namespace gg {

inline constexpr size_t kDiskThreads = 4;  // enough to keep a disk busy

struct HashedFile {
  FileStamp stamp;
  int64_t changed_nanos = 0;  // `cp -p` changes a file and keeps its stamp.
  std::string hashes;         // As in FileList.
};
using HashedFiles = std::map<std::string, HashedFile>;  // By path.

struct HashOptions {
  Links links = Links::kFollow;  // With kKeep, times are kept too.
  // The coordinator has these. They are not read again while they are unchanged, nor are their blocks copied.
  HashedFiles stored = {};
  // If set, the blocks are copied to this directory's disk, so that the files may change afterwards.
  std::filesystem::path copy_to = {};
  // Paths that begin with one of these names lie below the given directory, and not below the root.
  std::map<std::string, std::filesystem::path> other_roots = {};
  std::function<absl::Status()> may_continue = absl::OkStatus;
  std::function<void()> on_block = [] {};  // It runs on any thread.
};

// Returns where a listed path lies on the disk.
std::filesystem::path SourceOfPath(const std::filesystem::path& root,
                                   const std::map<std::string, std::filesystem::path>& other_roots,
                                   const std::string& path);

class LocalFiles {
 public:
  // Reads the files of `tree`, whose paths are relative to `root`.
  static absl::StatusOr<LocalFiles> Hash(const std::filesystem::path& root, const FileTree& tree,
                                         const HashOptions& options);
  // Reads open files, which must outlive the result.
  static absl::StatusOr<LocalFiles> Hash(const ArtifactReader& files, const HashOptions& options);

  const FileList& list() const { return list_; }
  const std::string& SourceOf(int entry) const { return sources_[entry]; }
  const HashedFiles& hashed() const { return hashed_; }
  // Sets is_kept for the files that have the stamp which they had in `start`.
  void MarkKept(const FileTree& start);

  // Lists a file that is not on this disk. The coordinator must have its blocks.
  void AddStored(const FileList::Entry& entry);

  bool HasBlock(const std::string& hash) const { return places_.contains(hash); }
  // kDataLoss: its file has changed, and there is no copy.
  absl::Status ReadBlock(const FileBlock& block, std::string& data) const;

 private:
  struct Place {
    int entry = 0;
    uint64_t offset = 0;
    int64_t copy_offset = -1;  // Negative: it was not copied.
  };

  FileList::Entry& Add(const std::string& path, const std::string& source, const FileStamp& stamp);
  absl::Status OpenCopy(const std::filesystem::path& directory);
  absl::Status HashBlocks(const HashOptions& options);

  FileList list_;
  std::vector<std::string> sources_;  // By entry.
  HashedFiles hashed_;
  std::map<std::string, Place> places_;  // By hash.
  Descriptor copy_;  // It has no name, so a killed process leaves nothing behind.
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_LOCAL_FILES_H_
