// SPDX-License-Identifier: Apache-2.0
#include "files/download.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "files/archive.h"
#include "files/block_transfer.h"
#include "platform/file.h"
#include "platform/file_lock.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// A packed part of a checkpoint has this archive and one called "written".
constexpr char kKeptFiles[] = "kept";

// Returns whether the artifact is a tree of files. In packed form, it then consists of archives.
bool IsTree(const Artifact& artifact) {
  return artifact.is_directory() || artifact.name().starts_with(kShardPrefix) ||
         ParsePartName(artifact.name()).has_value();
}

std::string IdOfParts(const std::vector<Artifact>& parts) {
  Sha256 hash;
  for (const Artifact& part : parts) hash.Add(DigestOf(part));
  return hash.Finish().substr(0, 16);
}

absl::Status MoveIntoPlace(const fs::path& from, const fs::path& to) {
  return std::rename(from.c_str(), to.c_str()) == 0 ? absl::OkStatus() : FileError("write", to);
}

class TreeDownload {
 public:
  TreeDownload(FileClient& client, const std::vector<Artifact>& parts, const DownloadPlan& plan)
      : client_(client),
        parts_(parts),
        plan_(plan),
        transfer_(client.options(), parts.front(), ObjectUse::kRead) {}

  fs::path built() const { return plan_.staging / id_; }
  const FileList& first_list() const { return lists_.front(); }

  absl::StatusOr<MergedFiles> Run() {
    std::error_code ignored;
    for (const fs::path& child : ChildrenOf(plan_.staging)) {
      if (!child.filename().string().starts_with(id_)) fs::remove_all(child, ignored);
    }
    for (const Artifact& part : parts_) {
      const fs::path directory = plan_.staging / absl::StrCat(id_, "-", lists_.size());
      GG_RETURN_IF_ERROR(client_.ReceiveOwnFiles(part, directory));
      GG_ASSIGN_OR_RETURN(lists_.emplace_back(),
                          IsListed(part) ? ReadList(part, directory) : Unpack(part, directory));
    }
    GG_ASSIGN_OR_RETURN(MergedFiles files, MergeLists(lists_));
    for (const fs::path& path : plan_.similar) AddSimilarFiles(files, path, plan_.replaces_similar);
    if (!plan_.lasting.empty()) AddSimilarFiles(files, plan_.lasting, /*is_discarded=*/false);

    TreeBuilder builder(files, built(), plan_.is_durable);
    GG_ASSIGN_OR_RETURN(const auto missing, builder.Begin(donors_, hashing_));
    std::vector<BlockTransfer::Task> tasks;
    tasks.reserve(missing.size());
    for (const auto& [part, block] : missing) tasks.push_back({&parts_[part], block});
    GG_RETURN_IF_ERROR(
        transfer_.Move(std::move(tasks), std::bind_front(&TreeBuilder::Write, &builder)));
    const LostBlocks lost = transfer_.lost_blocks();
    const absl::Status finished = builder.Finish(lost);
    if (!lost.empty() && absl::IsDataLoss(finished) && !plan_.intact_files.empty())
      return KeepIntactFiles(built(), plan_.intact_files, finished);
    GG_RETURN_IF_ERROR(finished);
    return files;
  }

 private:
  static absl::StatusOr<FileList> ReadList(const Artifact& part, const fs::path& directory) {
    GG_ASSIGN_OR_RETURN(const std::string bytes,
                        platform::ReadFile(directory / part.list(0).name(), kMaxListBytes));
    std::error_code ignored;
    fs::remove_all(directory,
                   ignored);  // Its download is what makes the coordinator keep the blocks.
    GG_ASSIGN_OR_RETURN(FileList list, ParseFileList(bytes));
    const auto is_allowed = [&](const FileList::Entry& entry) {
      const bool has_links = !IsOutput(part) || part.name() == kFilesArtifact;
      return IsTree(part) ? entry.link().empty() || has_links : IsRegularFile(entry);
    };
    if (!std::ranges::all_of(list.entries(), is_allowed))
      return absl::DataLossError(part.name() + " has a link or a directory in place of a file");
    return list;
  }

  // The files of a packed artifact become donors, so that both forms merge alike.
  absl::StatusOr<FileList> Unpack(const Artifact& part, const fs::path& directory) {
    FileList list;
    for (const Artifact::File& file : part.files()) {
      const bool is_archive = IsTree(part);
      const fs::path root = is_archive ? directory / file.sha256() / file.name() : directory;
      if (is_archive) {
        GG_RETURN_IF_ERROR(platform::MakeFolder(root));
        GG_RETURN_IF_ERROR(
            UnpackArchive(directory / file.name(), root,
                          IsOutput(part) ? ArchiveKind::kOutput : ArchiveKind::kCopy));
        std::remove((directory / file.name()).c_str());
      }
      GG_ASSIGN_OR_RETURN(const FileTree tree,
                          ListTree(root, is_archive ? "" : file.name(), Links::kKeep));
      GG_ASSIGN_OR_RETURN(LocalFiles files, LocalFiles::Hash(root, tree, hashing_));
      if (!IsOutput(part) && file.name() == kKeptFiles) files.MarkKept(tree);
      list.MergeFrom(files.list());
      donors_.push_back({std::move(files), /*is_discarded=*/true});
    }
    return list;
  }

  // Only a file with the name or the size of a wanted one is worth reading. What cannot be read is downloaded.
  void AddSimilarFiles(const MergedFiles& wanted, const fs::path& path, bool is_discarded) {
    std::set<uint64_t> sizes;
    for (const auto& [name, file] : wanted) sizes.insert(file.entry.bytes());
    FileTree tree =
        ListTree(path.parent_path(), path.filename(), Links::kKeep).value_or(FileTree());
    std::erase_if(tree, [&](const auto& file) {
      return !wanted.contains(file.first) && !sizes.contains(file.second.bytes);
    });
    absl::StatusOr<LocalFiles> files = LocalFiles::Hash(path.parent_path(), tree, hashing_);
    if (files.ok()) donors_.push_back({*std::move(files), is_discarded});
  }

  FileClient& client_;
  const std::vector<Artifact>& parts_;
  const DownloadPlan& plan_;
  const std::string id_ = IdOfParts(parts_);
  BlockTransfer transfer_;
  const HashOptions hashing_ = {.links = Links::kKeep,
                                .may_continue = client_.options().may_continue,
                                .on_block = [this] { transfer_.NoteProgress(); }};
  std::vector<FileList> lists_;  // By part.
  std::vector<TreeBuilder::Donor> donors_;
};

}  // namespace

absl::Status KeepIntactFiles(const fs::path& built, const fs::path& place,
                             const absl::Status& loss) {
  const absl::Status moved = MoveIntoPlace(built, place);
  return WithMessage(loss, absl::StrCat(loss.message(), "; ",
                                        moved.ok() ? "the other files are in " + place.string()
                                                   : std::string(moved.message())));
}

absl::StatusOr<MergedFiles> DownloadTree(
    FileClient& client, const std::vector<Artifact>& parts, const DownloadPlan& plan,
    absl::FunctionRef<absl::Status(const fs::path&, const FileList&)> place) {
  GG_RETURN_IF_ERROR(platform::MakeFolder(plan.staging.parent_path()));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Take(plan.staging, absl::Seconds(1)));
  TreeDownload download(client, parts, plan);
  absl::StatusOr<MergedFiles> files = download.Run();
  if (absl::IsUnavailable(files.status()) || absl::IsCancelled(files.status())) {
    return WithMessage(files.status(),
                       absl::StrCat(files.status().message(), "; what has arrived stays in ",
                                    plan.staging.lexically_normal().string(), " for the next try"));
  }
  const absl::Status status =
      files.ok() ? place(download.built(), download.first_list()) : files.status();
  std::error_code ignored;
  fs::remove_all(plan.staging, ignored);
  GG_RETURN_IF_ERROR(status);
  return files;
}

absl::StatusOr<MergedFiles> DownloadDirectory(FileClient& client,
                                              const std::vector<Artifact>& parts,
                                              const fs::path& path,
                                              const std::vector<fs::path>& similar) {
  // The pull of a newer checkpoint takes the same place, and so removes what an interrupted one has left.
  const std::string staging =
      absl::StrCat(".pull-", parts[0].job_id(), IsOutput(parts[0]) ? "-model" : "");
  const DownloadPlan plan{.staging = (fs::path(".") / path).parent_path() / staging,
                          .similar = similar,
                          .intact_files = path.string() + kIncompleteSuffix};
  return DownloadTree(client, parts, plan, [&](const fs::path& built, const FileList&) {
    return MoveIntoPlace(built, path);
  });
}

absl::Status DownloadFiles(FileClient& client, const Artifact& artifact, const fs::path& directory,
                           const std::string& first_name) {
  const fs::path first =
      directory / (first_name.empty() ? OwnFilesOf(artifact)[0].name() : first_name);
  const auto place = [&](const fs::path& built, const FileList& list) {
    for (int i = 0; i < list.entries_size(); ++i) {
      const std::string& name = list.entries(i).path();
      GG_RETURN_IF_ERROR(MoveIntoPlace(built / name, i == 0 ? first : directory / name));
    }
    return absl::OkStatus();
  };
  return DownloadTree(client, {artifact},
                      {directory / (".download-" + IdOfParts({artifact})), {first}}, place)
      .status();
}

}  // namespace gg
