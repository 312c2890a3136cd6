// SPDX-License-Identifier: Apache-2.0
//
// What follows an exception in a script. On one worker it counts as that machine's trouble: the job
// takes a spare or continues without it, and the worker may join again spec.checkpoint.restarts
// times. The same error on all workers, or on three, within ten minutes is the script's own.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_POLICY_SCRIPT_FAILURES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_POLICY_SCRIPT_FAILURES_H_

#include <string>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

Decision OnScriptFailed(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                        const std::string& traceback, absl::Time now);

// Returns whether the worker's script has failed too often for it to join the job again.
bool HasFailedTooOften(const Job& job, const std::string& worker_id);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_POLICY_SCRIPT_FAILURES_H_
