// SPDX-License-Identifier: Apache-2.0
//
// Programs that save in shards expect a shared disk, so only rank 0 deletes an old checkpoint's
// directory. This finds the files that such a deletion leaves behind on the other machines.
// It reads no disk. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_ROTATION_H_
#define GOSSIPGRAD_WORKER_DDP_ROTATION_H_

#include <set>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "files/tree.h"

namespace gg {

class Rotation {
 public:
  // Rank 0 calls it with each listing.
  void Observe(const FileTree& tree);
  // Returns what the other members must Apply, or "".
  std::string TakeNews() { return std::exchange(news_, ""); }
  void Apply(absl::string_view news);

  // Returns the entries of `tree` in directories that rank 0 has deleted. A directory with a file of
  // this machine's `last_save` is spared, since rank 0 may only have renamed it.
  FileTree LeftBehind(const FileTree& tree, const FileTree& last_save) const;

 private:
  std::set<std::string> present_;  // These two are rank 0's.
  std::string news_;
  std::set<std::string> deleted_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_ROTATION_H_
