// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/open_watch.h"

#include <sys/inotify.h>
#include <unistd.h>
#include <algorithm>

namespace gg {

OpenWatch::OpenWatch(const FileTree& files) : events_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {
  constexpr uint64_t kMaxSettingsBytes = 1 << 16;
  uint64_t largest = 0;
  for (const auto& [path, stamp] : files) largest = std::max(largest, stamp.bytes);
  for (const auto& [path, stamp] : files) {
    const int watch =
        inotify_add_watch(events_.get(), path.c_str(), IN_OPEN | IN_ONESHOT | IN_DONT_FOLLOW);
    if (watch < 0) events_.Close();
    if (stamp.bytes >= std::min(kMaxSettingsBytes, largest / 100)) large_.insert(watch);
  }
}

std::optional<Opened> OpenWatch::Read() {
  if (events_.get() < 0) return std::nullopt;
  inotify_event event = {};  // That of a watched file has no name.
  while (read(events_.get(), &event, sizeof(event)) > 0) {
    if ((event.mask & IN_Q_OVERFLOW) != 0) opened_ = Opened::kLargeFile;  // Thousands were opened.
    if ((event.mask & IN_OPEN) == 0) continue;
    opened_ =
        std::max(opened_, large_.contains(event.wd) ? Opened::kLargeFile : Opened::kSmallFile);
  }
  return opened_;
}

}  // namespace gg
