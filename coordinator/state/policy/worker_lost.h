// SPDX-License-Identifier: Apache-2.0
//
// What becomes of a job when one of its workers is gone: spec.workers.lost. To add a policy: its name in core/spec/schema_table.cc,
// here a function and a line in the table. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_POLICY_WORKER_LOST_H_
#define GOSSIPGRAD_COORDINATOR_STATE_POLICY_WORKER_LOST_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// " at step 7"; "" before the member has told this coordinator how far it is, also one that runs since the coordinator restarted.
std::string AtStep(const JobMember& member);

// "worker w3 (rank 2, host nid07, pid 4711) failed at step 7: ...".
std::string DescribeLoss(const Job& job, const WorkerLoss& loss);

// Counts the workers on which the job could start at once, without this member and those that have
// failed it before.
size_t CountOtherFitWorkers(const ClusterState& state, const Job& job, Rank rank,
                            bool counts_busy = false);

// Whether the job waits for a saved model, instead of failing, if `rank` leaves now and saves it.
bool DependsOnSavedModel(const Job& job, Rank rank);

// Decides about the job alone; the worker's own removal is the caller's.
using WorkerLostPolicy = Decision (*)(const ClusterState&, const Job&, const WorkerLoss&,
                                      absl::Time now);

// fail: the job ends, with this worker as the culprit. Also what is left to do where others cannot go on.
Decision FailJob(const ClusterState& state, const Job& job, const WorkerLoss& loss, absl::Time now);

// The policy that the job asks for.
Decision LoseWorker(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                    absl::Time now);

// Part of Tick. A large job that continues gathers its losses, because a view costs every member a
// moment. It gets one view without them all when no more have come for a short while, and every
// member that has been silent since is heard or lost: a view with a dead member is of no use.
Decision RegroupGathered(const ClusterState& state, absl::Time now);

// Null when there is no policy of that name.
WorkerLostPolicy FindWorkerLostPolicy(absl::string_view name);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_POLICY_WORKER_LOST_H_
