// SPDX-License-Identifier: Apache-2.0
//
// A thread that runs tasks in the order of their keys' arrival. A task replaces a waiting one with
// the same key.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_LATEST_TASKS_H_
#define GOSSIPGRAD_WORKER_DAEMON_LATEST_TASKS_H_

#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "core/clock.h"

namespace gg {

class LatestTasks {
 public:
  LatestTasks() : thread_([this] { Run(); }) {}
  // Drops what waits. The running task must watch MayContinue.
  ~LatestTasks();

  void Post(const std::string& key, std::function<void()> task);
  // Whether all were done by `deadline`.
  bool AwaitIdle(absl::Time deadline);
  // kCancelled once the destructor waits.
  absl::Status MayContinue();

 private:
  using Task = std::pair<std::string, std::function<void()>>;
  void Run();

  Monitor monitor_;
  std::vector<Task> waiting_ ABSL_GUARDED_BY(monitor_.mu);
  bool busy_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_LATEST_TASKS_H_
