// SPDX-License-Identifier: Apache-2.0
//
// Who of a running job is slow for long, and why: judged from what the members report of their steps. A member is slow when its own part
// of a step, or the step with all waiting, takes spec.workers.straggler_factor times as long as the median of the others. Who stays so is
// named in an event and, with spec.workers.stragglers: evict, has to leave.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_

#include <string>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

struct Slowness {
  std::string cause;               // data | compute | network; "" = it is not slow
  double factor = 1;               // times the median of the others
  double seconds = 0, others = 0;  // of a step: what `cause` is about
};
// `limit`: the factor from which on a member is slow.
Slowness SlownessOf(const Job& job, Rank rank, double limit);

// Part of Tick.
Decision JudgePace(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_
