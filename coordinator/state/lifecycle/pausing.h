// SPDX-License-Identifier: Apache-2.0
//
// A job that users pause gives its workers back and goes on later. One that trains does so at its next checkpoint, because from there it goes
// on with the bits that it would have had anyway; one that does not train yet, at once.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_PAUSING_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_PAUSING_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// kNotFound; kFailedPrecondition: it is over or about to be, or writes no checkpoints.
Decision Pause(const ClusterState& state, const input::PauseJob& in, absl::Time now);
// Also of a job that has not come to its next checkpoint yet. kNotFound; kFailedPrecondition: it is over, or is not to pause.
Decision Resume(const ClusterState& state, const input::ResumeJob& in, absl::Time now);

// Part of Tick: pauses one job that has come to a checkpoint, has lost its workers before, or has
// waited long enough.
Decision PauseNext(const ClusterState& state, absl::Time now);

// What follows from a checkpoint that could not be written, for `error`: a job that was to pause there goes on. No events: it was not.
Decision GiveUpPause(const Job& job, const std::string& error, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_PAUSING_H_
