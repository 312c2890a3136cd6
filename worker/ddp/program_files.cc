// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/program_files.h"

#include <sys/stat.h>
#include <algorithm>
#include <system_error>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/checkpoint_parts.h"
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

absl::StatusOr<ProgramFiles::Restored> ProgramFiles::Restore() const {
  const fs::path parent = options_.path.parent_path();
  const fs::path first = options_.scratch / "first-checkpoints";
  const fs::path replaced = options_.scratch / "replaced-checkpoints";
  const fs::path fetched = options_.scratch / "fetched-checkpoints";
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
  fs::remove_all(replaced, ignored);
  const absl::Cleanup remove = [&] { fs::remove_all(fetched, ignored); };
  FileClient client(options_.client);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> parts, FindNewest(client));
  GG_ASSIGN_OR_RETURN(std::vector<fs::path> archives, DownloadParts(client, parts, fetched));
  if (parts.empty()) archives.push_back(first);
  // What is here may be half-written, or newer than what the other machines have.
  if (std::rename(options_.path.c_str(), replaced.c_str()) != 0 && errno != ENOENT) {
    // A directory of a container's image cannot be moved.
    std::error_code error;
    if (errno != EXDEV || fs::remove_all(options_.path, error) == 0 || error)
      return FileError("move", options_.path);
  }
  Restored restored;
  if (!parts.empty()) restored.id = ParsePartName(parts[0].name())->id;
  // The archives are the kept files, those of the other ranks, and those of rank 0.
  FileTree before;
  for (size_t i = 0; i < archives.size(); ++i) {
    GG_RETURN_IF_ERROR(UnpackArchive(archives[i], parent, ArchiveKind::kCopy));
    if (i > 0 && i + 2 < archives.size()) continue;
    GG_ASSIGN_OR_RETURN(FileTree after, List());
    if (i > 0)
      (i + 1 < archives.size() ? restored.of_others : restored.of_first) =
          WrittenSince(before, after);
    before = std::move(after);
  }
  return restored;
}

absl::StatusOr<ArtifactReader> ProgramFiles::Pack(int rank, const FileTree& tree,
                                                  const FileTree& restored) const {
  FileTree kept;
  FileTree written;
  for (const auto& [path, stamp] : tree) {
    if (const auto old = restored.find(path); old != restored.end() && old->second == stamp) {
      if (rank == 0) kept[path] = stamp;
      continue;
    }
    written[path] = stamp;
    for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
      written[path.substr(0, end + 1)] = {};
  }
  const fs::path copy = options_.scratch / absl::StrCat("part-", rank);
  std::error_code ignored;
  const absl::Cleanup remove = [&] { fs::remove_all(copy, ignored); };
  GG_RETURN_IF_ERROR(platform::MakeFolder(copy));
  // The program's next save must not find the disk full.
  GG_RETURN_IF_ERROR(platform::CheckWritable(
      copy / kKeptFiles, static_cast<int64_t>(BytesOf(kept) + 2 * BytesOf(written))));
  const auto pack = [&](const FileTree& files, const char* name) {
    return PackArchive(options_.path.parent_path(), PathsOf(files), copy / name, ArchiveKind::kCopy,
                       options_.client.may_continue);
  };
  GG_RETURN_IF_ERROR(pack(kept, kKeptFiles));
  GG_RETURN_IF_ERROR(pack(written, kWrittenFiles));
  return ArtifactReader::Open({copy / kKeptFiles, copy / kWrittenFiles});
}

absl::Status ProgramFiles::Upload(const CheckpointPart& part, const ArtifactReader& files) const {
  Artifact artifact;
  artifact.set_job_id(options_.client.access.job_id());
  artifact.set_name(NameOf(part));
  return FileClient(options_.client).Upload(artifact, files);
}

}  // namespace gg
