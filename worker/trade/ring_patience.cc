// SPDX-License-Identifier: Apache-2.0
#include "worker/trade/ring_patience.h"

namespace gg {

void RingPatience::Spend(absl::Time begin, absl::Time end) {
  const absl::Duration waited = end - begin;
  if (waited >= deadline_ / 8) long_waits_ += waited;
  if (adaptive_ && LateByHabit(waited, begin - step_ended_)) long_waits_ = deadline_;
}

// After a wait that followed `step` without one. As for partners of the exchange (worker/exchange/health/arrivals.h).
bool RingPatience::LateByHabit(absl::Duration waited, absl::Duration step) {
  constexpr int kHabit = 5, kLateBySteps = 2;
  const bool late = waited >= kLateBySteps * step;
  late_steps_ = late ? late_steps_ + 1 : 0;
  in_vain_ = late ? in_vain_ + waited : absl::ZeroDuration();
  return late_steps_ >= kHabit && in_vain_ >= deadline_ / 32;
}

}  // namespace gg
