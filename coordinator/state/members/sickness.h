// SPDX-License-Identifier: Apache-2.0
//
// Members of a running job whose own model is of no use any more: what it computes is not finite, as the member says itself, or most of
// the others refuse what it sends. The job goes on in a new view of the same workers, in which a sick one gets the model of another. When
// all are sick the training has diverged, and the job fails.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SICKNESS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SICKNESS_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// The events that an incident of `rank` means here; none for most.
std::vector<Event> SignsOfSickness(const Job& job, Rank rank, const input::WorkerIncident& in,
                                   absl::Time now);

// Part of Tick.
Decision RenewModels(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SICKNESS_H_
