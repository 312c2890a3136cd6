// SPDX-License-Identifier: Apache-2.0
//
// Members that have missed somebody at a checkpoint train on without checkpoints, and need a new view to have them again
// (worker/checkpoint/README.md#checkpoints). A view that names a dead member would stop them all, so the
// coordinator waits until each member has been heard from or is lost.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_ROLL_CALLS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_ROLL_CALLS_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// The incident "unmet". The job has a note of the first member that says so.
Decision OnUnmet(const ClusterState& state, const Job& job, Rank rank,
                 const input::WorkerIncident& in, absl::Time now);

// Part of Tick.
Decision RegroupUnmet(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_ROLL_CALLS_H_
