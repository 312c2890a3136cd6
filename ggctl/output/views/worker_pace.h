// SPDX-License-Identifier: Apache-2.0
//
// Where the time of a step goes and who is slow, from the pace of the workers that a history keeps.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_

#include <limits>
#include <string>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Seconds of a step, mean over the workers that were there. NaN: nobody has told it.
struct StepParts {
  double compute = std::numeric_limits<double>::quiet_NaN();
  double data = std::numeric_limits<double>::quiet_NaN();  // waiting for own samples
  double wait = std::numeric_limits<double>::quiet_NaN();  // waiting for others
};
// One for each point of the history.
std::vector<StepParts> StepPartsOf(const gossipgrad::v1::JobHistory& history);

// For each worker, in their order there, and each point: its time for a step of its own over the median of all at that moment.
// NaN: it was not there.
using Slowness = std::vector<std::vector<double>>;
Slowness SlownessOf(const gossipgrad::v1::JobHistory& history);

struct SlowWorker {
  std::string worker_id;
  double factor = 1;   // times the median, in the middle of the time that is looked at
  std::string reason;  // what it is slow at: "computing" or "getting its samples"
};
inline constexpr double kSlowFactor = 1.25;
// Those from kSlowFactor on over the last `points` of the history, the slowest first.
std::vector<SlowWorker> SlowWorkers(const gossipgrad::v1::JobHistory& history, int points);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_
