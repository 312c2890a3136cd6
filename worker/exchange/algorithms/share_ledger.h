// SPDX-License-Identifier: Apache-2.0
//
// What the pushes of one peer tell about those that have not come. Each carries its own weight and the sum
// of all weights that the peer has pushed to us by then, so that the next one shows what is missing. That
// may be lost, or merely overtaken: the gap stays open for some rounds, a push that comes by then closes
// it, and only what is missing after that is given up.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SHARE_LEDGER_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SHARE_LEDGER_H_

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>
#include <vector>

namespace gg {

class ShareLedger {
 public:
  // `all`: the weights of all workers together, which no gap reaches.
  explicit ShareLedger(double all) : all_(all) {}

  // A push has come that the peer made in its `round`, while we are in round `now`; with it `sum` had been
  // pushed. A peer pushes once per round at most. False: its weight has been given up already, and the push
  // must not count any more.
  bool Came(uint64_t round, double weight, double sum, uint64_t now) {
    if (round < next_) {
      const auto gap = std::find_if(gaps_.begin(), gaps_.end(), [&](const Gap& open) {
        return open.begin <= round && round < open.end;
      });
      if (gap == gaps_.end()) return false;
      gap->weight -= weight;
      DropClosed();
      return true;
    }
    const uint64_t first = std::exchange(next_, round + 1);
    double missing = sum - weight - counted_;
    if (!(std::abs(missing) < all_)) {  // nonsense
      counted_ += weight;
      return true;
    }
    // What could not leave was in an earlier sum, and the peer has taken it back.
    for (Gap& gap : gaps_) {
      const double back = std::clamp(-missing, 0.0, gap.weight);
      gap.weight -= back;
      counted_ -= back;
      missing += back;
    }
    DropClosed();
    if (missing > kRounding) gaps_.push_back({first, round, now, missing});
    // Below 0: a push that the peer took back had come, or been given up. A later loss makes up for it.
    counted_ = missing > -kRounding ? sum : counted_ + weight;
    return true;
  }

  // The weight of what has been missing for `patience` rounds, once.
  double GiveUp(uint64_t now, uint64_t patience) {
    double lost = 0;
    for (Gap& gap : gaps_) {
      if (now - gap.since >= patience) lost += std::exchange(gap.weight, 0);
    }
    DropClosed();
    return lost;
  }

 private:
  // What sums of weights may be wrong by.
  static constexpr double kRounding = 1e-9;

  struct Gap {
    uint64_t begin, end;  // rounds of the peer that the missing pushes may be of
    uint64_t since;       // our round when it showed
    double weight;
  };
  void DropClosed() {
    std::erase_if(gaps_, [](const Gap& gap) { return gap.weight <= kRounding; });
  }

  const double all_;
  double counted_ = 0;  // weights that have come or are, or were, in a gap
  uint64_t next_ = 0;   // 1 + the latest round that a push came of
  std::vector<Gap> gaps_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SHARE_LEDGER_H_
