// SPDX-License-Identifier: Apache-2.0
//
// Keeps a job's model alive while its workers are restarted in turn
// (coordinator/README.md#rolling-restarts): decides when a departing worker may exit, and when its
// successor is ready. Both are parts of Tick, and return an empty decision if nothing is due.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_HANDOVER_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_HANDOVER_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// Stops a departing worker, unless its job needs it and another worker can still get the model.
// The worker bounds that wait.
Decision HandOver(const ClusterState& state, absl::Time now);

// Sends Ready to a worker unless a job is replacing a member with it or in its place. Must run
// after recruiting.
Decision DeclareReady(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_HANDOVER_H_
