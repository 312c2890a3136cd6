// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/output_owners.h"

#include <iterator>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "platform/file.h"
#include "platform/pause.h"

namespace gg {
namespace {

// The times of files advance in ticks.
constexpr absl::Duration kStartMarkTick = absl::Milliseconds(10);

std::filesystem::path StartMarksIn(const std::string& job_directory) {
  return std::filesystem::path(job_directory) / ".gossipgrad/starts";
}

}  // namespace

void MarkStart(const std::string& job_directory, uint64_t view) {
  const std::filesystem::path marks = StartMarksIn(job_directory);
  if (platform::MakeFolder(marks).ok())
    platform::WriteFile(marks / absl::StrCat(view), "").IgnoreError();
  PauseFor(kStartMarkTick);
}

StartsByFile StartsOfFiles(const Delivery& delivery, const FileTree& output,
                           const std::set<std::filesystem::path>& inherited) {
  std::map<int64_t, uint64_t> views = {{INT64_MIN, 0}};  // By the time of their mark.
  for (const std::filesystem::path& mark : ChildrenOf(StartMarksIn(delivery.job_directory))) {
    if (uint64_t view = 0; absl::SimpleAtoi(mark.filename().string(), &view))
      views[ChangedNanosOf(mark)] = view;
  }
  StartsByFile starts;
  for (const auto& [name, stamp] : output) {
    if (name.ends_with('/')) continue;
    const std::filesystem::path path = std::filesystem::path(delivery.output) / name;
    starts[name] =
        inherited.contains(path) ? 0 : std::prev(views.lower_bound(ChangedNanosOf(path)))->second;
  }
  return starts;
}

std::string ListOfFiles(const StartsByFile& files) {
  std::string list;
  for (const auto& [path, view] : files) list += absl::StrCat(view, " ", path) + '\0';
  return list;
}

std::map<std::string, int> OwnersOfFiles(const std::vector<std::string>& lists) {
  std::map<std::string, int> owners;
  StartsByFile latest;
  for (int rank = 0; rank < std::ssize(lists); ++rank) {
    for (const absl::string_view entry : absl::StrSplit(lists[rank], '\0', absl::SkipEmpty())) {
      const size_t space = entry.find(' ');
      const std::string path(entry.substr(space + 1));
      uint64_t view = 0;
      if (path.ends_with('/') || !absl::SimpleAtoi(entry.substr(0, space), &view)) continue;
      if (owners.contains(path) && view <= latest[path]) continue;
      owners[path] = rank;
      latest[path] = view;
    }
  }
  return owners;
}

}  // namespace gg
