// SPDX-License-Identifier: Apache-2.0
//
// How many workers a job has, and which ones may have any: what users change while jobs run. Each of these notes the wish; the ticks that
// follow let go of who is not wanted any more (ReleaseMembers) and take in who is (newcomers.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SCALING_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SCALING_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// kNotFound, kFailedPrecondition: the job is over; kInvalidArgument: it cannot have so many.
Decision Scale(const ClusterState& state, const input::ScaleJob& in, absl::Time now);
// kNotFound: no such worker is registered, or, to take it back, drained.
Decision Drain(const ClusterState& state, const input::DrainWorker& in, absl::Time now);

// Part of Tick: a running job goes on without its drained members, and without the last ranks where it has more than its maximum, as long
// as spec.workers.min_left remain. They are told to stop, and may come back at once.
Decision ReleaseMembers(const ClusterState& state, absl::Time now);

// Part of Tick: jobs give up workers above their minimum, if that starts the next waiting job.
Decision YieldWorkers(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SCALING_H_
