// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/rename_watch.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "files/saved_files.h"
#include "files/tree.h"

namespace gg {
namespace {

// A program may unpack a data set, and the user's watches are limited.
constexpr size_t kMaxWatchesForOthers = 512;
constexpr size_t kMaxEntriesOfSaves = 256;  // A directory with more holds data.
constexpr int kLevelsOfNewDirectory = 2;
constexpr int kEventWaitMilliseconds = 50;

}  // namespace

bool IsWithin(const std::filesystem::path& path, const std::filesystem::path& top) {
  return top.empty() || path == top || path.string().starts_with(top.string() + "/");
}

RenameWatch::RenameWatch(std::filesystem::path root, std::vector<std::filesystem::path> tops)
    : root_(std::move(root)), tops_(std::move(tops)) {
  if (events_.get() < 0) {
    SetFault("has refused an inotify instance", "max_user_instances");
    return;
  }
  Watch("", /*other_levels=*/1);
  thread_ = std::thread([this] { Run(); });
}

RenameWatch::~RenameWatch() {
  is_ending_ = true;
  if (thread_.joinable()) thread_.join();
}

std::vector<RenameWatch::Rename> RenameWatch::Take() {
  MutexLock lock(&mu_);
  return std::exchange(renames_, {});
}

absl::Status RenameWatch::fault() const {
  MutexLock lock(&mu_);
  return fault_;
}

void RenameWatch::SetFault(absl::string_view what, absl::string_view limit) {
  MutexLock lock(&mu_);
  fault_.Update(absl::ResourceExhaustedError(
      absl::StrCat("the kernel ", what, ": raise the sysctl fs.inotify.", limit)));
}

bool RenameWatch::IsInTops(const std::filesystem::path& path) const {
  return std::ranges::any_of(
      tops_, [&](const auto& top) { return IsWithin(path, top) || IsWithin(top, path); });
}

// A save may be written beside its place, so a few levels of the other directories are watched too.
void RenameWatch::Watch(const std::filesystem::path& directory, int other_levels) {
  const bool has_room = other_levels >= 0 && watched_.size() < kMaxWatchesForOthers;
  if (directory.filename() == ".gossipgrad" || (!IsInTops(directory) && !has_room)) return;
  const bool is_in_whole_root =
      !directory.empty() && std::ranges::contains(tops_, std::filesystem::path());
  if (is_in_whole_root &&
      (directory.filename().string().starts_with('.') || IsCacheDirectory(root_ / directory)))
    return;
  const int watch = inotify_add_watch(events_.get(), (root_ / directory).c_str(),
                                      IN_CREATE | IN_MOVE | IN_ONLYDIR | IN_DONT_FOLLOW);
  if (watch < 0 && (errno == ENOSPC || errno == ENOMEM) && IsInTops(directory))
    SetFault("has refused an inotify watch", "max_user_watches");
  if (watch < 0) return;
  watched_[watch] = directory;
  if (other_levels <= 0 && !IsInTops(directory)) return;
  const std::vector<std::filesystem::path> children = ChildrenOf(root_ / directory);
  if (is_in_whole_root && children.size() > kMaxEntriesOfSaves) return;
  for (const std::filesystem::path& child : children)
    Watch(directory / child.filename(), other_levels - 1);
}

void RenameWatch::Handle(const inotify_event& event, const char* name) {
  if ((event.mask & IN_Q_OVERFLOW) != 0)
    SetFault("has dropped inotify events", "max_queued_events");
  if ((event.mask & IN_IGNORED) != 0) watched_.erase(event.wd);
  if ((event.mask & IN_ISDIR) == 0 || !watched_.contains(event.wd)) return;
  const std::filesystem::path path = watched_[event.wd] / name;
  if ((event.mask & IN_MOVED_FROM) != 0) {
    moved_ = {event.cookie, path};
    return;
  }
  Watch(path, kLevelsOfNewDirectory);
  const bool is_rename = (event.mask & IN_MOVED_TO) != 0 && event.cookie == moved_.first;
  if (!is_rename || (!IsInTops(path) && !IsInTops(moved_.second))) return;
  MutexLock lock(&mu_);
  renames_.push_back({moved_.second, path});
}

void RenameWatch::Run() {
  std::vector<char> buffer(64 << 10);
  while (!is_ending_) {
    pollfd waited = {.fd = events_.get(), .events = POLLIN, .revents = 0};
    if (poll(&waited, 1, kEventWaitMilliseconds) <= 0) continue;
    const ssize_t bytes = read(events_.get(), buffer.data(), buffer.size());
    for (ssize_t at = 0; at < bytes;) {
      inotify_event event = {};
      std::memcpy(&event, &buffer[at], sizeof(event));
      Handle(event, event.len > 0 ? &buffer[at + sizeof(event)] : "");
      at += static_cast<ssize_t>(sizeof(event) + event.len);
    }
  }
}

}  // namespace gg
