// SPDX-License-Identifier: Apache-2.0
//
// Changes the members of a DDP job, which must restart for that. The restart waits for the job's next
// checkpoint (docs/stops.md).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_RESIZING_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_RESIZING_H_

#include "coordinator/state/decide.h"

namespace gg {

// Part of Tick: announces, withdraws or makes one such restart.
Decision ResizeByRestart(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_RESIZING_H_
