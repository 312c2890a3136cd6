// SPDX-License-Identifier: Apache-2.0
#include "files/saved_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// Settings and tokenizers are often saved before the training, and are smaller than data.
constexpr uint64_t kMaxEarlyFileBytes = 1 << 20;
// This is STATX_ATTR_MOUNT_ROOT of Linux 5.8. The wheel is built with older headers.
constexpr uint64_t kMountRootAttribute = 0x2000;

// A volume keeps its files by itself, and may hold a whole data set.
bool IsMountPoint(const fs::path& directory) {
  struct statx about = {};
  return statx(AT_FDCWD, directory.c_str(), 0, 0, &about) == 0 &&
         (about.stx_attributes & kMountRootAttribute) != 0;
}

// `directory` is relative to `root`, and is "" or ends in "/". Returns whether a file below it that
// the script has made before the training stays behind.
bool AddSavedFiles(const fs::path& root, const std::string& directory, const SavedFilesRule& rule,
                   FileTree& tree) {
  const bool is_output = !rule.output.empty() && directory.starts_with(rule.output);
  const size_t listed_before = tree.size();
  FileTree saved, early;
  bool leaves_some = false;
  for (const fs::path& child : ChildrenOf(root / directory)) {
    const std::string name = child.filename(), path = directory + name;
    const bool leads_to_output = rule.output.starts_with(path + "/");
    struct stat about = {};
    if (rule.skipped.contains(path)) continue;
    if ((name.starts_with('.') && !leads_to_output) || lstat(child.c_str(), &about) != 0) continue;
    if (S_ISDIR(about.st_mode) &&
        (is_output || leads_to_output || !(IsCacheDirectory(child) || IsMountPoint(child))))
      leaves_some |= AddSavedFiles(root, path + "/", rule, tree);
    if (!S_ISREG(about.st_mode) && !S_ISLNK(about.st_mode)) continue;
    const FileStamp stamp = {about.st_ino, static_cast<uint64_t>(about.st_size),
                             absl::ToUnixNanos(absl::TimeFromTimespec(about.st_mtim))};
    const int64_t changed = absl::ToUnixNanos(absl::TimeFromTimespec(about.st_ctim));
    const bool is_earlier_save = std::ranges::any_of(rule.earlier_start_nanos, [&](auto time) {
      return changed > std::max(time.first, rule.arrived_nanos) && changed < time.second;
    });
    if (changed > (is_output ? rule.arrived_nanos : rule.joined_nanos) || is_earlier_save ||
        rule.known.contains(path)) {
      saved[path] = stamp;
    } else if (changed > rule.arrived_nanos && stamp.bytes <= kMaxEarlyFileBytes) {
      early[path] = stamp;
    } else if (changed > rule.arrived_nanos) {
      leaves_some = true;
    }
  }
  // A small file may say that the data are prepared, and a later start would then look for them.
  if ((directory.empty() || !saved.empty()) && (rule.is_result || !leaves_some)) tree.merge(early);
  tree.merge(saved);
  if (!directory.empty() && tree.size() > listed_before) tree[directory] = {};
  return leaves_some || !early.empty();
}

}  // namespace

bool IsCacheDirectory(const fs::path& directory) {
  const std::vector<std::string> words =
      absl::StrSplit(absl::AsciiStrToLower(directory.filename().string()), absl::ByAnyChar("_-. "));
  const auto names_cache = [](const std::string& word) {
    return word == "cache" || word == "cached" || word == "pycache";
  };
  std::error_code none;
  return std::ranges::any_of(words, names_cache) || fs::exists(directory / "CACHEDIR.TAG", none) ||
         fs::exists(directory / "pyvenv.cfg", none);
}

FileTree ListSavedFiles(const fs::path& root, const SavedFilesRule& rule) {
  FileTree tree;
  AddSavedFiles(root, "", rule, tree);
  return tree;
}

}  // namespace gg
