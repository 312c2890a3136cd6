// SPDX-License-Identifier: Apache-2.0
//
// How many peers a worker keeps connections and buffers for.
//
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_LINK_BOUND_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_LINK_BOUND_H_

#include <algorithm>
#include <bit>

namespace gg {

// 2 ceil(log2 members) + 2, and at least 16: both partners of every step of a round, or all those of
// a collective, and the neighbours on the sample ring.
constexpr int LinkBound(int members) {
  const auto highest_rank = static_cast<unsigned>(std::max(members, 1) - 1);
  return std::max(16, 2 * (32 - std::countl_zero(highest_rank)) + 2);
}

// Whether a member has more peers than that: from 18 members on.
constexpr bool IsLargeView(int members) {
  return members - 1 > LinkBound(members);
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_LINK_BOUND_H_
