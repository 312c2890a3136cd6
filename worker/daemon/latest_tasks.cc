// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/latest_tasks.h"

#include <algorithm>

namespace gg {

LatestTasks::~LatestTasks() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  thread_.join();
}

void LatestTasks::Post(const std::string& key, std::function<void()> task) {
  MutexLock lock(&monitor_.mu);
  const auto same = std::ranges::find(waiting_, key, &Task::first);
  if (same == waiting_.end()) {
    waiting_.emplace_back(key, std::move(task));
  } else {
    same->second = std::move(task);
  }
  monitor_.changed.NotifyAll();
}

bool LatestTasks::AwaitIdle(absl::Time deadline) {
  MutexLock lock(&monitor_.mu);
  return RealClock().Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !busy_ && waiting_.empty(); },
      deadline);
}

absl::Status LatestTasks::MayContinue() {
  MutexLock lock(&monitor_.mu);
  return ending_ ? absl::CancelledError("the worker is shutting down") : absl::OkStatus();
}

void LatestTasks::Run() {
  for (;;) {
    std::function<void()> task;
    {
      MutexLock lock(&monitor_.mu);
      busy_ = false;
      monitor_.changed.NotifyAll();
      RealClock().Await(
          monitor_,
          [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_ || !waiting_.empty(); },
          absl::InfiniteFuture());
      if (ending_) return;
      task = std::move(waiting_.front().second);
      waiting_.erase(waiting_.begin());
      busy_ = true;
    }
    task();
  }
}

}  // namespace gg
