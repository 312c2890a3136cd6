// SPDX-License-Identifier: Apache-2.0
//
// From the reports of the workers to the numbers of the job; job.proto says what each of them
// means. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_RESULTS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_RESULTS_H_

#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/job.h"

namespace gg {

// Of a script job: 0 until its workers have first prepared it.
int64_t TotalEpochs(const Job& job);

// All members have finished.
JobResult Aggregate(const Job& job);

// What the members' last reports add up to; without the curve. A member that is in it since the middle counts once it reports.
// Never less far than Job::progress: who was away, is new or has begun again from a checkpoint tells less for a while.
JobProgress Summarise(const Job& job, absl::Time now);

// As far as before, with nobody at work.
JobProgress AtRest(JobProgress progress);
// Where the job goes on when it has lost its workers.
JobProgress AtNewestCheckpoint(const Job& job);
// The only way back: the training itself went back to an earlier checkpoint. Does nothing when it is not beyond `epoch`.
void GoBack(double epoch, JobProgress* progress);

// The epochs that every member has reported; of one that is in it since the middle, those from its first on.
std::vector<EpochPoint> Curve(const Job& job);

// Estimate of the consensus distance, sqrt(mean |w_i - w_mean|^2), from distances |w_i - w_j| between
// partners, where negative means none was measured. Of p replicas the mean of |w_i - w_j|^2 over all
// pairs is 2 p / (p - 1) times that of |w_i - w_mean|^2; p is the number of members, or of groups,
// whose members are equal, with schedule hierarchical. Methods that meet in the mean of all, or in a centre, report
// what gives the exact value of their last average (worker/exchange/average/mean_distance.h). Negative where nothing was measured
// or where partners do not meet with their weights.
double ConsensusOfPartners(const Job& job, const std::vector<double>& partner_distances);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_RESULTS_H_
