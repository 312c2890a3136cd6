// SPDX-License-Identifier: Apache-2.0
//
// The shares of a no-wait view (ExchangeTuning::shares), and when they no longer fit.
// docs/protocols.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "coordinator/state/job.h"

namespace gg {

// In proportion to `speeds`, which are positive: the fastest has kFullShare, and none less than 1.
std::vector<int64_t> SharesOf(const std::vector<double>& speeds);

// The job's tuning for a view of `members`: each keeps its share, and a joiner gets the median. A
// view of one has no shares, and a view with a worker of an earlier release has no tuning.
ViewTuning CarriedTuning(const Job& job, const std::vector<const WorkerInfo*>& members);

// The functions below need every member to have measured steps in the present view.

// By the members' recent speeds. Equal while there is no straggler and too little is measured.
std::vector<int64_t> MeasuredShares(const Job& job, bool has_straggler);

bool HaveEqualSpeeds(const Job& job);

// Until the last member is done, at its recent pace.
double SecondsLeft(const Job& job);

struct Rebalancing {
  double drift_seconds = 0;  // between the first and the last member, at the job's mean progress
  std::vector<int64_t> shares;
};
// Of a job with shares. Empty while its members are close enough to each other.
std::optional<Rebalancing> Rebalance(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
