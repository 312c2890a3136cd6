// SPDX-License-Identifier: Apache-2.0
//
// Workers that join a running job. One that has fewer than spec.workers.max takes idle workers that no waiting job needs. They
// prepare beside it (Assign with `joins`), and those who are ready and have prepared the same as the members become members of the
// next view. What goes wrong until then costs the job nothing but a note.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_NEWCOMERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_NEWCOMERS_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

// A newcomer of `job` will not become a member; it may try again, after a rest if `rests`. It is not told.
Decision Dismiss(const ClusterState& state, const Job& job, const std::string& worker_id,
                 const std::string& why, absl::Time now, bool rests = true);
// The same, and it is told.
Decision DismissAndTell(const ClusterState& state, const Job& job, const std::string& worker_id,
                        const std::string& why, absl::Time now);

// Whether a worker that was lost from `job`, and registers with it, may go on with its own model: it is still in a view of the present
// start, and the job has room for it.
bool MayReturn(const ClusterState& state, const Job& job, const input::WorkerRegistered& in);

// Whether a worker with this id was lost from `job` or shut down, and has not rejoined.
bool HasLost(const Job& job, const std::string& worker_id);
// Whether `worker` is idle and `job` has room for it, at once or after its rest.
bool Fits(const ClusterState& state, const Job& job, const Worker& worker);
// Lets the first of `workers` that fits and does not rest prepare to join `job`; in a large job all
// of them. No events: there is none.
Decision Invite(const ClusterState& state, const Job& job, std::vector<const Worker*> workers,
                absl::Time now);

// Parts of Tick; each returns an empty decision when there is nothing to do.
Decision Recruit(const ClusterState& state, absl::Time now);
// A worker returns to the job that has lost it, even if a waiting job could use it.
Decision RecruitSuccessor(const ClusterState& state, absl::Time now);
Decision Admit(const ClusterState& state, absl::Time now);
Decision DismissOverdue(const ClusterState& state, absl::Time now);
// One that has just become a member, and that the others do not reach although the coordinator does, is let go again: they wait for it.
Decision EvictUnreachable(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_NEWCOMERS_H_
