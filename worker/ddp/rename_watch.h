// SPDX-License-Identifier: Apache-2.0
//
// Notices the directories that any process of this machine renames below a job's directory. A listing
// cannot, since a temporary name may last for milliseconds.
// Thread-safety: thread-safe. It reads the kernel's events on a thread of its own.
#ifndef GOSSIPGRAD_WORKER_DDP_RENAME_WATCH_H_
#define GOSSIPGRAD_WORKER_DDP_RENAME_WATCH_H_

#include <sys/inotify.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "core/descriptor.h"
#include "core/sync.h"

namespace gg {

// Returns whether `path` is `top`, or lies below it. Both are lexically normal.
bool IsWithin(const std::filesystem::path& path, const std::filesystem::path& top);

class RenameWatch {
 public:
  // All paths but `root` are relative to it. It reports the renames into `tops` and out of them. The
  // top "" stands for the root without its caches and data.
  RenameWatch(std::filesystem::path root, std::vector<std::filesystem::path> tops);
  ~RenameWatch();

  struct Rename {
    std::filesystem::path from;
    std::filesystem::path to;
  };
  // Returns those since the last call, in their order.
  std::vector<Rename> Take();
  // Returns why it may have missed renames, with the kernel's limit to raise.
  absl::Status fault() const;

 private:
  bool IsInTops(const std::filesystem::path& path) const;
  void SetFault(absl::string_view what, absl::string_view limit);
  void Watch(const std::filesystem::path& directory, int other_levels);
  void Handle(const inotify_event& event, const char* name);
  void Run();

  const std::filesystem::path root_;
  const std::vector<std::filesystem::path> tops_;
  const Descriptor events_{inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};

  // These belong to the thread once it runs.
  std::map<int, std::filesystem::path> watched_;      // By watch descriptor.
  std::pair<uint32_t, std::filesystem::path> moved_;  // The last source, with its event's cookie.

  mutable Mutex mu_;
  std::vector<Rename> renames_ ABSL_GUARDED_BY(mu_);
  absl::Status fault_ ABSL_GUARDED_BY(mu_);
  std::atomic<bool> is_ending_ = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_RENAME_WATCH_H_
