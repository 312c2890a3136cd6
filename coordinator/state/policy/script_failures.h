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

// One failure of a script, with what the earlier ones say about it.
struct ScriptFailure {
  const ClusterState& state;
  const Job& job;
  const WorkerLoss& loss;
  absl::Time now;
  std::string error;           // Without its digits.
  bool is_repeated = false;    // The job has just had this error.
  bool is_everywhere = false;  // So many workers have had it that it is the script's own.
  bool may_retry = false;      // The job allows another try at all.
};
using ScriptPolicy = Decision (*)(const ScriptFailure&);

// Before the job trains: it tries other machines, or fails.
Decision MoveSetUp(const ScriptFailure& failure);
// A script that gossips: the others continue, or the job restarts from its checkpoint.
Decision ContinueScript(const ScriptFailure& failure);
// A DDP program before its first step. It has opened no save, so the next start takes the same.
Decision RetryStart(const ScriptFailure& failure);
// A DDP program that has opened its save and taken no step: the cause may be that save.
Decision RetryLoad(const ScriptFailure& failure);
// A DDP program that has run: all ranks restart, on other machines if there are some.
Decision RestartProgram(const ScriptFailure& failure);

// Records the failure, and lets `policy` decide.
Decision OnScriptFailed(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                        const Complaint& complaint, ScriptPolicy policy, absl::Time now);

// Returns whether the worker's script has failed too often for it to join the job again.
bool HasFailedTooOften(const Job& job, const std::string& worker_id);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_POLICY_SCRIPT_FAILURES_H_
