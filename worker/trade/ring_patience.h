// SPDX-License-Identifier: Apache-2.0
//
// Whether a step of this worker still waits for its neighbours in the sample ring. It does not after long waits: two workers may each keep
// the other waiting, in the ring and elsewhere.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_TRADE_RING_PATIENCE_H_
#define GOSSIPGRAD_WORKER_TRADE_RING_PATIENCE_H_

#include "absl/time/time.h"

namespace gg {

class RingPatience {
 public:
  // `deadline`: how long one trade is waited for at most.
  explicit RingPatience(absl::Duration deadline) : deadline_(deadline) {}

  // Half a deadline of long waits since Restore is enough.
  bool left() const { return long_waits_ < deadline_ / 2; }
  // A step has spent `waited` in the ring.
  void Spend(absl::Duration waited) {
    if (waited >= deadline_ / 8) long_waits_ += waited;
  }
  // All workers have met: it is full again.
  void Restore() { long_waits_ = absl::ZeroDuration(); }

 private:
  const absl::Duration deadline_;
  absl::Duration long_waits_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRADE_RING_PATIENCE_H_
