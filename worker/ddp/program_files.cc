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
#include "worker/ddp/rename_watch.h"
#include "worker/ddp/save_watch.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

dev_t FileSystemOf(const std::filesystem::path& directory) {
  struct stat about = {};
  return stat(directory.c_str(), &about) == 0 ? about.st_dev : 0;
}

// A restart replaces the output, which it must not do outside the job's directory and its disk.
ProgramFiles::Options WithUsableOutput(ProgramFiles::Options options) {
  const fs::path& output = options.output;
  std::error_code ignored;
  fs::path existing = output;
  while (!fs::exists(existing, ignored) && existing.has_relative_path())
    existing = existing.parent_path();
  const bool is_own = !options.root.empty() && output != options.root &&
                      IsWithin(output, options.root) && !fs::is_symlink(output, ignored) &&
                      FileSystemOf(existing) == FileSystemOf(options.root);
  if (!is_own || IsWithin(output, options.path)) options.output.clear();
  return options;
}

// What is here may be half-written, or newer than what the other machines have.
absl::Status MoveAside(const fs::path& path, const fs::path& aside) {
  std::error_code error;
  fs::remove_all(aside, error);
  if (std::rename(path.c_str(), aside.c_str()) == 0 || errno == ENOENT) return absl::OkStatus();
  // A directory of a container's image cannot be moved.
  if (errno != EXDEV || fs::remove_all(path, error) == 0 || error) return FileError("move", path);
  return absl::OkStatus();
}

absl::Status MoveInto(const fs::path& from, const fs::path& to) {
  GG_RETURN_IF_ERROR(platform::MakeFolder(to.parent_path()));
  return std::rename(from.c_str(), to.c_str()) == 0 ? absl::OkStatus() : FileError("write", to);
}

bool HasWrittenFiles(const fs::path& top) {
  return top.filename().string() + "/" == kJobFiles;
}

absl::Status ArchiveCopy(const fs::path& parent, const FileTree& tree, const fs::path& archive) {
  return platform::FillFile(archive, 0600, [&](platform::AppendToFile append) {
    return StreamArchive(parent, PathsOf(tree), ArchiveKind::kCopy, append);
  });
}

}  // namespace

ProgramFiles::ProgramFiles(Options options) : options_(WithUsableOutput(std::move(options))) {}

fs::path ProgramFiles::SourceOf(const std::string& listed) const {
  return SourceOfPath(parent(), other_roots_, listed);
}

std::vector<fs::path> ProgramFiles::Tops() const {
  if (!names_path()) return {fs::path()};
  std::vector<fs::path> tops = {options_.path.lexically_relative(root())};
  if (!options_.output.empty()) tops.push_back(options_.output.lexically_relative(root()));
  return tops;
}

absl::StatusOr<FileTree> ProgramFiles::List() const {
  // A restart replaces these files, which it must not do outside the job's directory.
  if (std::error_code ignored; fs::is_symlink(options_.path, ignored))
    return absl::FailedPreconditionError(
        "spec.checkpoint.folder is a link: name a real directory; gg-worker --cache-dir chooses "
        "its disk");
  FileTree tree;
  if (names_path()) {
    GG_ASSIGN_OR_RETURN(tree, ListTree(parent(), options_.path.filename(), Links::kKeep));
  }
  if (options_.written.has_value()) {
    for (const auto& [path, stamp] : options_.written->ListSaves())
      tree[written_prefix_ + path] = stamp;
  }
  const fs::path& output = options_.output;
  if (output.empty()) return tree;
  GG_ASSIGN_OR_RETURN(const FileTree written,
                      ListTree(output.parent_path(), output.filename(), Links::kKeep));
  for (const auto& [path, stamp] : written) {
    if (!IsWithin(output.parent_path() / path, options_.path))
      tree[absl::StrCat(kSavedOutput, path)] = stamp;
  }
  return tree;
}

absl::StatusOr<std::vector<Artifact>> ProgramFiles::FindNewest(FileClient& client) const {
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> own,
                      client.List(options_.client.access.job_id()));
  if (!NewestWholeParts(own).empty() || options_.resume_job.empty()) return NewestWholeParts(own);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> earlier, client.List(options_.resume_job));
  return NewestWholeParts(earlier);
}

absl::Status ProgramFiles::NoteFirstFiles() const {
  GG_RETURN_IF_ERROR(platform::MakeFolder(parent()));
  std::error_code ignored;
  if (FileSystemOf(fs::is_directory(options_.path, ignored) ? options_.path : parent()) !=
      FileSystemOf(options_.scratch)) {
    return absl::FailedPreconditionError(absl::StrCat(
        options_.path.string(),
        " is on a volume of its own: if all workers share it, remove spec.checkpoint.folder, since "
        "the program then finds its checkpoints by itself"));
  }
  if (!fs::exists(first_, ignored)) {
    GG_ASSIGN_OR_RETURN(const FileTree listed, List());
    GG_RETURN_IF_ERROR(ArchiveCopy(parent(), WithoutOutput(listed), first_));
  }
  const fs::path& output = options_.output;
  if (output.empty() || fs::exists(first_output_, ignored)) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const FileTree tree,
                      ListTree(output.parent_path(), output.filename(), Links::kKeep));
  return ArchiveCopy(output.parent_path(), tree, first_output_);
}

absl::StatusOr<ProgramFiles::Restored> ProgramFiles::Restore(bool is_alone) {
  GG_RETURN_IF_ERROR(platform::MakeFolder(options_.scratch));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Await(first_, options_.client.may_continue));
  if (names_path()) GG_RETURN_IF_ERROR(NoteFirstFiles());
  FileClient client(options_.client);
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> parts, FindNewest(client));
  if (options_.written.has_value()) {
    // The coordinator may have had no room for the saves that this disk has.
    const bool keeps = parts.empty() && is_alone && !names_path();
    GG_RETURN_IF_ERROR(keeps ? options_.written->KeepInPlace()
                             : options_.written->SetAside(replaced_written_));
  }
  if (!parts.empty()) return Fetch(client, parts);
  if (!names_path()) return Restored();
  GG_RETURN_IF_ERROR(ResetOutput());
  GG_RETURN_IF_ERROR(MoveAside(options_.path, replaced_));
  GG_RETURN_IF_ERROR(platform::MakeFolder(parent()));
  GG_RETURN_IF_ERROR(UnpackArchive(first_, parent(), ArchiveKind::kCopy));
  return Restored();
}

// What one machine keeps of an output that no save has would look like all of it.
absl::Status ProgramFiles::ResetOutput() const {
  const fs::path& output = options_.output;
  if (output.empty()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(MoveAside(output, replaced_output_));
  GG_RETURN_IF_ERROR(platform::MakeFolder(output.parent_path()));
  return UnpackArchive(first_output_, output.parent_path(), ArchiveKind::kCopy);
}

absl::Status ProgramFiles::PlaceWritten(const fs::path& directory) const {
  GG_ASSIGN_OR_RETURN(const FileTree tree, ListTree(directory, "", Links::kKeep));
  if (options_.written.has_value()) GG_RETURN_IF_ERROR(options_.written->Adopt(tree, ""));
  for (const auto& [path, stamp] : tree) {
    if (!path.empty() && !path.ends_with('/'))
      GG_RETURN_IF_ERROR(MoveInto(directory / path, root() / path));
  }
  return absl::OkStatus();
}

absl::Status ProgramFiles::Place(const fs::path& built) const {
  if (names_path()) GG_RETURN_IF_ERROR(MoveAside(options_.path, replaced_));
  // An earlier job may have given both other names. The checkpoints may lie within the output.
  const fs::path saved_output = built / std::string(kSavedOutput);
  if (ChildrenOf(saved_output).empty()) {
    GG_RETURN_IF_ERROR(ResetOutput());
    std::error_code ignored;
    fs::remove_all(options_.path, ignored);  // The first output may have held it.
  }
  for (const fs::path& top : ChildrenOf(saved_output)) {
    if (HasWrittenFiles(top)) GG_RETURN_IF_ERROR(PlaceWritten(top));
    if (HasWrittenFiles(top) || options_.output.empty()) continue;
    GG_RETURN_IF_ERROR(MoveAside(options_.output, replaced_output_));
    GG_RETURN_IF_ERROR(MoveInto(top, options_.output));
  }
  std::error_code ignored;
  fs::remove_all(saved_output, ignored);
  for (const fs::path& top : ChildrenOf(built)) {
    const fs::path place = names_path() ? options_.path : root() / top.filename();
    GG_RETURN_IF_ERROR(HasWrittenFiles(top) ? PlaceWritten(top) : MoveInto(top, place));
  }
  if (!names_path() || !options_.written.has_value()) return absl::OkStatus();
  // The output has the checkpoint directory too, even if the program saves no more.
  GG_ASSIGN_OR_RETURN(const FileTree saves,
                      ListTree(parent(), options_.path.filename(), Links::kKeep));
  return options_.written->Adopt(saves, parent().lexically_relative(root()));
}

absl::StatusOr<ProgramFiles::Restored> ProgramFiles::Fetch(FileClient& client,
                                                           const std::vector<Artifact>& parts) {
  const auto place = [this](const fs::path& built, const FileList& /*first*/) {
    return Place(built);
  };
  // Every start verifies the files again, so they need not outlast a power cut.
  DownloadPlan plan{.staging = options_.scratch / "fetched-checkpoints",
                    .similar = {replaced_written_},
                    .replaces_similar = true,
                    .is_durable = false,
                    .lasting = options_.output};
  if (names_path()) plan.similar.push_back(options_.path);
  GG_ASSIGN_OR_RETURN(const MergedFiles files, DownloadTree(client, parts, plan, place));
  GG_ASSIGN_OR_RETURN(const FileTree tree, List());
  Restored restored;
  restored.id = ParsePartName(parts[0].name())->id;
  restored.written.resize(parts.size());
  stored_.clear();
  for (const auto& [path, stamp] : tree) {
    const auto found = files.find(path);
    if (found == files.end()) continue;
    const auto& [entry, rank] = found->second;
    if (IsListed(parts[rank]))
      stored_[path] = {stamp, ChangedNanosOf(SourceOf(path)), entry.hashes()};
    if (!entry.is_kept()) restored.written[rank][path] = stamp;
  }
  return restored;
}

void ProgramFiles::Remove(const FileTree& tree) const {
  if (tree.empty()) return;
  const FileTree changed = WrittenSince(tree, List().value_or(FileTree()));
  std::error_code ignored;
  for (auto entry = tree.rbegin(); entry != tree.rend(); ++entry) {
    if (!changed.contains(entry->first)) fs::remove(SourceOf(entry->first), ignored);
  }
}

absl::StatusOr<LocalFiles> ProgramFiles::Capture(int rank, const FileTree& tree,
                                                 const FileTree& restored, FileTree inherited,
                                                 bool may_change) const {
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
  fs::remove_all(replaced_output_, ignored);
  fs::remove_all(replaced_written_, ignored);
  HashOptions hashing{.links = Links::kKeep,
                      .stored = stored_,
                      .other_roots = other_roots_,
                      .may_continue = options_.client.may_continue};
  // The program's next save must not find the disk full.
  if (may_change && FreeBytesAt(options_.scratch) >= 2 * new_bytes)
    hashing.copy_to = options_.scratch;
  GG_ASSIGN_OR_RETURN(LocalFiles files, LocalFiles::Hash(parent(), part, hashing));
  inherited.insert(restored.begin(), restored.end());
  files.MarkKept(inherited);
  return files;
}

absl::Status ProgramFiles::Upload(const CheckpointPart& part, const LocalFiles& files,
                                  bool is_unproven) {
  Artifact artifact;
  artifact.set_is_unproven(is_unproven);
  artifact.set_job_id(options_.client.access.job_id());
  artifact.set_name(NameOf(part));
  absl::Status status = FileClient(options_.client).Upload(artifact, "list", files);
  if (status.ok()) stored_ = files.hashed();
  if (absl::IsDataLoss(status)) stored_.clear();
  return status;
}

}  // namespace gg
