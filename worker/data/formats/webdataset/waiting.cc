// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/waiting.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>
#include <vector>

#include "core/clock.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr absl::Duration kAskEvery = absl::Milliseconds(50);

}  // namespace

absl::Status PauseFor(absl::Duration duration, MayContinue may_continue) {
  Clock& clock = RealClock();
  Monitor idle;
  for (const absl::Time end = clock.Now() + duration; clock.Now() < end;) {
    GG_RETURN_IF_ERROR(may_continue());
    MutexLock lock(&idle.mu);
    clock.Await(
        idle, [] { return false; }, std::min(end, clock.Now() + kAskEvery));
  }
  return absl::OkStatus();
}

absl::Status ForEachConcurrently(size_t count, MayContinue may_continue,
                                 absl::FunctionRef<absl::Status(size_t, MayContinue)> work) {
  GG_RETURN_IF_ERROR(may_continue());
  Monitor monitor;
  absl::Status result;
  std::atomic<size_t> next = 0, end = count;  // work from `end` on is not needed
  std::atomic<size_t> running = std::min(count, kConcurrentShards);
  const auto fail = [&](size_t first_unneeded, absl::Status status) {
    MutexLock lock(&monitor.mu);
    if (first_unneeded >= end) return;
    end = first_unneeded;
    result = std::move(status);
  };
  std::vector<std::thread> threads(running);
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      for (size_t i = next++; i < end; i = next++) {
        const auto needed = [&] { return i < end ? absl::OkStatus() : absl::CancelledError(); };
        if (absl::Status status = work(i, needed); !status.ok()) fail(i, std::move(status));
      }
      MutexLock lock(&monitor.mu);
      --running;
      monitor.changed.NotifyAll();
    });
  }
  while (running > 0) {
    if (absl::Status status = may_continue(); !status.ok()) fail(0, std::move(status));
    MutexLock lock(&monitor.mu);
    RealClock().Await(
        monitor, [&] { return running == 0; }, RealClock().Now() + kAskEvery);
  }
  for (std::thread& thread : threads) thread.join();
  return result;
}

}  // namespace gg
