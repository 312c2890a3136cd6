// SPDX-License-Identifier: Apache-2.0
//
// Chooses the shares of a view (ExchangeTuning::shares). docs/slow-jobs.md#stragglers.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "coordinator/state/job.h"
#include "coordinator/state/tuning/step_times.h"

namespace gg {

// Returns the member's recent samples per second of its own time, or 0 if they are not known.
double SpeedOf(const JobMember& member);

// Returns whether the job's spec lets the coordinator give shares and set members aside.
bool SharesBySpeed(const Job& job);

// Returns the job's tuning for a view of `members`. Each keeps its share. A worker that returns gets
// the share of its former speed, and any other the median. A view of one has no shares.
ExchangeTuning CarriedTuning(const Job& job, const std::vector<const WorkerInfo*>& members);

// All vectors are by rank.
struct ShareChange {
  std::vector<int64_t> shares;  // Empty for equal ones.
  std::vector<int64_t> samples;
  std::vector<double> speeds;  // Samples per own second.
  double gain = 0;             // 0.1 for a tenth more samples per second.
};
// Returns nothing while the present shares should stay.
std::optional<ShareChange> BetterShares(const Job& job, const StepTimes& times);

// Returns whether an order could not bring new shares at the end of a loop whose length a script
// relies on, because that end is too far or too near.
bool AreSharesHeld(const Job& job);

// Returns the seconds until the last member is done at its recent pace; infinite if not known.
double SecondsLeft(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_SHARES_H_
