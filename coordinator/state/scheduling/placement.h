// SPDX-License-Identifier: Apache-2.0
//
// Gang start: which waiting job gets which idle workers. First come, first served: a job takes
// workers of one transport, all at once or none, the earliest registered first (rank 0 is the
// earliest). A job that waits keeps later jobs away from the workers that it could use - unless fewer
// than it needs are registered with that transport, busy ones included, and nobody new has come
// within the settle window: then it may never start, and later jobs go first until enough are there.
// Workers with the topology label launcher-rank come first, in its order, and only once all lower
// ranks are idle too: the RANK of torchrun or srun is then the rank in the first view.
// A job with groups (schedule hierarchical) whose members' labels do not form any ends in their place,
// and one whose members are a single group is noted to be an all-reduce.
// One that demands RDMA takes workers that have it; where there are not enough of them, or they have different kinds, it ends too.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_PLACEMENT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_PLACEMENT_H_

#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// Idle workers that no waiting job keeps for itself, the earliest registered first.
std::vector<const Worker*> Spare(const ClusterState& state, absl::Time now);

// The first waiting job in the queue for one transport, if too few workers are idle for it.
struct Shortage {
  const Job* job;
  std::string transport;
  size_t missing;
};
std::vector<Shortage> Shortages(const ClusterState& state, absl::Time now);

// Returns whether a script under torchrun or srun has started the worker.
bool ServesOneScript(const WorkerInfo& worker);

// Part of Tick: starts one job, ends it because the workers do not fit, or says why waiting jobs wait where that has changed.
Decision Place(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_PLACEMENT_H_
