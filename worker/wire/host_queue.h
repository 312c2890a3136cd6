// SPDX-License-Identifier: Apache-2.0
//
// Host work that follows a device's work without holding it up. Device::RunOnHost blocks its stream
// while the function runs, and never runs it after a fault. Here a helper thread polls an event
// instead, so a task may take long and may call the device, and it learns of a fault.
//
// Tasks run one at a time, in order. The thread starts with the first task.
//
// Thread-safety: thread-safe. A task must not await, close or destroy its own queue.
#ifndef GOSSIPGRAD_WORKER_WIRE_HOST_QUEUE_H_
#define GOSSIPGRAD_WORKER_WIRE_HOST_QUEUE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <thread>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/clock.h"
#include "kernels/device.h"

namespace gg {

class HostQueue {
 public:
  // Runs exactly once. An error is the device's, or kDeadlineExceeded after minutes; all later
  // tasks get it too.
  using Task = absl::AnyInvocable<void(absl::Status)>;
  // Names a task; 0 names none.
  using Ticket = uint64_t;

  ~HostQueue() { Close(); }

  // Runs `task` once `after` (may be null) is done. A closed queue drops it and returns 0.
  Ticket Post(std::shared_ptr<Event> after, Task task);
  // Runs `task` once `stream` has finished what it holds now. After an error it never runs.
  absl::StatusOr<Ticket> PostAfter(Stream& stream, Task task);
  // Waits until the task has run. kDeadlineExceeded: it has not, for minutes.
  absl::Status Await(Ticket ticket);
  // Runs the remaining tasks and ends the thread.
  void Close();

 private:
  struct Entry {
    std::shared_ptr<Event> after;
    Task task;
  };
  void Serve();

  Monitor monitor_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(monitor_.mu);
  Ticket posted_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  Ticket finished_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  bool closed_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread thread_ ABSL_GUARDED_BY(monitor_.mu);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_WIRE_HOST_QUEUE_H_
