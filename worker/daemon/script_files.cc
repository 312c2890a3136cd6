// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/script_files.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/download.h"
#include "platform/file.h"
#include "worker/ddp/log_watch.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kAsidePrefix[] = "earlier-writer-";

// Returns whether the file begins with the bytes of `entry`, as a log does that has been continued.
bool BeginsWithEntry(const fs::path& file, const FileList::Entry& entry) {
  std::string data;
  return std::ranges::all_of(BlocksOf(entry), [&](const FileBlock& block) {
    return ReadAt(file, block.offset, block.bytes, data).ok() && HashOfBlock(data) == block.hash;
  });
}

int64_t ModifiedNanosOf(const fs::path& file) {
  const auto tree = ListTree(file.parent_path(), file.filename(), Links::kKeep);
  return tree.ok() && !tree->empty() ? tree->begin()->second.modified_nanos : 0;
}

absl::StatusOr<FileList> ReceiveList(FileClient& client, const Artifact& artifact,
                                     const fs::path& directory) {
  std::error_code ignored;
  fs::remove_all(directory, ignored);
  GG_RETURN_IF_ERROR(client.ReceiveOwnFiles(artifact, directory));
  GG_ASSIGN_OR_RETURN(const std::string bytes,
                      platform::ReadFile(directory / artifact.list(0).name(), kMaxListBytes));
  return ParseFileList(bytes);
}

}  // namespace

absl::StatusOr<std::optional<Artifact>> ScriptFiles::FindStored(FileClient& client,
                                                                const std::string& job_id) const {
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, client.List(job_id));
  const auto found = std::ranges::find(artifacts, kFilesArtifact, &Artifact::name);
  return found == artifacts.end() || !IsListed(*found) ? std::nullopt : std::optional(*found);
}

absl::Status ScriptFiles::Inherit() {
  FileClient client(options_.client);
  GG_ASSIGN_OR_RETURN(std::optional<Artifact> stored,
                      FindStored(client, options_.client.access.job_id()));
  if (stored.has_value()) {
    stored_origin_ = stored->list(0).name();
  } else if (!options_.resume_job.empty()) {
    stored = FindStored(client, options_.resume_job).value_or(std::nullopt);  // It may be deleted.
  }
  FileList list;
  if (stored.has_value()) {
    GG_ASSIGN_OR_RETURN(list, ReceiveList(client, *stored, options_.scratch / "stored-list"));
  }
  Remember(list);
  for (const auto& [path, entry] : stored_) {
    if (path.starts_with(kAsidePrefix)) set_aside_[path] = entry;
  }
  int number = 1;
  while (set_aside_.contains(absl::StrCat(kAsidePrefix, number, "/"))) ++number;
  aside_directory_ = absl::StrCat(kAsidePrefix, number, "/");
  if (!stored.has_value()) return absl::OkStatus();
  if (stored_origin_ != options_.origin) {
    // On the disk of the files, since they are moved.
    const DownloadPlan plan = {.staging = options_.root / ".gossipgrad" / "inherited"};
    const auto place = [this](const fs::path& built, const FileList& all) {
      return Place(built, all);
    };
    GG_RETURN_IF_ERROR(DownloadTree(client, {*stored}, plan, place).status());
  }
  // This disk may have later versions, which only their upload protects.
  GG_RETURN_IF_ERROR(Upload(Scope::kSavesAndLogs));
  inherited_ = stored_;
  return absl::OkStatus();
}

absl::Status ScriptFiles::Place(const fs::path& built, const FileList& list) {
  for (const FileList::Entry& entry : list.entries()) {
    if (entry.path().ends_with('/') || set_aside_.contains(entry.path())) continue;
    const fs::path file = options_.root / entry.path();
    const bool is_own = ChangedNanosOf(file) > options_.rule.arrived_nanos;
    if (is_own && (IsBeingWritten(file) || ModifiedNanosOf(file) > entry.modified_nanos())) {
      if (!BeginsWithEntry(file, entry)) SetAside(entry);
      continue;
    }
    GG_RETURN_IF_ERROR(platform::MakeFolder(file.parent_path()));
    if (std::rename((built / entry.path()).c_str(), file.c_str()) != 0)
      return FileError("write", file);
  }
  return absl::OkStatus();
}

void ScriptFiles::SetAside(FileList::Entry entry) {
  const std::string path = aside_directory_ + entry.path();
  for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', end + 1))
    set_aside_[path.substr(0, end + 1)].set_path(path.substr(0, end + 1));
  entry.set_path(path);
  set_aside_.try_emplace(path, std::move(entry));
}

// The script cannot know what an earlier writer knew, such as the best score.
void ScriptFiles::SetAsideReplaced(const FileList& list) {
  for (const FileList::Entry& entry : list.entries()) {
    const auto old = inherited_.find(entry.path());
    if (old == inherited_.end() || old->second.hashes() == entry.hashes()) continue;
    if (!BeginsWithEntry(options_.root / entry.path(), old->second)) SetAside(old->second);
    inherited_.erase(old);
  }
}

void ScriptFiles::Remember(const FileList& list) {
  stored_.clear();
  options_.rule.known.clear();
  for (const FileList::Entry& entry : list.entries()) {
    stored_[entry.path()] = entry;
    options_.rule.known.insert(entry.path());
  }
  // The coordinator drops the blocks of a file that the script has deleted.
  std::erase_if(inherited_, [this](const auto& file) { return !stored_.contains(file.first); });
}

absl::Status ScriptFiles::Upload(Scope scope) {
  FileTree tree = ListSavedFiles(options_.root, options_.rule);
  // A save that is under way is represented by its stored version.
  Entries unchanged = set_aside_;
  for (const auto& [path, stamp] : WithoutLogs(WrittenSince(uploaded_, tree))) {
    if (scope == Scope::kAll || !IsBeingWritten(options_.root / path)) continue;
    tree.erase(path);
    if (stored_.contains(path)) unchanged[path] = stored_.at(path);
  }
  if (scope == Scope::kSaves ? WithoutLogs(tree) == WithoutLogs(uploaded_) : tree == uploaded_)
    return absl::OkStatus();

  FileClient client(options_.client);
  const std::string& job_id = options_.client.access.job_id();
  GG_ASSIGN_OR_RETURN(const std::optional<Artifact> stored, FindStored(client, job_id));
  const std::string origin = stored.has_value() ? stored->list(0).name() : stored_origin_;
  if (origin != stored_origin_ && origin != options_.origin)
    return absl::AbortedError("another worker has become the writer");
  GG_ASSIGN_OR_RETURN(
      LocalFiles files,
      LocalFiles::Hash(options_.root, tree,
                       {.links = Links::kKeep,
                        .stored = hashed_,
                        .copy_to = scope == Scope::kAll ? fs::path() : options_.scratch,
                        .may_continue = options_.client.may_continue}));
  if (scope != Scope::kAll) {
    const FileTree written = WrittenSince(tree, ListSavedFiles(options_.root, options_.rule));
    // The next call takes a save that has begun meanwhile.
    for (const auto& [path, stamp] : WithoutLogs(written)) {
      if (tree.contains(path)) return absl::OkStatus();
    }
  }
  SetAsideReplaced(files.list());
  unchanged.insert(set_aside_.begin(), set_aside_.end());
  for (const auto& [path, entry] : unchanged) {
    if (!tree.contains(path)) files.AddStored(entry);
  }
  Artifact artifact;
  artifact.set_job_id(job_id);
  artifact.set_name(kFilesArtifact);
  artifact.set_is_directory(true);
  GG_RETURN_IF_ERROR(client.Upload(artifact, options_.origin, files));
  uploaded_ = std::move(tree);
  hashed_ = files.hashed();
  Remember(files.list());
  return absl::OkStatus();
}

}  // namespace gg
