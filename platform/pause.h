// SPDX-License-Identifier: Apache-2.0
//
// A pause between two attempts at something that nobody announces.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_PLATFORM_PAUSE_H_
#define GOSSIPGRAD_PLATFORM_PAUSE_H_

#include "absl/time/time.h"
#include "core/clock.h"

namespace gg {

inline void PauseFor(absl::Duration time) {
  Monitor nobody;
  MutexLock lock(&nobody.mu);
  RealClock().Await(
      nobody, [] { return false; }, RealClock().Now() + time);
}

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_PAUSE_H_
