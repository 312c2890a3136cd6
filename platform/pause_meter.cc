// SPDX-License-Identifier: Apache-2.0
#include "platform/pause_meter.h"

#include <cstdint>
#include <fstream>
#include <string>
#include <utility>

namespace gg {
namespace {

constexpr absl::Duration kNap = absl::Milliseconds(10);
// Busy cores delay a thread that wakes by less.
constexpr absl::Duration kMinPause = absl::Milliseconds(40);

}  // namespace

PauseMeter::PauseMeter() : ticked_(RealClock().Now()) {
  thread_ = std::thread([this] {
    MutexLock lock(&monitor_.mu);
    const auto ending = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) { return ending_; };
    while (!RealClock().Await(monitor_, ending, RealClock().Now() + kNap)) Tick();
  });
}

PauseMeter::~PauseMeter() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  thread_.join();
}

absl::Duration PauseMeter::Total() {
  MutexLock lock(&monitor_.mu);
  Tick();
  return total_;
}

void PauseMeter::Tick() {
  const absl::Time now = RealClock().Now();
  if (const absl::Duration gap = now - std::exchange(ticked_, now); gap >= kMinPause) total_ += gap;
}

absl::Duration CoreWait(int pid) {
  std::ifstream file("/proc/" + (pid == 0 ? "thread-self" : std::to_string(pid)) + "/schedstat");
  int64_t running_ns = 0, waiting_ns = 0;
  file >> running_ns >> waiting_ns;
  return absl::Nanoseconds(waiting_ns);
}

}  // namespace gg
