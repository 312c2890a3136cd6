// SPDX-License-Identifier: Apache-2.0
#include "files/file_list.h"

#include <xxhash.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "files/artifact.h"

namespace gg {
namespace {

constexpr size_t kMaxListedPath = 4096;
constexpr uint64_t kMaxListedFileBytes = uint64_t{1} << 50;

std::string BytesOfHash(XXH128_hash_t hash) {
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, hash);
  return {std::begin(canonical.digest), std::end(canonical.digest)};
}

bool IsValidEntry(const FileList::Entry& entry) {
  const std::vector<absl::string_view> names =
      absl::StrSplit(absl::StripSuffix(entry.path(), "/"), '/');
  return entry.path().size() <= kMaxListedPath && std::ranges::all_of(names, IsPlainName) &&
         !(entry.path().ends_with('/') && !entry.link().empty()) &&
         entry.bytes() <= (IsRegularFile(entry) ? kMaxListedFileBytes : 0) &&
         entry.hashes().size() == CountBlocks(entry.bytes()) * kBlockHashBytes;
}

}  // namespace

std::string HashOfBlock(absl::string_view data) {
  return BytesOfHash(XXH3_128bits(data.data(), data.size()));
}

absl::StatusOr<std::string> HashOfBlockFile(const std::string& path) {
  const std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state(XXH3_createState(),
                                                                       XXH3_freeState);
  if (XXH3_128bits_reset(state.get()) != XXH_OK)
    return absl::ResourceExhaustedError("out of memory");
  std::string piece;
  for (uint64_t offset = 0;; offset += piece.size()) {
    GG_RETURN_IF_ERROR(ReadAt(path, offset, 120 << 10, piece));
    if (piece.empty()) return BytesOfHash(XXH3_128bits_digest(state.get()));
    XXH3_128bits_update(state.get(), piece.data(), piece.size());
  }
}

std::vector<FileBlock> BlocksOf(const FileList::Entry& entry) {
  std::vector<FileBlock> blocks;
  for (uint64_t offset = 0; offset < entry.bytes(); offset += kFileBlockBytes) {
    blocks.push_back({entry.hashes().substr(blocks.size() * kBlockHashBytes, kBlockHashBytes),
                      offset, std::min(kFileBlockBytes, entry.bytes() - offset)});
  }
  return blocks;
}

std::vector<FileBlock> DistinctBlocksOf(const FileList& list) {
  std::vector<FileBlock> blocks;
  std::set<std::string> seen;
  for (const FileList::Entry& entry : list.entries()) {
    for (FileBlock& block : BlocksOf(entry)) {
      if (seen.insert(block.hash).second) blocks.push_back(std::move(block));
    }
  }
  return blocks;
}

uint64_t BytesOf(const FileList& list) {
  uint64_t bytes = 0;
  for (const FileList::Entry& entry : list.entries()) bytes += entry.bytes();
  return bytes;
}

absl::StatusOr<FileList> ParseFileList(const std::string& bytes) {
  FileList list;
  const bool is_parsed = list.ParseFromString(bytes);
  list.mutable_entries()->MergeFrom(list.output());
  list.clear_output();
  if (is_parsed && std::ranges::all_of(list.entries(), IsValidEntry)) return list;
  return absl::DataLossError("the list of files is corrupt, or names a file outside its directory");
}

}  // namespace gg
