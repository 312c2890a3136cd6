// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/open_watch.h"

#include <sys/inotify.h>
#include <unistd.h>
#include <algorithm>

namespace gg {

OpenWatch::OpenWatch(const std::filesystem::path& parent, const FileTree& files)
    : events_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
  // A program may read its settings, and still load no weights.
  constexpr uint64_t kMaxSettingsBytes = 1 << 16;
  uint64_t largest = 0;
  for (const auto& [path, stamp] : files) largest = std::max(largest, stamp.bytes);
  for (const auto& [path, stamp] : files) {
    if (stamp.bytes < std::min(kMaxSettingsBytes, largest / 100)) continue;
    if (inotify_add_watch(events_.get(), (parent / path).c_str(), IN_OPEN | IN_ONESHOT) < 0)
      events_.Close();
  }
}

std::optional<bool> OpenWatch::WasOpened() {
  if (events_.get() < 0) return std::nullopt;
  bool was_opened = false;
  inotify_event event = {};  // That of a watched file has no name.
  while (read(events_.get(), &event, sizeof(event)) > 0) was_opened |= (event.mask & IN_OPEN) != 0;
  events_.Close();
  return was_opened;
}

}  // namespace gg
