// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/class_tree.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/listing.h"

namespace gg {
namespace {

// Change it with the rules of what is a sample, so that cached indexes are built again.
constexpr absl::string_view kTreeRulesVersion = "2";

// The index's notes are "KIND VALUE NAME":
//   watch VERSION PATH   a directory, or a broken link (no version)
//   class END NAME, empty 0 NAME, loose COUNT, unreadable COUNT FIRST, other COUNT FIRST
struct TreeNote {
  absl::string_view kind, value, name;
};

TreeNote ParseTreeNote(absl::string_view note) {
  std::vector<absl::string_view> parts = absl::StrSplit(note, absl::MaxSplits(' ', 2));
  parts.resize(3);
  return {parts[0], parts[1], parts[2]};
}

class TreeWalk {
 public:
  TreeWalk(const std::string& root, bool all, const OpenOptions& options, IndexBuilder& builder)
      : root_(root), all_(all), options_(options), builder_(builder) {}

  absl::Status Run() {
    std::set<std::string> classes;
    GG_RETURN_IF_ERROR(Visit("", classes));
    // A link to the split or to a directory above it would put every class into one.
    for (std::filesystem::path above = CanonicalPath(root_); above.has_relative_path();) {
      above = above.parent_path();
      struct stat info {};
      if (stat(above.c_str(), &info) == 0) seen_.emplace(info.st_dev, info.st_ino);
    }
    const auto outside = seen_;
    for (const std::string& name : classes) {
      const int64_t first = samples_;
      seen_ = outside;
      // A child sorts after its parent, so this visits in the order of the paths.
      for (std::set<std::string> pending = {name}; !pending.empty();) {
        const std::string directory = std::move(pending.extract(pending.begin()).value());
        const absl::Status visited = Visit(directory, pending);
        if (!all_ || !absl::IsPermissionDenied(visited)) GG_RETURN_IF_ERROR(visited);
        if (!visited.ok()) builder_.Skip(directory, "the directory cannot be listed");
      }
      notes_.push_back(absl::StrCat(samples_ > first ? "class " : "empty ", samples_, " ", name));
      if (samples_ > first) ++label_;
    }
    notes_.push_back(absl::StrCat("loose ", loose_));
    notes_.push_back(absl::StrCat("unreadable ", unreadable_, " ", first_unreadable_));
    notes_.push_back(absl::StrCat("other ", others_, " ", first_other_));
    builder_.SetNotes(std::move(notes_));
    return absl::OkStatus();
  }

 private:
  // Adds the files of `directory`, which is relative to the root, and its directories to `below`.
  absl::Status Visit(const std::string& directory, std::set<std::string>& below) {
    const std::string path = PathIn(root_, directory);
    struct stat info {};
    if (stat(path.c_str(), &info) != 0) {
      const int error = errno;
      return FileError(error, path + ": cannot examine the directory");
    }
    notes_.push_back(absl::StrCat("watch ", FileVersion(info), " ", directory));
    if (!seen_.emplace(info.st_dev, info.st_ino).second) {
      builder_.Skip(directory, "a link leads to this directory a second time");
      return absl::OkStatus();
    }
    AwaitStableVersion(info);
    std::string names;  // each after its kind and before a NUL, which spares an allocation a file
    std::vector<size_t> starts;
    GG_RETURN_IF_ERROR(ForEachEntry(path, [&](absl::string_view name, EntryKind kind) {
      names += static_cast<char>(kind);
      starts.push_back(names.size());
      names.append(name.data(), name.size()) += '\0';
      return true;
    }));
    std::stable_sort(starts.begin(), starts.end(),
                     [&](size_t a, size_t b) { return std::strcmp(&names[a], &names[b]) < 0; });
    std::string relative = directory.empty() ? "" : directory + "/";
    for (size_t i = 0, prefix = relative.size(); i < starts.size(); ++i) {
      if (i % 1024 == 0) GG_RETURN_IF_ERROR(options_.may_continue());
      const auto kind = static_cast<EntryKind>(names[starts[i] - 1]);
      relative.erase(prefix).append(&names[starts[i]]);
      if (kind == EntryKind::kDirectory) {
        below.insert(relative);
      } else {
        AddFile(relative, kind, !directory.empty());
      }
    }
    return absl::OkStatus();
  }

  void AddFile(const std::string& name, EntryKind kind, bool in_class) {
    const bool image = kind == EntryKind::kImage ||
                       (kind == EntryKind::kFile && HasImageContent(PathIn(root_, name)));
    const auto skip_other = [&](const char* reason) {
      builder_.Skip(name, reason);
      const bool stray = kind == EntryKind::kFile && (!in_class || IsDocumentName(name));
      if (!stray && others_++ == 0) first_other_ = absl::StrCat(name, " (", reason, ")");
    };
    if (image && (in_class || all_)) {
      builder_.Add({.name = name, .label = label_});
      ++samples_;
    } else if (image) {
      builder_.Skip(name, "in no class directory");
      ++loose_;
    } else if (kind == EntryKind::kBrokenLink) {
      skip_other("a broken link");
      notes_.push_back(absl::StrCat("watch  ", name));
    } else if (kind == EntryKind::kSpecial) {
      skip_other("not a regular file");
    } else if (HasUnreadableImageExtension(name)) {
      builder_.Skip(name, "an image of a kind that cannot be read");
      if (unreadable_++ == 0) first_unreadable_ = name;
    } else {
      skip_other("not an image");
    }
  }

  const std::string& root_;
  const bool all_;  // the directories need not be classes
  const OpenOptions& options_;
  IndexBuilder& builder_;
  std::set<std::pair<dev_t, ino_t>> seen_;  // by the class that is being walked
  std::vector<std::string> notes_;
  int32_t label_ = 0;
  int64_t samples_ = 0, loose_ = 0, unreadable_ = 0, others_ = 0;
  std::string first_unreadable_, first_other_;
};

bool TreeIsUnchanged(const std::string& root, const RecordIndex& index) {
  return std::all_of(index.notes().begin(), index.notes().end(), [&](const std::string& text) {
    const TreeNote note = ParseTreeNote(text);
    if (note.kind != "watch") return true;
    struct stat info {};
    if (stat(PathIn(root, note.name).c_str(), &info) != 0) return note.value.empty();
    return note.value == FileVersion(info);
  });
}

absl::StatusOr<ClassTree> IndexTree(const std::string& root, bool all, const OpenOptions& options) {
  ClassTree tree;
  tree.root = root;
  GG_ASSIGN_OR_RETURN(
      tree.index,
      RecordIndex::Cached(
          options, (all ? "images " : "image-folder ") + CanonicalPath(root), kTreeRulesVersion,
          [&](IndexBuilder& builder) { return TreeWalk(root, all, options, builder).Run(); },
          [&](const RecordIndex& index) { return TreeIsUnchanged(root, index); }));
  for (const std::string& text : tree.index->notes()) {
    const TreeNote note = ParseTreeNote(text);
    if (note.kind == "watch" && !note.value.empty() && note.name.find('/') != note.name.npos) {
      tree.subdirectories.emplace_back(note.name);
    }
    int64_t number = 0;
    if (!absl::SimpleAtoi(note.value, &number)) continue;
    if (note.kind == "loose") tree.loose_images = number;
    if (note.kind == "unreadable")
      std::tie(tree.unreadable_images, tree.unreadable_image) =
          std::pair(number, std::string(note.name));
    if (note.kind == "other")
      std::tie(tree.other_files, tree.other_file) = std::pair(number, std::string(note.name));
    if (note.kind == "empty") tree.empty_classes.emplace_back(note.name);
    if (note.kind == "class") {
      tree.classes.emplace_back(note.name);
      tree.class_ends.push_back(number);
    }
  }
  return tree;
}

}  // namespace

absl::StatusOr<ClassTree> IndexClassTree(const std::string& root, const OpenOptions& options) {
  return IndexTree(root, false, options);
}

absl::StatusOr<ClassTree> IndexAllImages(const std::string& root, const OpenOptions& options) {
  return IndexTree(root, true, options);
}

}  // namespace gg
