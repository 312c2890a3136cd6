// SPDX-License-Identifier: Apache-2.0
#include "platform/parallel.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>
#include <vector>

#include "core/status.h"

namespace gg {

void RunOnThreads(size_t threads, absl::FunctionRef<void(size_t)> work) {
  std::vector<std::jthread> others;
  for (size_t number = 1; number < threads; ++number) others.emplace_back(work, number);
  work(0);
}

absl::Status ParallelRun::Run(size_t threads, absl::FunctionRef<absl::Status(size_t)> work,
                              MayContinue may_continue) {
  constexpr absl::Duration kPollInterval = absl::Milliseconds(100);
  GG_RETURN_IF_ERROR(may_continue());
  std::atomic<size_t> running = threads;
  const auto record = [this](const absl::Status& status) {
    MutexLock lock(&monitor_.mu);
    status_.Update(status);
    monitor_.changed.NotifyAll();
  };
  const auto ends_soon = [&] {
    MutexLock lock(&monitor_.mu);
    return RealClock().Await(
        monitor_, [&] { return running == 0; }, RealClock().Now() + kPollInterval);
  };
  RunOnThreads(threads + 1, [&](size_t number) {
    if (number == 0) {
      while (!ends_soon()) record(may_continue());
      return;
    }
    const absl::Status ended = work(number - 1);
    --running;
    record(ended);
  });
  return status();
}

absl::Status ParallelRun::Wait(absl::Duration time) {
  MutexLock lock(&monitor_.mu);
  const auto has_failed = [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !status_.ok(); };
  if (time > absl::ZeroDuration())
    RealClock().Await(monitor_, has_failed, RealClock().Now() + time);
  return status_;
}

absl::Status ForEachInParallel(size_t count, size_t threads, MayContinue may_continue,
                               absl::FunctionRef<absl::Status(size_t, MayContinue)> work) {
  ParallelRun run;
  std::atomic<size_t> next = 0;
  std::atomic<size_t> lowest_failed = count;
  Mutex mu;
  absl::Status lowest_error;
  const auto is_needed = [&](size_t index) { return index < lowest_failed && run.status().ok(); };
  const auto take_work = [&](size_t /*thread*/) {
    for (size_t index = next++; is_needed(index); index = next++) {
      absl::Status status =
          work(index, [&] { return is_needed(index) ? absl::OkStatus() : absl::CancelledError(); });
      MutexLock lock(&mu);
      if (status.ok() || index > lowest_failed) continue;
      lowest_failed = index;
      lowest_error = std::move(status);
    }
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(run.Run(std::min(count, threads), take_work, may_continue));
  return lowest_error;
}

}  // namespace gg
