// SPDX-License-Identifier: Apache-2.0
//
// Who is there: registration, leases, departures. A worker that has a job is not lost with its stream: it trains on, and has until
// its lease runs out to register again with job and view; then it is told what it has missed. It is lost at once when its partners do
// not reach it either, or when another process comes with its id while it has no stream or has missed heartbeats.
// After a restart of the coordinator it has longer, as long as the others train on.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_MEMBERSHIP_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_MEMBERSHIP_H_

#include <string>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

Decision Register(const ClusterState& state, const input::WorkerRegistered& in, absl::Time now);
Decision Leave(const ClusterState& state, const Worker& worker, const std::string& reason,
               absl::Time now);
// As Leave, but the worker stays registered.
Decision LeaveItsJob(const ClusterState& state, const Worker& worker, const std::string& reason,
                     absl::Time now);
Decision Disconnect(const ClusterState& state, const Worker& worker, const std::string& how,
                    absl::Time now);

// `worker` is heard. Where nothing had been heard of any member of its job, which was then waited for, the leases of that job begin again.
void HearAgain(const ClusterState& state, const Worker& worker, absl::Time now, Decision* decision);

// Parts of Tick.
Decision ExpireLease(const ClusterState& state, absl::Time now);
Decision ExtendLeases(const ClusterState& state, absl::Duration stalled, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_MEMBERSHIP_H_
