// SPDX-License-Identifier: Apache-2.0
//
// Ties the life of workers that were started for one job (`gg-worker --job`) to that job.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_BOUND_WORKERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_BOUND_WORKERS_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// Part of Tick: tells such workers how their job has ended, or that it was never submitted. They
// are then no longer registered, so that a later job of the same name cannot take them.
Decision ReleaseBoundWorkers(const ClusterState& state, absl::Time now);

// Part of Tick: cancels a dedicated job whose workers have stayed away for as long as finished jobs
// are kept, and at least a day. The coordinator cannot tell a deleted run from a suspended one.
Decision ExpireAbandonedJob(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_BOUND_WORKERS_H_
