// SPDX-License-Identifier: Apache-2.0
//
// Programs that save in shards expect a shared disk, on which one rank's deletion holds for all. This
// finds what such deletions leave behind: this machine's shards in a directory that rank 0 has deleted,
// and its copies of restored files that any rank has deleted.
// It reads no disk. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_ROTATION_H_
#define GOSSIPGRAD_WORKER_DDP_ROTATION_H_

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "files/tree.h"

namespace gg {

class Rotation {
 public:
  Rotation() = default;
  // `restored` is what all machines had at the program's start.
  Rotation(bool is_rank_0, const FileTree& restored);

  // Takes each listing. It `is_settled` if no save is under way.
  void Observe(const FileTree& tree, bool is_settled);
  // Returns what every member must Apply, or "".
  std::string TakeNews() { return std::exchange(news_, ""); }
  void Apply(absl::string_view news);

  // Returns the entries of `tree` that can go. A directory with a file of this machine's `last_save` stays.
  FileTree LeftBehind(const FileTree& tree, const FileTree& last_save) const;

 private:
  void ObserveDirectories(const FileTree& tree, bool is_settled);
  void Announce(char sign, const std::string& path) { news_ += sign + path + '\0'; }

  bool is_rank_0_ = false;
  FileTree restored_;  // Those files that this machine still has.
  std::map<std::string, std::vector<FileStamp>>
      directories_;                  // Rank 0's, with the files below each.
  std::set<std::string> announced_;  // The directories that rank 0 has deleted.
  std::string news_;
  std::set<std::string> deleted_;  // By the news of all members.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_ROTATION_H_
