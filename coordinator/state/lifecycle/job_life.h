// SPDX-License-Identifier: Apache-2.0
//
// From submission to the end of a job: what users and the job's own workers can do to it.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_JOB_LIFE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_JOB_LIFE_H_

#include <string>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

Decision Submit(const ClusterState& state, const input::SubmitJob& in, absl::Time now);
Decision Cancel(const ClusterState& state, const input::CancelJob& in, absl::Time now);
// kNotFound; kFailedPrecondition: the job is not over.
Decision Delete(const ClusterState& state, const input::DeleteJob& in);

// `rank` of `job` reported; the caller has checked that it is the live member it says. A running job takes reports that it has had
// already: after a restart of the coordinator they come again.
Decision OnPrepared(const ClusterState& state, const Job& job, Rank rank,
                    const input::WorkerPrepared& in, absl::Time now);
Decision OnFinished(const ClusterState& state, const Job& job, Rank rank,
                    const input::WorkerFinished& in, absl::Time now);

// The event that ends a job, and Stop for every member whose worker still runs it except `but_not`.
struct Ending {
  JobState state = JobState::kFailed;
  std::string reason;
  absl::StatusCode failure = absl::StatusCode::kOk;  // when FAILED
  std::string note;
  Rank culprit = -1;
  MemberPhase culprit_phase = MemberPhase::kFailed;
  std::string culprit_reason;
  Rank but_not = -1;
  bool saves = false;  // as for StopAll
};
Decision EndJob(const ClusterState& state, const Job& job, const Ending& ending, absl::Time now);

// `job` is as it is when its last member has finished.
Decision Succeed(const ClusterState& state, const Job& job, absl::Time now);

// Returns whether the job ended more than ClusterOptions::finished_ttl ago.
bool IsOld(const ClusterState& state, const Job& job, absl::Time now);

// Parts of Tick; each returns an empty decision when there is nothing to do.
Decision FailOverdueStart(const ClusterState& state, absl::Time now);
// It leaves the jobs that may have files to the file service, which knows if they can go.
Decision ForgetOldJob(const ClusterState& state, absl::Time now);
// After a restart of the coordinator, one job per call: the workers of a running one are awaited, one that was starting waits again.
Decision Recover(const ClusterState& state, absl::Time now);

// Part of Tick: ends a job that has held workers for spec.workers.max_seconds.
Decision FailOverTimeLimit(const ClusterState& state, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_JOB_LIFE_H_
