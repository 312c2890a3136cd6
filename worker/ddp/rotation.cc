// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/rotation.h"

#include "absl/strings/str_split.h"

namespace gg {

// Each piece of news is a sign, a directory's path and a zero byte.
void Rotation::Observe(const FileTree& tree) {
  std::erase_if(present_, [&](const std::string& directory) {
    if (!tree.contains(directory)) news_ += '-' + directory + '\0';
    return !tree.contains(directory);
  });
  for (const auto& [path, stamp] : tree) {
    if (path.ends_with('/') && present_.insert(path).second) news_ += '+' + path + '\0';
  }
}

void Rotation::Apply(absl::string_view news) {
  for (const absl::string_view piece : absl::StrSplit(news, '\0', absl::SkipEmpty())) {
    if (piece[0] == '-') {
      deleted_.emplace(piece.substr(1));
    } else {
      deleted_.erase(std::string(piece.substr(1)));
    }
  }
}

FileTree Rotation::LeftBehind(const FileTree& tree, const FileTree& last_save) const {
  FileTree left;
  std::string deleted;  // The outermost such directory above the path.
  for (const auto& [path, stamp] : tree) {
    if (deleted.empty() || !path.starts_with(deleted))
      deleted = deleted_.contains(path) ? path : "";
    const auto saved = last_save.lower_bound(deleted);
    if (!deleted.empty() && (saved == last_save.end() || !saved->first.starts_with(deleted)))
      left[path] = stamp;
  }
  return left;
}

}  // namespace gg
