// SPDX-License-Identifier: Apache-2.0
#include "files/local_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <ranges>
#include <set>

#include "core/status.h"
#include "platform/file.h"
#include "platform/parallel.h"

namespace gg {
namespace {

std::set<std::string> HashesIn(const HashedFiles& files) {
  std::set<std::string> hashes;
  for (const auto& [path, file] : files) {
    for (size_t at = 0; at < file.hashes.size(); at += kBlockHashBytes)
      hashes.insert(file.hashes.substr(at, kBlockHashBytes));
  }
  return hashes;
}

}  // namespace

std::filesystem::path SourceOfPath(const std::filesystem::path& root,
                                   const std::map<std::string, std::filesystem::path>& other_roots,
                                   const std::string& path) {
  // Of two names that begin the path, the longer one counts.
  for (const auto& [name, other] : std::views::reverse(other_roots)) {
    if (path.starts_with(name)) return other / path.substr(name.size());
  }
  return root / path;
}

FileList::Entry& LocalFiles::Add(const std::string& path, const std::string& source,
                                 const FileStamp& stamp) {
  sources_.push_back(source);
  hashed_[path] = {stamp, ChangedNanosOf(source), ""};
  FileList::Entry& entry = *list_.add_entries();
  entry.set_path(path);
  entry.set_bytes(stamp.bytes);
  return entry;
}

absl::StatusOr<LocalFiles> LocalFiles::Hash(const std::filesystem::path& root, const FileTree& tree,
                                            const HashOptions& options) {
  LocalFiles files;
  for (const auto& [path, stamp] : tree) {
    const std::filesystem::path source = SourceOfPath(root, options.other_roots, path);
    FileList::Entry& entry = files.Add(path, source, stamp);
    entry.set_executable(access(source.c_str(), X_OK) == 0);
    if (options.links == Links::kFollow) continue;
    struct stat about = {};
    if (lstat(source.c_str(), &about) != 0) return FileError("read", source);
    entry.set_modified_nanos(absl::ToUnixNanos(absl::TimeFromTimespec(about.st_mtim)));
    if (!S_ISLNK(about.st_mode)) continue;
    entry.set_link(PortableTargetOf(source, root));
    entry.clear_bytes();
  }
  GG_RETURN_IF_ERROR(files.HashBlocks(options));
  return files;
}

absl::StatusOr<LocalFiles> LocalFiles::Hash(const ArtifactReader& files,
                                            const HashOptions& options) {
  LocalFiles hashed;
  for (const auto& [name, source] : files.OpenPaths()) {
    GG_ASSIGN_OR_RETURN(const int64_t bytes, platform::FileBytes(source));
    hashed.Add(name, source, {.bytes = static_cast<uint64_t>(bytes)});
  }
  GG_RETURN_IF_ERROR(hashed.HashBlocks(options));
  return hashed;
}

absl::Status LocalFiles::OpenCopy(const std::filesystem::path& directory) {
  std::string path = directory / "copy-XXXXXX";
  copy_ = Descriptor(mkostemp(path.data(), O_CLOEXEC));
  if (copy_.get() < 0 || unlink(path.c_str()) != 0) return FileError("write", path);
  return absl::OkStatus();
}

absl::Status LocalFiles::HashBlocks(const HashOptions& options) {
  std::vector<Place> unread;
  for (int index = 0; index < list_.entries_size(); ++index) {
    FileList::Entry& entry = *list_.mutable_entries(index);
    const auto stored = options.stored.find(entry.path());
    const HashedFile& now = hashed_[entry.path()];
    if (stored != options.stored.end() && stored->second.stamp == now.stamp &&
        stored->second.changed_nanos == now.changed_nanos) {
      entry.set_hashes(stored->second.hashes);
      for (const FileBlock& block : BlocksOf(entry)) places_[block.hash] = {index, block.offset};
    } else {
      for (uint64_t offset = 0; offset < entry.bytes(); offset += kFileBlockBytes)
        unread.push_back({index, offset});
    }
  }

  if (!options.copy_to.empty()) GG_RETURN_IF_ERROR(OpenCopy(options.copy_to));
  const std::set<std::string> stored_hashes = HashesIn(options.stored);
  std::vector<FileBlock> blocks(unread.size());
  std::atomic<int64_t> copied = 0;
  const auto read = [&](size_t index, MayContinue /*unused*/) {
    thread_local std::string data;
    Place& place = unread[index];
    const uint64_t bytes =
        std::min(kFileBlockBytes, list_.entries(place.entry).bytes() - place.offset);
    GG_RETURN_IF_ERROR(ReadAt(sources_[place.entry], place.offset, bytes, data));
    blocks[index] = {HashOfBlock(data), place.offset, data.size()};
    options.on_block();
    if (copy_.get() < 0 || stored_hashes.contains(blocks[index].hash)) return absl::OkStatus();
    place.copy_offset = copied.fetch_add(std::ssize(data));
    return platform::WriteFully(copy_.get(), data, options.copy_to, place.copy_offset);
  };
  GG_RETURN_IF_ERROR(ForEachInParallel(unread.size(), kDiskThreads, options.may_continue, read));

  for (size_t index = 0; index < unread.size(); ++index) {
    const FileBlock& block = blocks[index];
    FileList::Entry& entry = *list_.mutable_entries(unread[index].entry);
    // A log that the program rewrites may have become shorter. It then ends at its first short block.
    if (block.bytes < kFileBlockBytes)
      entry.set_bytes(std::min(entry.bytes(), block.offset + block.bytes));
    if (block.offset >= entry.bytes()) continue;
    entry.mutable_hashes()->append(block.hash);
    places_[block.hash] = unread[index];
  }
  for (const FileList::Entry& entry : list_.entries()) {
    HashedFile& file = hashed_[entry.path()];
    file.hashes = entry.hashes();
    if (IsRegularFile(entry)) file.stamp.bytes = entry.bytes();
  }
  return absl::OkStatus();
}

void LocalFiles::MarkKept(const FileTree& start) {
  for (FileList::Entry& entry : *list_.mutable_entries()) {
    const auto old = start.find(entry.path());
    entry.set_is_kept(old != start.end() && old->second == hashed_[entry.path()].stamp);
  }
}

void LocalFiles::AddStored(const FileList::Entry& entry) {
  sources_.emplace_back();
  *list_.add_entries() = entry;
}

absl::Status LocalFiles::ReadBlock(const FileBlock& block, std::string& data) const {
  if (!HasBlock(block.hash)) return absl::DataLossError("the coordinator has lost a stored file");
  const Place& place = places_.at(block.hash);
  absl::Status status = place.copy_offset < 0
                            ? ReadAt(sources_[place.entry], place.offset, block.bytes, data)
                            : ReadAt(absl::StrCat("/proc/self/fd/", copy_.get()), place.copy_offset,
                                     block.bytes, data);
  if (absl::IsNotFound(status) || (status.ok() && HashOfBlock(data) != block.hash))
    return absl::DataLossError(list_.entries(place.entry).path() +
                               " has changed during its transfer");
  return status;
}

}  // namespace gg
