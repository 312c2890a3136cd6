// SPDX-License-Identifier: Apache-2.0
//
// The shares of a no-wait view (ExchangeTuning::shares), and when they no longer fit.
// docs/protocols.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/job.h"

namespace gg {

// In proportion to `speeds`, which are positive: the fastest has kFullShare, and none less than 1.
std::vector<int64_t> SharesOf(const std::vector<double>& speeds);

// The job's tuning for a view of `members`: each keeps its share, and a joiner gets the median. A
// view of one has no shares.
ViewTuning CarriedTuning(const Job& job, const std::vector<const WorkerInfo*>& members);

// The functions below need every member to have measured steps in the present view.

// By the members' recent speeds. Equal while there is no straggler and too little is measured.
std::vector<int64_t> MeasuredShares(const Job& job, bool has_straggler);

// So equal that lock step would not be left again.
bool HaveEqualSpeeds(const Job& job);

// Follows the member that holds the others up, so that shares by speed would gain a tenth.
void WatchBottleneck(const Job& job, absl::Time now, TuningWatch* watch);
// That gain, as 0.1 for a tenth, once the bottleneck has lasted too long to be noise.
std::optional<double> LastingGain(const Job& job, absl::Time now);

// Until the last member is done, at its recent pace.
double SecondsLeft(const Job& job);

struct Rebalancing {
  double drift_seconds = 0;  // between the first and the last member, at the job's mean progress
  std::vector<int64_t> shares;
};
// Of a job with shares. Empty while its members are close enough to each other.
std::optional<Rebalancing> Rebalance(const Job& job);

// Whether the job mixes with fresh partners. Out of lock step, its members of about the median speed
// or more then get a full share, and stay in lock step with each other.
bool HasFreshPartners(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
