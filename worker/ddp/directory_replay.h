// SPDX-License-Identifier: Apache-2.0
//
// Programs that save in shards expect a shared disk, on which rank 0 renames, copies or links a directory
// for all. This finds what rank 0 has done, and repeats it with each other machine's files
// (docs/reference/ddp-saves.md#a-shared-disk-without-one). rotation.h does the same for deletions.
// Thread-safety: thread-compatible. What it cannot repeat stays where it is.
#ifndef GOSSIPGRAD_WORKER_DDP_DIRECTORY_REPLAY_H_
#define GOSSIPGRAD_WORKER_DDP_DIRECTORY_REPLAY_H_

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "files/tree.h"
#include "worker/ddp/program_files.h"
#include "worker/ddp/rename_watch.h"

namespace gg {

// The listings that it takes are those of ProgramFiles, without logs.
class DirectoryReplay {
 public:
  // `files` outlives this. `restored` is what the machine had at the program's start.
  DirectoryReplay(const ProgramFiles& files, bool is_rank_0, const FileTree& restored);

  // Call it before each listing.
  void CollectRenames(bool has_stepped);
  // Returns why renames may have been missed.
  absl::Status fault() const { return watch_.has_value() ? watch_->fault() : absl::OkStatus(); }
  // Takes a listing after which the program has taken a step, or has ended. By then every rank has
  // had its chance to rename or copy its own files.
  void OnSettled(const FileTree& tree);
  // Returns what every other member must Apply, or "".
  std::string TakeNews() { return std::exchange(news_, ""); }
  // `earlier` is this machine's listing at the last moment when no member was writing.
  // Returns whether the news had anything to repeat.
  bool Apply(absl::string_view news, const FileTree& earlier) const;

  // Returns the files of `tree` that are only restored ones under another name. The machine that
  // owns such a shard may have rewritten it since, and then its file must win.
  FileTree Inherited(const FileTree& tree) const;

 private:
  // By the path relative to the root, a hash of the file's size and both its ends.
  using Samples = std::map<std::filesystem::path, std::string>;

  // Returns the new names, whose files are no copies.
  std::vector<std::filesystem::path> AnnounceRenames();
  void AnnounceLink(const std::filesystem::path& link);
  void AnnounceCopies(const Samples& samples, const std::set<std::filesystem::path>& fresh,
                      const std::vector<std::filesystem::path>& renamed, const FileTree& tree);
  void Announce(char sign, const std::filesystem::path& from, const std::filesystem::path& to);
  void NoteInherited(const std::filesystem::path& from, const std::filesystem::path& to,
                     const FileTree& tree);
  std::filesystem::path Relative(const std::string& listed) const;

  const ProgramFiles& files_;
  const bool is_rank_0_;
  const FileTree restored_;
  std::optional<RenameWatch> watch_;  // On rank 0.
  std::vector<RenameWatch::Rename> renames_;
  FileTree settled_;
  Samples samples_;  // Of the files of `settled_` that the program has written.
  FileTree inherited_;
  std::string news_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_DIRECTORY_REPLAY_H_
