// SPDX-License-Identifier: Apache-2.0
//
// Which fragment is due after which step: each once in a period, in turn and evenly spread, the last
// one at the period's end.
// Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_FRAGMENT_TURNS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_FRAGMENT_TURNS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "worker/exchange/messaging/fragments.h"

namespace gg {

class FragmentTurns {
 public:
  // `period` >= 1, in steps. There are no more fragments than that.
  FragmentTurns(size_t floats, int64_t fragments, int64_t period)
      : fragments_(SplitIntoFragments(floats, std::min(fragments, period))),
        period_(static_cast<uint64_t>(period)) {}

  int count() const { return static_cast<int>(fragments_.size()); }
  Fragment fragment(int index) const { return fragments_[index]; }

  // `steps_done` >= 1.
  std::optional<int> Due(uint64_t steps_done) const {
    const uint64_t earlier = (steps_done - 1) % period_;  // steps of this period before the last
    const uint64_t turn = earlier * fragments_.size() / period_;
    if ((earlier + 1) * fragments_.size() / period_ == turn) return std::nullopt;
    return static_cast<int>(turn);
  }

 private:
  std::vector<Fragment> fragments_;
  uint64_t period_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_FRAGMENT_TURNS_H_
