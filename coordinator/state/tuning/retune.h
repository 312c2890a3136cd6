// SPDX-License-Identifier: Apache-2.0
//
// When a running job gets a new view with another tuning: to share its steps by speed, or to fit the
// exchange to the links. In place of other shares, it may set slow members aside.
// coordinator/state/tuning/README.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// Part of Tick. Also gives a link-bound job that cannot be tuned, or only beyond its max_loss_gap,
// its one piece of advice.
Decision Retune(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_
