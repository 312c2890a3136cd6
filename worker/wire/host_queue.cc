// SPDX-License-Identifier: Apache-2.0
#include "worker/wire/host_queue.h"

#include <sched.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr absl::Duration kDeviceTimeout = absl::Minutes(5);  // as the device's own waits
constexpr absl::Duration kEventPollInterval = absl::Microseconds(50);

// Not Event::Wait, which spins, and which consumes errors that are meant for the training thread.
absl::Status PollEvent(Event& event) {
  Clock& clock = RealClock();
  const absl::Time deadline = clock.Now() + kDeviceTimeout;
  Monitor pause;
  for (;;) {
    GG_ASSIGN_OR_RETURN(const bool done, event.Done());
    if (done) return absl::OkStatus();
    if (clock.Now() > deadline) {
      return absl::DeadlineExceededError(absl::StrCat("the device has not written a message in ",
                                                      absl::FormatDuration(kDeviceTimeout)));
    }
    MutexLock lock(&pause.mu);
    clock.Await(
        pause, [] { return false; }, clock.Now() + kEventPollInterval);
  }
}

// A thread inherits its starter's CPUs, and the training thread may be pinned to a single one.
void UseCpusOfMainThread() {
  cpu_set_t cpus;
  if (sched_getaffinity(getpid(), sizeof(cpus), &cpus) == 0) {
    (void)sched_setaffinity(0, sizeof(cpus), &cpus);
  }
}

}  // namespace

HostQueue::Ticket HostQueue::Post(std::shared_ptr<Event> after, Task task) {
  MutexLock lock(&monitor_.mu);
  if (closed_) return 0;
  if (!thread_.joinable()) thread_ = std::thread([this] { Serve(); });
  entries_.push_back({std::move(after), std::move(task)});
  monitor_.changed.NotifyAll();
  return ++posted_;
}

absl::StatusOr<HostQueue::Ticket> HostQueue::PostAfter(Stream& stream, Task task) {
  GG_ASSIGN_OR_RETURN(std::shared_ptr<Event> event, stream.Record());
  return Post(std::move(event), std::move(task));
}

absl::Status HostQueue::Await(Ticket ticket) {
  if (ticket == 0) return absl::OkStatus();
  MutexLock lock(&monitor_.mu);
  const auto finished = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
    return finished_ >= ticket;
  };
  // Longer than a task waits for the device, so that the task's error is the one reported.
  if (RealClock().Await(monitor_, finished, RealClock().Now() + 2 * kDeviceTimeout)) {
    return absl::OkStatus();
  }
  return absl::DeadlineExceededError("the helper thread has not finished with a message");
}

void HostQueue::Close() {
  std::thread thread;
  {
    MutexLock lock(&monitor_.mu);
    closed_ = true;
    thread = std::move(thread_);
    monitor_.changed.NotifyAll();
  }
  if (thread.joinable()) thread.join();
}

void HostQueue::Serve() {
  UseCpusOfMainThread();
  absl::Status device;
  for (;;) {
    Entry entry;
    {
      MutexLock lock(&monitor_.mu);
      const auto due = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
        return closed_ || !entries_.empty();
      };
      RealClock().Await(monitor_, due, absl::InfiniteFuture());
      if (entries_.empty()) return;
      entry = std::move(entries_.front());
      entries_.pop_front();
    }
    if (device.ok() && entry.after != nullptr) device = PollEvent(*entry.after);
    entry.task(device);
    MutexLock lock(&monitor_.mu);
    ++finished_;
    monitor_.changed.NotifyAll();
  }
}

}  // namespace gg
