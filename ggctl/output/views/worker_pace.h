// SPDX-License-Identifier: Apache-2.0
//
// Where the time of a step goes and who is slow, from the pace of the workers that a history keeps.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_

#include <limits>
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

// The coordinator's figure at each point of a history. NaN: the worker was not there.
std::vector<double> SlownessOf(const gossipgrad::v1::WorkerTrack& worker, int points);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_WORKER_PACE_H_
