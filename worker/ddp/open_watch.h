// SPDX-License-Identifier: Apache-2.0
//
// Notices whether any process of this machine opens one of the files of a restored checkpoint.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_
#define GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_

#include <cstdint>
#include <optional>
#include <set>

#include "core/descriptor.h"
#include "files/tree.h"

namespace gg {

// A program may read the settings in its save, and still load no weights.
enum class Opened : uint8_t { kNothing, kSmallFile, kLargeFile };

class OpenWatch {
 public:
  // The paths of `files` are those on the disk.
  explicit OpenWatch(const FileTree& files);

  // Returns the most that has been opened so far, or nothing if the system has refused to watch.
  std::optional<Opened> Read();

 private:
  Descriptor events_;
  std::set<int> large_;  // Watch descriptors.
  Opened opened_ = Opened::kNothing;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_
