// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/script_files.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "files/download.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kAsidePrefix[] = "earlier-writer-";
constexpr absl::string_view kViewInName = "-view-";  // A list is named ORIGIN-view-NUMBER.
constexpr char kUploadedList[] = "uploaded-list";    // In the scratch directory.
constexpr int kMaxInheritTries = 4;
// A larger file that stays open is a slow save, whose part must not replace the stored version.
constexpr uint64_t kMaxUnnamedLogBytes = 16 << 20;

// Returns whether the file begins with the bytes of `entry`, as a log does that has been continued.
bool BeginsWithEntry(const fs::path& file, const FileList::Entry& entry) {
  std::string data;
  return std::ranges::all_of(BlocksOf(entry), [&](const FileBlock& block) {
    return ReadAt(file, block.offset, block.bytes, data).ok() && HashOfBlock(data) == block.hash;
  });
}

uint64_t ViewInListName(absl::string_view name) {
  uint64_t view = 0;
  return absl::SimpleAtoi(name.substr(name.rfind('-') + 1), &view) ? view : 0;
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

// A writer that has left may still upload, which replaces the artifact while it is read.
absl::Status ScriptFiles::Inherit() {
  absl::Status status = TryToInherit();
  for (int tries = 1; tries < kMaxInheritTries && !status.ok(); ++tries) {
    GG_RETURN_IF_ERROR(options_.client.may_continue());
    if (absl::IsUnavailable(status)) break;  // The client has waited already.
    status = TryToInherit();
  }
  return status;
}

absl::Status ScriptFiles::TryToInherit() {
  set_aside_.clear();
  FileClient client(options_.client);
  GG_ASSIGN_OR_RETURN(std::optional<Artifact> stored,
                      FindStored(client, options_.client.access.job_id()));
  if (stored.has_value()) {
    inherited_list_ = stored->list(0).name();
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
  BeginSuccession();
  if (!stored.has_value()) return absl::OkStatus();
  if (!inherited_list_.starts_with(absl::StrCat(options_.origin, kViewInName))) {
    // On the disk of the files, since they are moved.
    const DownloadPlan plan = {.staging = options_.root / ".gossipgrad" / "inherited"};
    const auto place = [this](const fs::path& built, const FileList& all) {
      return Place(built, all);
    };
    GG_RETURN_IF_ERROR(DownloadTree(client, {*stored}, plan, place).status());
    RepeatDeletions();
  }
  // This disk may have later versions, which only their upload protects.
  GG_RETURN_IF_ERROR(Upload(Scope::kSavesAndLogs));
  BeginSuccession();
  return absl::OkStatus();
}

void ScriptFiles::BeginSuccession() {
  inherited_ = stored_;
  int number = 1;
  while (set_aside_.contains(absl::StrCat(kAsidePrefix, number, "/"))) ++number;
  aside_directory_ = absl::StrCat(kAsidePrefix, number, "/");
}

absl::Status ScriptFiles::Place(const fs::path& built, const FileList& list) {
  for (const FileList::Entry& entry : list.entries()) {
    if (entry.path().ends_with('/') || set_aside_.contains(entry.path()) || entry.is_kept())
      continue;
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
  // A Trainer deletes its checkpoints in the order of these times.
  for (const FileList::Entry& entry : list.entries()) {
    if (entry.path().ends_with('/') && !set_aside_.contains(entry.path()))
      SetModified(options_.root / entry.path(), entry.modified_nanos());
  }
  return absl::OkStatus();
}

void ScriptFiles::RepeatDeletions() const {
  const auto bytes = platform::ReadFile(options_.scratch / kUploadedList, kMaxListBytes);
  const FileList uploaded = ParseFileList(bytes.value_or("")).value_or(FileList());
  std::error_code ignored;
  // A directory comes before its files, and stays unless it is empty.
  for (const FileList::Entry& entry : uploaded.entries() | std::views::reverse) {
    const fs::path file = options_.root / entry.path();
    if (stored_.contains(entry.path())) continue;
    // The script may count on an empty directory, but not on that of a numbered save.
    const bool is_deleted =
        entry.path().ends_with('/')
            ? std::ranges::any_of(file.parent_path().filename().string(), absl::ascii_isdigit)
            : ModifiedNanosOf(file) == entry.modified_nanos();
    if (is_deleted) fs::remove(file, ignored);
  }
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
    if (entry.is_kept()) continue;
    stored_[entry.path()] = entry;
    options_.rule.known.insert(entry.path());
  }
  // The coordinator drops the blocks of a file that the script has deleted.
  std::erase_if(inherited_, [this](const auto& file) { return !stored_.contains(file.first); });
}

FileTree ScriptFiles::Look(PathSet& open) {
  const absl::Time began = RealClock().Now();
  FileTree tree = ListSavedFiles(options_.root, options_.rule);
  for (const auto& [path, stamp] : WithoutLogs(WrittenSince(uploaded_, tree))) {
    if (IsBeingWritten(options_.root / path)) open.insert(path);
  }
  FileTree small = WithoutLogs(tree);
  std::erase_if(small, [this](const auto& file) {
    return file.second.bytes > kMaxUnnamedLogBytes && !log_watch_.logs().contains(file.first);
  });
  log_watch_.Observe(small, open, uploaded_, /*steps=*/++looks_, began);
  look_time_ = RealClock().Now() - began;
  return tree;
}

absl::StatusOr<LocalFiles> ScriptFiles::HashAtRest(FileTree& tree, PathSet& held_back) const {
  while (true) {
    GG_ASSIGN_OR_RETURN(LocalFiles files,
                        LocalFiles::Hash(options_.root, tree,
                                         {.links = Links::kKeep,
                                          .stored = hashed_,
                                          .copy_to = options_.scratch,
                                          .may_continue = options_.client.may_continue}));
    const size_t listed = tree.size();
    const FileTree written = WrittenSince(tree, ListSavedFiles(options_.root, options_.rule));
    for (const auto& [path, stamp] : WithoutLogs(written, log_watch_.logs())) {
      if (tree.erase(path) > 0) held_back.insert(path);
    }
    if (tree.size() == listed) return files;
  }
}

absl::Status ScriptFiles::Upload(Scope scope) {
  PathSet held_back;  // A save that is under way is represented by its stored version.
  FileTree tree = Look(held_back);
  const PathSet& logs = log_watch_.logs();
  std::erase_if(held_back, [&](const std::string& path) {
    return scope == Scope::kAll || logs.contains(path);
  });
  for (const std::string& path : held_back) tree.erase(path);
  FileTree only_pulled;  // The list marks these as kept, and each start makes its own.
  if (scope == Scope::kAll) {
    SavedFilesRule rule = options_.rule;
    rule.is_result = true;
    only_pulled = ListSavedFiles(options_.root, rule);
    std::erase_if(only_pulled, [&](const auto& file) { return tree.contains(file.first); });
    tree.insert(only_pulled.begin(), only_pulled.end());
  }
  const auto as_uploaded = [&] {
    FileTree all = tree;
    for (const std::string& path : held_back) {
      if (uploaded_.contains(path)) all[path] = uploaded_.at(path);
    }
    return all;
  };
  const bool is_uploaded = scope == Scope::kSaves
                               ? WithoutLogs(as_uploaded(), logs) == WithoutLogs(uploaded_, logs)
                               : as_uploaded() == uploaded_;
  // The last upload is made in any case, since a writer that was cut off may have replaced the list.
  if (is_uploaded && (scope != Scope::kAll || uploaded_.empty())) return absl::OkStatus();

  GG_ASSIGN_OR_RETURN(LocalFiles files,
                      scope == Scope::kAll
                          ? LocalFiles::Hash(options_.root, tree,
                                             {.links = Links::kKeep,
                                              .stored = hashed_,
                                              .may_continue = options_.client.may_continue})
                          : HashAtRest(tree, held_back));
  files.MarkKept(only_pulled);
  FileClient client(options_.client);
  const std::string& job_id = options_.client.access.job_id();
  GG_ASSIGN_OR_RETURN(const std::optional<Artifact> stored, FindStored(client, job_id));
  if (stored.has_value() && stored->list(0).name() != inherited_list_ &&
      ViewInListName(stored->list(0).name()) > options_.view)
    return absl::AbortedError("another worker has become the writer");
  SetAsideReplaced(files.list());
  Entries unchanged = set_aside_;
  for (const std::string& path : held_back) {
    if (stored_.contains(path)) unchanged[path] = stored_.at(path);
  }
  for (const auto& [path, entry] : unchanged) {
    if (!tree.contains(path)) files.AddStored(entry);
  }
  Artifact artifact;
  artifact.set_job_id(job_id);
  artifact.set_name(kFilesArtifact);
  artifact.set_is_directory(true);
  GG_RETURN_IF_ERROR(
      client.Upload(artifact, absl::StrCat(options_.origin, kViewInName, options_.view), files));
  uploaded_ = as_uploaded();
  hashed_ = files.hashed();
  Remember(files.list());
  // Without it, files that a later writer deletes merely return.
  platform::WriteFile(options_.scratch / kUploadedList, files.list().SerializeAsString())
      .IgnoreError();
  return absl::OkStatus();
}

}  // namespace gg
