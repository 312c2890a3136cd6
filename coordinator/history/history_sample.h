// SPDX-License-Identifier: Apache-2.0
//
// A moment of a job's history, from what its members have reported.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_HISTORY_HISTORY_SAMPLE_H_
#define GOSSIPGRAD_COORDINATOR_HISTORY_HISTORY_SAMPLE_H_

#include <map>
#include <optional>
#include <string>

#include "coordinator/state/job.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Seconds of one of a worker's last steps; as in gossipgrad.v1.WorkerTrack.
struct StepPace {
  float step_seconds = 0;
  float data_seconds = 0;
  float wait_seconds = 0;
  float slowness = -1;  // a ratio; negative = not known
};

struct HistorySample {
  gossipgrad::v1::HistoryPoint point;
  std::map<std::string, StepPace> workers;  // by worker_id, as far as they have said it
};

// `progress` is what the members' reports come to (results.h), and the time of the sample. None while nobody has done a step.
// The shares of waiting are those of the last steps, as far as workers tell them; ggctl shows those of the run so far.
std::optional<HistorySample> SampleOf(const Job& job, const JobProgress& progress);

// The history of a job that is over and has none but its curve: a point for each epoch.
gossipgrad::v1::JobHistory HistoryOfCurve(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_HISTORY_HISTORY_SAMPLE_H_
