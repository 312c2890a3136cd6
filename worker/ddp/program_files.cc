// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/program_files.h"

#include <sys/stat.h>
#include <algorithm>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/download.h"
#include "platform/file.h"
#include "platform/file_lock.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

dev_t FileSystemOf(const std::filesystem::path& directory) {
  struct stat about = {};
  return stat(directory.c_str(), &about) == 0 ? about.st_dev : 0;
}

}  // namespace

absl::StatusOr<FileTree> ProgramFiles::List() const {
  // A restart replaces these files, which it must not do outside the job's directory.
  if (std::error_code ignored; fs::is_symlink(options_.path, ignored))
    return absl::FailedPreconditionError(
        "spec.checkpoint.folder is a link: name a real directory; gg-worker --cache-dir chooses "
        "its disk");
  return ListTree(options_.path.parent_path(), options_.path.filename(), Links::kKeep);
}

absl::StatusOr<std::vector<Artifact>> ProgramFiles::FindNewest(FileClient& client) const {
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> own,
                      client.List(options_.client.access.job_id()));
  if (!NewestWholeParts(own).empty() || options_.resume_job.empty()) return NewestWholeParts(own);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> earlier, client.List(options_.resume_job));
  return NewestWholeParts(earlier);
}

absl::StatusOr<ProgramFiles::Restored> ProgramFiles::Restore() {
  const fs::path parent = options_.path.parent_path();
  const fs::path first = options_.scratch / "first-checkpoints";
  GG_RETURN_IF_ERROR(platform::MakeFolder(options_.scratch));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(first, options_.client.may_continue));
  GG_RETURN_IF_ERROR(platform::MakeFolder(parent));
  std::error_code ignored;
  if (FileSystemOf(fs::is_directory(options_.path, ignored) ? options_.path : parent) !=
      FileSystemOf(options_.scratch)) {
    return absl::FailedPreconditionError(absl::StrCat(
        options_.path.string(),
        " is on a volume of its own: if all workers share it, remove spec.checkpoint.folder, since "
        "the program then finds its checkpoints by itself"));
  }
  if (!fs::exists(first, ignored)) {
    GG_ASSIGN_OR_RETURN(const FileTree tree, List());
    GG_RETURN_IF_ERROR(platform::FillFile(first, 0600, [&](platform::AppendToFile append) {
      return StreamArchive(parent, PathsOf(tree), ArchiveKind::kCopy, append);
    }));
  }
  fs::remove_all(replaced_, ignored);
  FileClient client(options_.client);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> parts, FindNewest(client));
  if (!parts.empty()) return Fetch(client, parts);
  GG_RETURN_IF_ERROR(MoveAside());
  GG_RETURN_IF_ERROR(UnpackArchive(first, parent, ArchiveKind::kCopy));
  return Restored();
}

// What is here may be half-written, or newer than what the other machines have.
absl::Status ProgramFiles::MoveAside() const {
  if (std::rename(options_.path.c_str(), replaced_.c_str()) == 0 || errno == ENOENT)
    return absl::OkStatus();
  // A directory of a container's image cannot be moved.
  std::error_code error;
  if (errno != EXDEV || fs::remove_all(options_.path, error) == 0 || error)
    return FileError("move", options_.path);
  return absl::OkStatus();
}

absl::StatusOr<ProgramFiles::Restored> ProgramFiles::Fetch(FileClient& client,
                                                           const std::vector<Artifact>& parts) {
  const auto place = [this](const fs::path& built, const FileList& /*first*/) {
    GG_RETURN_IF_ERROR(MoveAside());
    // An earlier job may have given it another name.
    for (const fs::path& top : ChildrenOf(built)) {
      if (std::rename(top.c_str(), options_.path.c_str()) != 0)
        return FileError("write", options_.path);
    }
    return absl::OkStatus();
  };
  // Every start verifies the files again, so they need not outlast a power cut.
  const DownloadPlan plan{.staging = options_.scratch / "fetched-checkpoints",
                          .similar = {options_.path},
                          .replaces_similar = true,
                          .is_durable = false};
  GG_ASSIGN_OR_RETURN(const MergedFiles files, DownloadTree(client, parts, plan, place));
  GG_ASSIGN_OR_RETURN(const FileTree tree, List());
  Restored restored;
  restored.id = ParsePartName(parts[0].name())->id;
  stored_.clear();
  for (const auto& [path, stamp] : tree) {
    const auto found = files.find(path);
    if (found == files.end()) continue;
    const auto& [entry, rank] = found->second;
    if (IsListed(parts[rank]))
      stored_[path] = {stamp, ChangedNanosOf(parent() / path), entry.hashes()};
    if (!entry.is_kept()) (rank == 0 ? restored.of_first : restored.of_others)[path] = stamp;
  }
  return restored;
}

void ProgramFiles::Remove(const FileTree& tree) const {
  if (tree.empty()) return;
  const FileTree changed = WrittenSince(tree, List().value_or(FileTree()));
  std::error_code ignored;
  for (auto entry = tree.rbegin(); entry != tree.rend(); ++entry) {
    if (!changed.contains(entry->first)) fs::remove(parent() / entry->first, ignored);
  }
}

absl::StatusOr<LocalFiles> ProgramFiles::Capture(int rank, const FileTree& tree,
                                                 const FileTree& restored, bool may_change) const {
  FileTree part;
  uint64_t new_bytes = 0;
  for (const auto& [path, stamp] : rank == 0 ? tree : WrittenSince(restored, tree)) {
    part[path] = stamp;
    for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
      part[path.substr(0, end + 1)] = {};
    if (!stored_.contains(path) || stored_.at(path).stamp != stamp) new_bytes += stamp.bytes;
  }
  std::error_code ignored;
  fs::remove_all(replaced_, ignored);
  HashOptions hashing{
      .links = Links::kKeep, .stored = stored_, .may_continue = options_.client.may_continue};
  // The program's next save must not find the disk full.
  if (may_change && FreeBytesAt(options_.scratch) >= 2 * new_bytes)
    hashing.copy_to = options_.scratch;
  GG_ASSIGN_OR_RETURN(LocalFiles files, LocalFiles::Hash(parent(), part, hashing));
  files.MarkKept(restored);
  return files;
}

absl::Status ProgramFiles::Upload(const CheckpointPart& part, const LocalFiles& files) {
  Artifact artifact;
  artifact.set_job_id(options_.client.access.job_id());
  artifact.set_name(NameOf(part));
  absl::Status status = FileClient(options_.client).Upload(artifact, "list", files);
  if (status.ok()) stored_ = files.hashed();
  if (absl::IsDataLoss(status)) stored_.clear();
  return status;
}

}  // namespace gg
