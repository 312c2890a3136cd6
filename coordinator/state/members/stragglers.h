// SPDX-License-Identifier: Apache-2.0
//
// Names the stragglers of a running job. A member is slow when its own part of a step, or the step
// with all waiting, takes spec.workers.straggler_factor times as long as the median of the others.
// It is named once it has lost enough own time by that (tuning/pace.h), or when all of its reports
// have been slow for long. Only the latter evicts it, with spec.workers.stragglers: evict.
// Steps are compared whole, so a member that keeps pace with a smaller share is not slow.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// The median of the other members' smoothed own step, in seconds; 0 = not known.
double TypicalStepOfOthers(const Job& job, Rank rank);

// Sets MemberPace::slowness, which events, metrics, ggctl and the page all show.
void UpdateSlowness(Job* job);

// Part of Tick.
Decision JudgePace(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_STRAGGLERS_H_
