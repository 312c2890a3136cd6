// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/log_watch.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "files/file_list.h"
#include "worker/ddp/save_ledger.h"
#include "worker/ddp/written_files.h"

namespace gg {
namespace {

constexpr uint64_t kStepsOfLog = 3;
constexpr absl::Duration kTimeOfLog = absl::Seconds(2);
constexpr absl::Duration kTimeOfLogWithoutSteps = absl::Seconds(10);
// A save in the background also stays open while steps pass.
constexpr absl::Duration kTimeOfBackgroundSave = absl::Minutes(2);
constexpr uint64_t kMaxBytesOfNewLog = 16 << 20;
constexpr uint64_t kMaxBytesOfStatus = 64 << 10;  // Of a file such as progress.json.

bool HasGrown(const FileStamp& before, const FileStamp& after) {
  return after.inode == before.inode && after.bytes > before.bytes;
}

}  // namespace

FileTree WithoutLogs(FileTree tree, const PathSet& logs) {
  std::erase_if(tree, [&](const auto& file) {
    constexpr absl::string_view kEndings[] = {"/",      ".log",   "log.txt", ".out", ".csv",
                                              ".jsonl", ".wandb", ".png",    ".jpg"};
    const auto has_ending = [&](absl::string_view end) { return absl::EndsWith(file.first, end); };
    return std::ranges::any_of(kEndings, has_ending) ||
           absl::StrContains(file.first, ".tfevents.") || logs.contains(file.first);
  });
  return tree;
}

bool LogWatch::MayBeSave(const std::string& path, const FileStamp& stamp,
                         const FileTree& whole) const {
  const Activity& activity = active_.at(path);
  const auto saved = whole.find(path);
  const bool is_appended =
      saved != whole.end() && activity.has_only_grown && HasGrown(saved->second, stamp);
  if (is_appended || activity.first_step == 0) return false;
  if (stamp.bytes > kMaxBytesOfNewLog) return true;
  const std::string shape = ShapeOfPath(path);
  return !log_shapes_.contains(shape) && std::ranges::any_of(whole, [&](const auto& file) {
    return ShapeOfPath(file.first) == shape;
  });
}

void LogWatch::Observe(const FileTree& tree, const PathSet& open, const FileTree& whole,
                       uint64_t steps, absl::Time now) {
  for (const auto& [path, stamp] : tree) {
    const auto before = last_.find(path);
    const bool has_changed = before == last_.end() || before->second != stamp;
    if (!has_changed && !open.contains(path)) continue;
    Activity& activity = active_.try_emplace(path, Activity{now, steps}).first->second;
    activity.last = now;
    activity.last_step = steps;
    if (has_changed && before != last_.end())
      activity.has_only_grown &= HasGrown(before->second, stamp);

    const absl::Duration time = now - activity.began;
    // A file of the checkpoint directory that is replaced in every step may be the save itself.
    const bool is_status = absl::StartsWith(path, kJobFiles) && stamp.bytes <= kMaxBytesOfStatus;
    const bool is_like_log =
        open.contains(path) || activity.has_only_grown || IsSavedOutput(path) || is_status;
    const bool has_lasted = steps == 0
                                ? open.contains(path) && time >= kTimeOfLogWithoutSteps
                                : steps >= activity.first_step + kStepsOfLog && time >= kTimeOfLog;
    if (logs_.contains(path) || !is_like_log || !has_lasted) continue;
    if (time < kTimeOfBackgroundSave && MayBeSave(path, stamp, whole)) continue;
    logs_.insert(path);
    log_shapes_.insert(ShapeOfPath(path));
  }
  std::erase_if(active_, [&](const auto& entry) {
    const auto& [path, activity] = entry;
    const bool has_rested = now - activity.last >= kTimeOfLog;
    const bool has_paused = steps == 0 ? has_rested : steps > activity.last_step + 1;
    const bool is_over =
        !tree.contains(path) || (has_paused && (has_rested || !logs_.contains(path)));
    if (is_over) logs_.erase(path);
    return is_over;
  });
  last_ = tree;
}

}  // namespace gg
