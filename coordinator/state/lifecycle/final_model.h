// SPDX-License-Identifier: Apache-2.0
//
// The trained model as a file (spec.model.output), when the worker that was to write it is gone and all others have finished: they keep
// their models until the job is over, and one of them writes it then.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_FINAL_MODEL_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_FINAL_MODEL_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// What follows when all members have finished: the job has succeeded, waits for one of them to write its model, or has failed because
// nobody can.
Decision Conclude(const ClusterState& state, const Job& job, absl::Time now);

// The same for the first job that waits so.
Decision ConcludeNext(const ClusterState& state, absl::Time now);

// Ends a job whose model the coordinator could not store, unless it has finished training.
Decision FailForLackOfRoom(const ClusterState& state, const input::ModelTooLarge& in,
                           absl::Time now);

// A member that had finished could not write the model.
Decision OnModelRefused(const Job& job, Rank rank, const input::WorkerFailed& in, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_FINAL_MODEL_H_
