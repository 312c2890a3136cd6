// SPDX-License-Identifier: Apache-2.0
//
// Notices whether any process of this machine opens one of the files of a restored checkpoint.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_
#define GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_

#include <filesystem>
#include <optional>

#include "core/descriptor.h"
#include "files/tree.h"

namespace gg {

class OpenWatch {
 public:
  // The paths of `files` are relative to `parent`.
  OpenWatch(const std::filesystem::path& parent, const FileTree& files);

  // Returns nothing if the system has refused to watch them. Call it once.
  std::optional<bool> WasOpened();

 private:
  Descriptor events_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_OPEN_WATCH_H_
