// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/waiting.h"

#include <algorithm>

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

}  // namespace gg
