// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/directory_replay.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdio>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "files/artifact.h"
#include "files/file_list.h"
#include "worker/ddp/save_ledger.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// An operation is two pieces of news: its sign with the source, and kTargetSign with the target.
constexpr char kRenameSign = 'r';
constexpr char kCopySign = 'c';
constexpr char kFreshCopySign = 'f';  // The source has just been written too.
constexpr char kLinkSign = 'l';
constexpr char kTargetSign = '>';

constexpr uint64_t kSampleBytes = 64 << 10;

std::string SampleOf(const fs::path& file, uint64_t bytes) {
  std::string head;
  std::string tail;
  ReadAt(file, 0, kSampleBytes, head).IgnoreError();
  ReadAt(file, bytes - std::min(bytes, kSampleBytes), kSampleBytes, tail).IgnoreError();
  return HashOfBlock(absl::StrCat(bytes, head, tail));
}

// Returns the directories in which the two paths begin to differ from their end.
std::pair<fs::path, fs::path> WithoutCommonEnd(fs::path one, fs::path other) {
  while (one.has_parent_path() && other.has_parent_path() && one.filename() == other.filename()) {
    one = one.parent_path();
    other = other.parent_path();
  }
  return {one, other};
}

FileTree FilesBelow(const fs::path& directory) {
  FileTree tree = ListTree(directory, "", Links::kKeep).value_or(FileTree());
  std::erase_if(tree,
                [](const auto& file) { return file.first.empty() || file.first.ends_with('/'); });
  return tree;
}

bool IsOutdatedBy(const FileTree& targets, const std::string& name, const FileStamp& source) {
  return !targets.contains(name) || targets.at(name).modified_nanos < source.modified_nanos;
}

void RemoveEmptyDirectories(const fs::path& directory) {
  std::error_code ignored;
  if (!fs::is_directory(fs::symlink_status(directory, ignored))) return;
  for (const fs::path& child : ChildrenOf(directory)) RemoveEmptyDirectories(child);
  fs::remove(directory, ignored);
}

// A rename needs an empty target, so what this machine had there before was deleted on rank 0.
void RepeatRename(const fs::path& from, const fs::path& to) {
  const FileTree sources = FilesBelow(from);
  if (sources.empty() || std::ranges::any_of(sources, [&](const auto& file) {
        return IsBeingWritten(from / file.first);
      }))
    return;
  const FileTree targets = FilesBelow(to);
  std::error_code ignored;
  int64_t began = INT64_MAX;
  for (const auto& [name, stamp] : sources) {
    began = std::min(began, stamp.modified_nanos);
    fs::create_directories((to / name).parent_path(), ignored);
    if (IsOutdatedBy(targets, name, stamp)) fs::rename(from / name, to / name, ignored);
  }
  for (const auto& [name, stamp] : targets) {
    if (!sources.contains(name) && stamp.modified_nanos < began) fs::remove(to / name, ignored);
  }
  RemoveEmptyDirectories(from);
}

// The copy may be a wrong guess, so whatever the program writes at `to` meanwhile stays.
void CopyWithTime(const fs::path& from, const fs::path& to, int64_t modified_nanos,
                  const fs::path& scratch) {
  const fs::path temporary = scratch / "repeated-copy";
  const int64_t changed = ChangedNanosOf(to);
  std::error_code error;
  fs::create_directories(to.parent_path(), error);
  fs::copy(from, temporary, fs::copy_options::overwrite_existing | fs::copy_options::copy_symlinks,
           error);
  SetModified(temporary, modified_nanos);
  if (!error && ChangedNanosOf(to) == changed && !IsBeingWritten(to)) {
    const unsigned flags = changed == 0 ? RENAME_NOREPLACE : 0;
    // Some file systems know no flags.
    if (renameat2(AT_FDCWD, temporary.c_str(), AT_FDCWD, to.c_str(), flags) != 0 && errno == EINVAL)
      fs::rename(temporary, to, error);
  }
  fs::remove(temporary, error);
}

// Skips the sources with the stamps of `stale`.
void RepeatCopy(const fs::path& from, const fs::path& to, const FileTree& stale,
                const fs::path& scratch) {
  const FileTree targets = FilesBelow(to);
  // This machine's ranks fill the target themselves.
  if (std::ranges::any_of(targets,
                          [&](const auto& file) { return IsBeingWritten(to / file.first); }))
    return;
  for (const auto& [name, stamp] : FilesBelow(from)) {
    const bool is_stale =
        std::ranges::any_of(stale, [&own = stamp](const auto& file) { return file.second == own; });
    const bool is_in_target = IsWithin(to, from) && IsWithin(from / name, to);
    if (!is_stale && !is_in_target && IsOutdatedBy(targets, name, stamp) &&
        !IsBeingWritten(from / name))
      CopyWithTime(from / name, to / name, stamp.modified_nanos, scratch);
  }
}

// It replaces only a link to another place. Renewing the program's own would count as a new save.
void RepeatLink(const fs::path& directory, const fs::path& link) {
  std::error_code ignored;
  if (!fs::is_directory(directory, ignored) || fs::equivalent(directory, link, ignored)) return;
  if (fs::is_symlink(link, ignored)) fs::remove(link, ignored);
  fs::create_directories(link.parent_path(), ignored);
  fs::create_directory_symlink(directory.lexically_relative(link.parent_path()), link, ignored);
}

using Renames = std::vector<RenameWatch::Rename>;

// Returns the rename that gives the source of `rename` new files, as in a rotation, or the end.
Renames::const_iterator RefillOf(Renames::const_iterator rename, const Renames& all) {
  return std::ranges::find(rename + 1, all.end(), rename->from, &RenameWatch::Rename::to);
}

// A rotation begins with a new directory. A machine without that one has rotated its own already.
void RepeatRenames(const Renames& renames, const fs::path& root) {
  for (auto rename = renames.begin(); rename != renames.end(); ++rename) {
    auto origin = rename;
    while (RefillOf(origin, renames) != renames.end()) origin = RefillOf(origin, renames);
    if (!FilesBelow(root / origin->from).empty())
      RepeatRename(root / rename->from, root / rename->to);
  }
}

bool IsBelowRoot(absl::string_view path) {
  return std::ranges::all_of(std::vector<absl::string_view>(absl::StrSplit(path, '/')),
                             IsPlainName);
}

}  // namespace

DirectoryReplay::DirectoryReplay(const ProgramFiles& files, bool is_rank_0,
                                 const FileTree& restored)
    : files_(files), is_rank_0_(is_rank_0), restored_(restored), settled_(restored) {
  CollectRenames(/*has_stepped=*/false);
}

fs::path DirectoryReplay::Relative(const std::string& listed) const {
  return files_.SourceOf(listed).lexically_relative(files_.root());
}

void DirectoryReplay::CollectRenames(bool has_stepped) {
  // Until its first step, a program may rename the data that each machine downloads for itself.
  if (is_rank_0_ && !watch_.has_value() && (files_.names_path() || has_stepped))
    watch_.emplace(files_.root(), files_.Tops());
  if (watch_.has_value()) std::ranges::move(watch_->Take(), std::back_inserter(renames_));
}

void DirectoryReplay::Announce(char sign, const fs::path& from, const fs::path& to) {
  news_ += sign + from.string() + '\0' + kTargetSign + to.string() + '\0';
}

// If a source has been written again, the other machines no longer have what was renamed.
std::vector<fs::path> DirectoryReplay::AnnounceRenames() {
  const Renames all = std::exchange(renames_, {});
  const auto is_written_again = [&](Renames::const_iterator rename) {
    const auto refill = RefillOf(rename, all);
    const bool is_used_again =
        std::ranges::find(rename + 1, refill, rename->from, &RenameWatch::Rename::from) != refill;
    return is_used_again ||
           (refill == all.end() && !FilesBelow(files_.root() / rename->from).empty());
  };
  std::vector<fs::path> targets;
  for (auto rename = all.begin(); rename != all.end(); ++rename) {
    targets.push_back(rename->to);
    bool is_repeatable = true;
    for (auto link = rename; link != all.end(); link = RefillOf(link, all))
      is_repeatable &= !is_written_again(link);
    if (is_repeatable) Announce(kRenameSign, rename->from, rename->to);
  }
  return targets;
}

void DirectoryReplay::AnnounceLink(const fs::path& link) {
  const fs::path place = files_.root() / link;
  std::error_code error;
  if (!fs::is_symlink(place, error) || !fs::is_directory(place, error)) return;
  const fs::path target = (place.parent_path() / fs::read_symlink(place, error)).lexically_normal();
  const fs::path directory = target.has_filename() ? target : target.parent_path();
  if (IsWithin(directory, files_.root()))
    Announce(kLinkSign, directory.lexically_relative(files_.root()), link);
}

void DirectoryReplay::AnnounceCopies(const Samples& samples, const std::set<fs::path>& fresh,
                                     const std::vector<fs::path>& renamed, const FileTree& tree) {
  std::multimap<std::string, fs::path> by_sample;
  for (const auto& [path, sample] : samples) by_sample.emplace(sample, path);
  std::set<std::pair<fs::path, fs::path>> candidates;
  for (const fs::path& copy : fresh) {
    if (std::ranges::any_of(renamed, [&](const fs::path& to) { return IsWithin(copy, to); }))
      continue;
    for (auto [twin, end] = by_sample.equal_range(samples.at(copy)); twin != end; ++twin) {
      const auto [from, to] = WithoutCommonEnd(twin->second, copy);
      // Successive saves may be equal on rank 0 alone.
      if (twin->second.filename() == copy.filename() &&
          ShapeOfPath(from.string()) != ShapeOfPath(to.string()))
        candidates.emplace(from, to);
    }
  }
  for (const auto& [from, to] : candidates) {
    bool is_whole = true;
    bool is_fresh = false;
    for (const auto& [path, sample] : samples) {
      if (!IsWithin(path, from) || (IsWithin(to, from) && IsWithin(path, to))) continue;
      const auto twin = samples.find(to / path.lexically_relative(from));
      is_whole &= twin != samples.end() && twin->second == sample;
      is_fresh |= fresh.contains(path);
    }
    // Of two fresh twins, the one in the checkpoint directory is the original. A copy there would
    // pass for the part of a rank that has yet to write it.
    const fs::path saves = files_.Tops().front();
    if (!is_whole || (is_fresh && IsWithin(to, saves) && !IsWithin(from, saves))) continue;
    Announce(is_fresh ? kFreshCopySign : kCopySign, from, to);
    NoteInherited(from, to, tree);
  }
}

void DirectoryReplay::NoteInherited(const fs::path& from, const fs::path& to,
                                    const FileTree& tree) {
  std::set<fs::path> copies;
  for (const auto& [listed, stamp] : restored_) {
    const fs::path path = Relative(listed);
    if (IsWithin(path, from) && tree.contains(listed) && tree.at(listed) == stamp)
      copies.insert(to / path.lexically_relative(from));
  }
  for (const auto& [listed, stamp] : tree) {
    if (copies.contains(Relative(listed))) inherited_[listed] = stamp;
  }
}

void DirectoryReplay::OnSettled(const FileTree& tree) {
  if (!is_rank_0_) return;
  const std::vector<fs::path> renamed = AnnounceRenames();
  if (tree == settled_) return;
  // The samples of files that have just been deleted still count, since a copy may precede that.
  std::set<fs::path> fresh;
  for (const auto& [listed, stamp] : WrittenSince(settled_, tree)) {
    fresh.insert(Relative(listed));
    AnnounceLink(Relative(listed));
    samples_[Relative(listed)] = SampleOf(files_.SourceOf(listed), stamp.bytes);
  }
  AnnounceCopies(samples_, fresh, renamed, tree);
  for (const auto& [listed, stamp] : std::exchange(settled_, tree)) {
    if (!tree.contains(listed)) samples_.erase(Relative(listed));
  }
}

bool DirectoryReplay::Apply(absl::string_view news, const FileTree& earlier) const {
  const std::vector<std::string> pieces = absl::StrSplit(news, '\0', absl::SkipEmpty());
  bool has_any = false;
  Renames renames;  // Those in a row may form a rotation.
  for (size_t at = 1; at < pieces.size() && !is_rank_0_; ++at) {
    const char sign = pieces[at - 1][0];
    const std::string from = pieces[at - 1].substr(1);
    const std::string to = pieces[at].substr(1);
    if (pieces[at][0] != kTargetSign || !IsBelowRoot(from) || !IsBelowRoot(to)) continue;
    has_any = true;
    if (sign == kRenameSign) {
      renames.push_back({from, to});
      continue;
    }
    RepeatRenames(std::exchange(renames, {}), files_.root());
    if (sign == kLinkSign) {
      RepeatLink(files_.root() / from, files_.root() / to);
    } else {
      // This machine may not have written its part of a fresh source yet.
      RepeatCopy(files_.root() / from, files_.root() / to,
                 sign == kFreshCopySign ? earlier : FileTree(), files_.scratch());
    }
  }
  RepeatRenames(renames, files_.root());
  return has_any;
}

FileTree DirectoryReplay::Inherited(const FileTree& tree) const {
  const auto mark_of = [](const auto& file) {
    return std::tuple(fs::path(file.first).filename(), file.second.bytes,
                      file.second.modified_nanos);
  };
  std::set<std::tuple<fs::path, uint64_t, int64_t>> restored;
  for (const auto& file : restored_) restored.insert(mark_of(file));
  FileTree inherited = WrittenSince(restored_, tree);
  std::erase_if(inherited, [&](const auto& file) {
    const auto noted = inherited_.find(file.first);
    return !restored.contains(mark_of(file)) &&
           (noted == inherited_.end() || noted->second != file.second);
  });
  return inherited;
}

}  // namespace gg
