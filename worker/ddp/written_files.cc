// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/written_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <ranges>
#include <system_error>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "files/artifact.h"
#include "platform/file.h"
#include "worker/ddp/log_watch.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kFirstStepMark[] = ".gossipgrad/first-step";  // Its modification time counts.
constexpr char kAdoptedList[] = ".gossipgrad/adopted-files";
constexpr char kInputList[] = ".gossipgrad/input-files";
constexpr absl::string_view kPathSeparator("\0", 1);
// The report of a step takes this long to arrive, and the program may save at once.
constexpr absl::Duration kStepReportDelay = absl::Milliseconds(50);

std::set<std::string> ReadPathList(const fs::path& list) {
  const std::string text = platform::ReadFile(list, 16 * kMaxListBytes).value_or("");
  return absl::StrSplit(text, '\0', absl::SkipEmpty());
}

absl::Status WritePathList(const fs::path& list, const std::set<std::string>& paths) {
  return platform::WriteFile(list, absl::StrJoin(paths, kPathSeparator));
}

std::set<std::string> PathSetOf(const FileTree& tree) {
  return std::ranges::to<std::set>(std::views::keys(tree));
}

}  // namespace

SavedFilesRule WrittenFiles::Rule() const {
  SavedFilesRule rule = rule_;
  struct stat about = {};
  rule.joined_nanos = stat((root_ / kFirstStepMark).c_str(), &about) == 0
                          ? absl::ToUnixNanos(absl::TimeFromTimespec(about.st_mtim))
                          : INT64_MAX;
  rule.known = ReadPathList(root_ / kAdoptedList);
  return rule;
}

FileTree WrittenFiles::ListOutput() const {
  FileTree files;
  std::map<std::string, std::string> links;  // To their targets.
  SavedFilesRule rule = Rule();
  rule.is_result = true;
  for (const auto& [path, stamp] : ListSavedFiles(root_, rule)) {
    if (const std::string target = PortableTargetOf(root_ / path, root_); target.empty()) {
      files[path] = stamp;
    } else {
      links[path] = (fs::path(path).parent_path() / target / "").lexically_normal();
    }
  }
  FileTree output = files;
  for (const auto& [link, target] : links) {
    const std::string name = target.substr(0, target.size() - 1);
    for (auto file = files.lower_bound(name); file != files.end() && file->first.starts_with(name);
         ++file) {
      if (file->first == name || file->first.starts_with(target))
        output[link + file->first.substr(name.size())] = file->second;
    }
  }
  return output;
}

FileTree WrittenFiles::ListSaves() const {
  const SavedFilesRule rule = Rule();
  if (rule.joined_nanos == INT64_MAX && rule.known.empty()) return {};
  FileTree tree = ListSavedFiles(root_, rule);
  const auto is_save = [&](const std::string& path) {
    return rule.known.contains(path) || ChangedNanosOf(root_ / path) > rule.joined_nanos;
  };
  if (std::ranges::none_of(std::views::keys(WithoutLogs(tree)), is_save)) tree.clear();
  return tree;
}

// They are what the directory had before the program's first start on this disk.
absl::StatusOr<std::set<std::string>> WrittenFiles::Inputs() const {
  if (std::error_code ignored; !fs::exists(root_ / kInputList, ignored)) {
    const FileTree tree = ListTree(root_, "", Links::kKeep).value_or(FileTree());
    GG_RETURN_IF_ERROR(WritePathList(root_ / kInputList, PathSetOf(tree)));
  }
  return ReadPathList(root_ / kInputList);
}

absl::Status WrittenFiles::Reset(const std::set<std::string>& known) const {
  GG_RETURN_IF_ERROR(WritePathList(root_ / kAdoptedList, known));
  std::error_code error;
  fs::remove(root_ / kFirstStepMark, error);
  return error ? FileError("delete", root_ / kFirstStepMark) : absl::OkStatus();
}

absl::Status WrittenFiles::SetAside(const fs::path& aside) const {
  GG_ASSIGN_OR_RETURN(const std::set<std::string> inputs, Inputs());
  const FileTree saves = ListSaves();
  std::error_code ignored;
  if (!saves.empty()) fs::remove_all(aside, ignored);
  for (const auto& [path, stamp] : saves) {
    if (path.ends_with('/') || inputs.contains(path)) continue;
    GG_RETURN_IF_ERROR(platform::MakeFolder((aside / path).parent_path()));
    if (std::rename((root_ / path).c_str(), (aside / path).c_str()) != 0)
      return FileError("move", root_ / path);
  }
  // A program would take an empty directory for its newest save. No other can be removed.
  const int64_t first_step = Rule().joined_nanos;
  const FileTree left = ListTree(root_, "", Links::kKeep).value_or(FileTree());
  for (const auto& [path, stamp] : std::views::reverse(left)) {
    if (path.ends_with('/') && !inputs.contains(path) &&
        (saves.contains(path) || ChangedNanosOf(root_ / path) > first_step))
      fs::remove(root_ / path, ignored);
  }
  return Reset({});
}

absl::Status WrittenFiles::KeepInPlace() const {
  GG_RETURN_IF_ERROR(Inputs().status());
  return Reset(PathSetOf(ListSaves()));
}

absl::Status WrittenFiles::Adopt(const FileTree& tree, const fs::path& directory) const {
  std::set<std::string> known = ReadPathList(root_ / kAdoptedList);
  for (const auto& [path, stamp] : tree) known.insert((directory / path).lexically_normal());
  return WritePathList(root_ / kAdoptedList, known);
}

void WrittenFiles::MarkFirstStep(absl::Duration ago) const {
  const fs::path mark = root_ / kFirstStepMark;
  // It does not wait for the disk, whose clock must be read now.
  const Descriptor made(open(mark.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (made.get() < 0) return;
  const absl::Time step = absl::FromUnixNanos(ChangedNanosOf(mark)) - ago - kStepReportDelay;
  SetModified(mark, std::max(absl::ToUnixNanos(step), rule_.arrived_nanos));
}

}  // namespace gg
