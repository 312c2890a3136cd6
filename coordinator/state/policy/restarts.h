// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a job of any kind may start again, and what that start counts against
// (docs/stops.md#restarts).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_POLICY_RESTARTS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_POLICY_RESTARTS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "coordinator/state/decide.h"

namespace gg {

// A program that exhausts a container's memory takes its worker with it, which looks like a loss.
inline constexpr int64_t kMaxFutileLosses = 10;

absl::string_view Name(RestartCause cause);  // "machine"
RestartCause CauseOf(const WorkerLoss& loss);

// Returns the limit that forbids another restart, as a clause of the job's reason, or "".
std::string ExhaustedLimit(const Job& job, RestartCause cause);
// Returns whether the job has something to restart from, and no limit forbids it.
bool MayRestart(const Job& job, RestartCause cause = RestartCause::kProgram);

// Returns how many workers a pending job needs at `now`. That is workers.min, except that a job
// whose checkpoint is at the coordinator waits only a minute for those, and then needs min_left.
size_t WorkersNeeded(const Job& job, absl::Time now);

struct RestartRequest {
  RestartCause cause = RestartCause::kProgram;
  std::string reason;     // Says what has happened.
  Rank culprit = -1;      // This member knows already, and is not told to stop.
  bool is_unfit = false;  // The job takes the culprit again only if there are too few others.
};
// Stops all members of a job that trains, and lets it wait for workers.
Decision Restart(const ClusterState& state, const Job& job, const RestartRequest& request,
                 absl::Time now);

// These two are for Apply. Call the first while the job still has its members.
void CountRestart(const event::JobPutBack& restart, Job* job);
void CountProgress(Job* job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_POLICY_RESTARTS_H_
