// SPDX-License-Identifier: Apache-2.0
#include "files/tree_builder.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "platform/file.h"
#include "platform/parallel.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

std::string ContentKeyOf(const FileList::Entry& entry) {
  return absl::StrCat(entry.executable(), entry.hashes());
}

// Returns paths by ContentKeyOf. Each inode occurs once, because a program that overwrites one of two
// equal files must not change the other.
std::multimap<std::string, std::string> LinkableFiles(
    const std::vector<TreeBuilder::Donor>& donors) {
  std::multimap<std::string, std::string> linkable;
  for (const auto& [files, is_discarded] : donors) {
    for (int index = 0; is_discarded && index < files.list().entries_size(); ++index) {
      const FileList::Entry& entry = files.list().entries(index);
      std::error_code unknown;
      if (IsRegularFile(entry) && fs::hard_link_count(files.SourceOf(index), unknown) == 1)
        linkable.emplace(ContentKeyOf(entry), files.SourceOf(index));
    }
  }
  return linkable;
}

absl::Status LostFilesError(const std::set<std::string>& paths, const LostBlocks& lost) {
  constexpr size_t kMaxNamedFiles = 10;
  const size_t named = std::min(paths.size(), kMaxNamedFiles);
  const auto& [hash, why] = *lost.begin();
  return absl::DataLossError(absl::StrCat(
      "cannot read ",
      absl::StrJoin(paths.begin(), std::next(paths.begin(), static_cast<int>(named)), ", "),
      named < paths.size() ? absl::StrCat(" and ", paths.size() - named, " more files") : "",
      ": block ", absl::BytesToHexString(hash), ": ", why.message()));
}

}  // namespace

absl::StatusOr<MergedFiles> MergeLists(const std::vector<FileList>& lists) {
  MergedFiles merged;
  for (const bool kept : {false, true}) {
    for (size_t index = 0; index < lists.size(); ++index) {
      for (const FileList::Entry& entry : lists[index].entries()) {
        if (entry.is_kept() == kept)
          merged.try_emplace(std::string(absl::StripSuffix(entry.path(), "/")),
                             MergedFile{entry, index});
      }
    }
  }
  for (const auto& [path, file] : merged) {
    const std::string above = fs::path(path).parent_path();
    if (!above.empty() && !(merged.contains(above) && merged.at(above).entry.path().ends_with('/')))
      return absl::DataLossError(
          absl::StrCat(above, " is not a directory on all machines, but one has written ", path));
  }
  return merged;
}

absl::StatusOr<std::vector<TreeBuilder::Gap>> TreeBuilder::CreateFiles(
    const std::vector<Donor>& donors) const {
  GG_RETURN_IF_ERROR(platform::MakeFolder(root_));
  // What an earlier attempt has linked may have changed since, and must not be written to.
  for (const auto& [name, file] : files_) {
    struct stat about = {};
    if (lstat((root_ / name).c_str(), &about) == 0 &&
        (about.st_nlink > 1 || S_ISLNK(about.st_mode) ||
         std::cmp_greater(about.st_size, file.entry.bytes())))
      unlink((root_ / name).c_str());
  }
  std::multimap<std::string, std::string> linkable = LinkableFiles(donors);
  std::vector<Gap> gaps;
  for (const auto& [name, file] : files_) {
    const fs::path path = root_ / name;
    if (file.entry.path().ends_with('/')) GG_RETURN_IF_ERROR(platform::MakeFolder(path));
    if (!IsRegularFile(file.entry)) continue;
    const auto twin = linkable.extract(ContentKeyOf(file.entry));
    if (twin && link(twin.mapped().c_str(), path.c_str()) == 0) continue;
    const Descriptor created(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW,
                                  file.entry.executable() ? 0777 : 0666));
    if (created.get() < 0) return FileError("create", path);
    for (FileBlock& block : BlocksOf(file.entry)) gaps.push_back({&file, std::move(block)});
  }
  return gaps;
}

absl::Status TreeBuilder::Fill(const Gap& gap, absl::string_view data) const {
  const fs::path path = root_ / gap.file->entry.path();
  if (data.size() != gap.block.bytes) return absl::DataLossError("the list of files is corrupt");
  const Descriptor file(open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW));
  if (file.get() < 0) return FileError("write", path);
  const auto offset = static_cast<int64_t>(gap.block.offset);
  GG_RETURN_IF_ERROR(platform::WriteFully(file.get(), data, path, offset));
  // The disk then works beside the link, and not after it.
  if (is_durable_) sync_file_range(file.get(), offset, std::ssize(data), SYNC_FILE_RANGE_WRITE);
  return absl::OkStatus();
}

absl::Status TreeBuilder::FillLocally(Gap& gap, const std::vector<Donor>& donors,
                                      std::string& data) const {
  const FileBlock& block = gap.block;
  const fs::path path = root_ / gap.file->entry.path();
  if (std::cmp_greater(platform::FileBytes(path).value_or(0), block.offset))
    gap.is_filled =
        ReadAt(path, block.offset, block.bytes, data).ok() && HashOfBlock(data) == block.hash;
  for (const Donor& donor : donors) {
    if (gap.is_filled || !donor.files.HasBlock(block.hash) ||
        !donor.files.ReadBlock(block, data).ok())
      continue;
    GG_RETURN_IF_ERROR(Fill(gap, data));
    gap.is_filled = true;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::pair<size_t, FileBlock>>> TreeBuilder::Begin(
    const std::vector<Donor>& donors, const HashOptions& options) {
  GG_ASSIGN_OR_RETURN(std::vector<Gap> gaps, CreateFiles(donors));
  const auto fill = [&](size_t index, MayContinue /*unused*/) {
    thread_local std::string data;
    options.on_block();
    return FillLocally(gaps[index], donors, data);
  };
  GG_RETURN_IF_ERROR(ForEachInParallel(gaps.size(), kDiskThreads, options.may_continue, fill));
  std::vector<std::pair<size_t, FileBlock>> missing;
  uint64_t missing_bytes = 0;
  for (const Gap& gap : gaps) {
    if (gap.is_filled) continue;
    if (!gaps_.contains(gap.block.hash)) missing.emplace_back(gap.file->list, gap.block);
    gaps_[gap.block.hash].push_back(gap);
    missing_bytes += gap.block.bytes;
  }
  if (const uint64_t room = FreeBytesAt(root_); room < missing_bytes) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the disk of ", root_.parent_path().parent_path().string(),
                     " has no room for ", InMiB(missing_bytes), ": ", InMiB(room), " are free"));
  }
  std::ranges::stable_sort(missing, {}, &std::pair<size_t, FileBlock>::first);
  return missing;
}

absl::Status TreeBuilder::Write(const FileBlock& block, absl::string_view data) const {
  for (const Gap& gap : gaps_.at(block.hash)) GG_RETURN_IF_ERROR(Fill(gap, data));
  return absl::OkStatus();
}

absl::Status TreeBuilder::Finish(const LostBlocks& lost) const {
  // Links come after all writes, so that none leads through one.
  for (const auto& [name, file] : files_) {
    const fs::path path = root_ / name;
    if (!file.entry.link().empty()) {
      if (symlink(file.entry.link().c_str(), path.c_str()) != 0) return FileError("create", path);
    } else if (is_durable_) {
      const Descriptor written(open(path.c_str(), O_RDONLY | O_CLOEXEC));
      if (fsync(written.get()) != 0 && errno != EINVAL) return FileError("write", path);
    }
  }
  for (const auto& [name, file] : files_) {
    if (file.entry.modified_nanos() != 0) SetModified(root_ / name, file.entry.modified_nanos());
  }
  if (lost.empty()) return absl::OkStatus();
  std::set<std::string> paths;
  for (const auto& [hash, why] : lost) {
    for (const Gap& gap : gaps_.at(hash)) paths.insert(gap.file->entry.path());
  }
  for (const std::string& path : paths) unlink((root_ / path).c_str());
  return LostFilesError(paths, lost);
}

}  // namespace gg
