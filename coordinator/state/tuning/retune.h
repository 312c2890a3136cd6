// SPDX-License-Identifier: Apache-2.0
//
// When a running job gets a new view of the same members with another tuning: to stop waiting for a
// slow worker, to correct the shares, to return to lock step, or to fit the exchange to the links.
// docs/protocols.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_

#include <string>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// Part of Tick. Also gives a link-bound job that cannot be tuned, or only beyond its max_loss_gap,
// its one piece of advice.
Decision Retune(const ClusterState& state, absl::Time now);
// The job's script cannot do without lock step, as `why` says. Ends a no-wait view at once, since
// the script may be waiting for that.
Decision KeepInLockStep(const ClusterState& state, const Job& job, const std::string& why,
                        absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_RETUNE_H_
