// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/run_directory.h"

#include <cstdlib>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "files/tree.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

void RemoveEmptyDirectories(const fs::path& path) {
  std::error_code ignored;
  if (!fs::is_directory(fs::symlink_status(path, ignored))) return;
  for (const fs::path& child : ChildrenOf(path)) RemoveEmptyDirectories(child);
  fs::remove(path, ignored);
}

}  // namespace

LocalRunDirectory::LocalRunDirectory() {
  std::error_code error;
  std::vector<fs::path> parents = {fs::current_path(error)};
  if (const char* const home = std::getenv("HOME")) parents.emplace_back(home);
  const std::string time = absl::FormatTime("%Y-%m-%d-%H%M%S", absl::Now(), absl::LocalTimeZone());
  for (const fs::path& parent : parents) {
    const fs::path runs = parent / "gossipgrad-runs";
    if (!parent.is_absolute() || !platform::MakeFolder(runs).ok()) continue;
    fs::path path = runs / time;
    for (int number = 2; !fs::create_directory(path, error) && !error; ++number)
      path = runs / absl::StrCat(time, "-", number);
    if (error) continue;
    path_ = path;
    // Neither git nor --upload takes the models along.
    platform::WriteFile(path_ / ".gitignore", "*\n").IgnoreError();
    return;
  }
}

LocalRunDirectory::~LocalRunDirectory() {
  if (path_.empty()) return;
  RemoveEmptyDirectories(path_ / "checkpoints");
  if (ChildrenOf(path_).size() > 1) return;
  std::error_code ignored;
  fs::remove(path_ / ".gitignore", ignored);
  fs::remove(path_, ignored);
  fs::remove(path_.parent_path(), ignored);
}

}  // namespace gg
