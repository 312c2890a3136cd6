// SPDX-License-Identifier: Apache-2.0
//
// Tells a broken machine from a broken job, by what each does without the other
// (docs/stops.md#broken-machines). A restart of the coordinator forgets the evidence.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_POLICY_MACHINE_HEALTH_H_
#define GOSSIPGRAD_COORDINATOR_STATE_POLICY_MACHINE_HEALTH_H_

#include <string>

#include "coordinator/state/decide.h"

namespace gg {

// Returns whether the job, which has failed on this member, deserves a try elsewhere: the member has
// not proved to work, and enough other workers have. Those may be busy.
bool HasBetterMachines(const ClusterState& state, const Job& job, Rank rank);

// Gives the worker no more jobs, and says so in an event of `job`. It does nothing if that would
// drain most of the cluster, because so common a fault is hardly the machines'.
Decision DrainBrokenWorker(const ClusterState& state, const Job& job, const std::string& worker_id,
                           const std::string& why, absl::Time now);

// Part of Tick: drains a worker that has failed three jobs in a row, which then ran without it.
Decision DrainFailingWorker(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_POLICY_MACHINE_HEALTH_H_
