// SPDX-License-Identifier: Apache-2.0
#include "files/parallel.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <vector>

#include "core/status.h"

namespace gg {

absl::Status ParallelRun::Run(size_t threads, absl::FunctionRef<absl::Status(size_t)> work,
                              absl::FunctionRef<absl::Status()> may_continue) {
  constexpr absl::Duration kPollInterval = absl::Milliseconds(100);
  GG_RETURN_IF_ERROR(may_continue());
  std::vector<std::jthread> started;
  for (size_t number = 0; number < threads; ++number) {
    MutexLock lock(&monitor_.mu);
    ++running_;
    started.emplace_back([this, work, number] {
      const absl::Status ended = work(number);
      MutexLock end_lock(&monitor_.mu);
      status_.Update(ended);
      --running_;
      monitor_.changed.NotifyAll();
    });
  }
  for (absl::Status polled;; polled = may_continue()) {
    MutexLock lock(&monitor_.mu);
    status_.Update(polled);
    monitor_.changed.NotifyAll();
    const auto has_ended = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return running_ == 0; };
    if (RealClock().Await(monitor_, has_ended, RealClock().Now() + kPollInterval)) return status_;
  }
}

absl::Status ParallelRun::Wait(absl::Duration time) {
  MutexLock lock(&monitor_.mu);
  const auto has_failed = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !status_.ok(); };
  if (time > absl::ZeroDuration())
    RealClock().Await(monitor_, has_failed, RealClock().Now() + time);
  return status_;
}

absl::Status ForEachOnDisk(size_t count, absl::FunctionRef<absl::Status(size_t, std::string&)> task,
                           absl::FunctionRef<absl::Status()> may_continue) {
  constexpr size_t kDiskThreads = 4;
  ParallelRun run;
  std::atomic<size_t> next = 0;
  const auto work = [&](size_t /*thread*/) {
    std::string buffer;
    for (size_t index = next++; index < count && run.status().ok(); index = next++)
      GG_RETURN_IF_ERROR(task(index, buffer));
    return absl::OkStatus();
  };
  return run.Run(std::min(count, kDiskThreads), work, may_continue);
}

}  // namespace gg
