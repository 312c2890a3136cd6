// SPDX-License-Identifier: Apache-2.0
//
// Putting decisions together, and orders to the workers of a job. A worker that has no stream at the moment hears nothing; what it has missed
// it is told when it comes back (membership.h).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_ORDERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_ORDERS_H_

#include <string>

#include "coordinator/state/decide.h"

namespace gg {

// Both as one, `second` about the state after `first`.
Decision Then(const Decision& first, Decision second);

// Appends `next`, which is about the same state as `*batch`.
void Append(Decision next, Decision* batch);

// For a part of Tick that may find the same to do for thousands of workers. A large cluster does it
// in one decision, unless it is durable: that changes what the others were decided by. Returns
// whether the batch takes more. What it does not take, the next Tick finds again.
bool AddToBatch(const ClusterState& state, Decision next, Decision* batch);

// A request that is not granted.
Decision Refusal(absl::Status status);

// Appends a line of the job's history, which the log gets too.
void Record(const Job& job, JobNote note, Decision* decision);

// Appends the order to `decision`.
void Tell(const ClusterState& state, const std::string& worker_id, Command::Body order,
          Decision* decision);

// Ends the job on every worker that is in it, except on `but_not`, which knows already.
// With `saves`, each first writes a checkpoint, or uploads the output of its DDP program.
void StopAll(const ClusterState& state, const Job& job, const std::string& reason, Rank but_not,
             Decision* decision, bool saves = false);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_ORDERS_H_
