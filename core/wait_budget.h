// SPDX-License-Identifier: Apache-2.0
//
// The time that a worker may still wait for others, in the exchange or the sample ring.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_CORE_WAIT_BUDGET_H_
#define GOSSIPGRAD_CORE_WAIT_BUDGET_H_

#include <algorithm>

#include "absl/time/time.h"

namespace gg {

class WaitBudget {
 public:
  // Waits shorter than `min_counted` are free.
  explicit WaitBudget(absl::Duration limit, absl::Duration min_counted = {})
      : limit_(limit), min_counted_(min_counted) {}

  absl::Duration left() const { return left_; }
  void Spend(absl::Duration waited) {
    if (waited >= min_counted_) left_ -= std::min(left_, waited);
  }
  void Reset() { left_ = limit_; }

 private:
  const absl::Duration limit_, min_counted_;
  absl::Duration left_ = limit_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_WAIT_BUDGET_H_
