// SPDX-License-Identifier: Apache-2.0
//
// The clock of a machine that has another idea of what time it is, and whose process can be frozen.
//
// Thread-safety: as the true clock's.
#ifndef GOSSIPGRAD_TESTS_SIM_CLUSTER_WRONG_CLOCK_H_
#define GOSSIPGRAD_TESTS_SIM_CLUSTER_WRONG_CLOCK_H_

#include "core/clock.h"
#include "core/rng.h"

namespace gg {

class WrongClock final : public Clock {
 public:
  // Borrows `truth`.
  WrongClock(Clock& truth, absl::Duration ahead) : truth_(truth), ahead_(ahead) {}

  absl::Time Now() override { return truth_.Now() + ahead_; }
  bool Await(Monitor& monitor, absl::FunctionRef<bool()> ready, absl::Time deadline) override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu) {
    truth_.Await(monitor, ready, deadline - ahead_);
    truth_.Await(
        monitor, [this] { return !frozen(); }, thaw_);
    return ready();
  }

  // No wait ends before that true time.
  void FreezeUntil(absl::Time thaw) { thaw_ = thaw; }
  void Thaw() { thaw_ = absl::InfinitePast(); }
  bool frozen() const { return truth_.Now() < thaw_; }
  absl::Time thaw() const { return thaw_; }

 private:
  Clock& truth_;
  const absl::Duration ahead_;
  absl::Time thaw_ = absl::InfinitePast();
};

// By up to a day, one way or the other; every other clock is right.
inline absl::Duration SomeError(Rng& rng) {
  return rng.Below(2) == 0 ? absl::ZeroDuration() : absl::Hours(24) * (2 * rng.Uniform() - 1);
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_CLUSTER_WRONG_CLOCK_H_
