// SPDX-License-Identifier: Apache-2.0
//
// A stored directory is a list of files, and each file is a list of the hashes of its blocks
// (files/README.md#file-transfers). A block is stored and sent once, whichever files contain it.
// Thread-safety: pure functions. Errors: kDataLoss.
#ifndef GOSSIPGRAD_FILES_FILE_LIST_H_
#define GOSSIPGRAD_FILES_FILE_LIST_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "gossipgrad/v1/file_service.pb.h"

namespace gg {

using gossipgrad::v1::FileList;

inline constexpr uint64_t kFileBlockBytes = 8 << 20;
inline constexpr size_t kBlockHashBytes = 16;
inline constexpr int kMaxLocatedBlocks = 128;  // In one call.

struct FileBlock {
  std::string hash;
  uint64_t offset = 0;  // In its file.
  uint64_t bytes = 0;
};

// Blocks that are corrupt or missing in their storage, by hash, each with its error.
using LostBlocks = std::map<std::string, absl::Status>;

// Fills `data` with a block's bytes, or takes them from it.
using BlockHandler = absl::FunctionRef<absl::Status(const FileBlock&, std::string& data)>;

std::string HashOfBlock(absl::string_view data);
// Does the same for a block in a file of its own, with little memory.
absl::StatusOr<std::string> HashOfBlockFile(const std::string& path);

constexpr uint64_t CountBlocks(uint64_t bytes) {
  return (bytes + kFileBlockBytes - 1) / kFileBlockBytes;
}
std::vector<FileBlock> BlocksOf(const FileList::Entry& entry);
// Returns each block once, in the order of the files.
std::vector<FileBlock> DistinctBlocksOf(const FileList& list);
uint64_t BytesOf(const FileList& list);
inline bool IsRegularFile(const FileList::Entry& entry) {
  return entry.link().empty() && !entry.path().ends_with('/');
}

// A DDP program's save has its model.output below this directory, beside its checkpoint.folder.
inline constexpr absl::string_view kSavedOutput = "model.output/";
inline bool IsSavedOutput(absl::string_view path) {
  return path.substr(0, kSavedOutput.size()) == kSavedOutput;
}

// Accepts only lists whose paths stay inside a directory, and whose hashes fit their sizes.
absl::StatusOr<FileList> ParseFileList(const std::string& bytes);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_FILE_LIST_H_
