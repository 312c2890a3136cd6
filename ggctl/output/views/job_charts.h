// SPDX-License-Identifier: Apache-2.0
//
// The charts of a job's report. Positions and marks are in seconds since the job's start.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_

#include <optional>
#include <vector>

#include "ggctl/report/chart.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Loss, accuracy, throughput and so on: those for which the job has a value. With an empty
// `history` they have one point per epoch.
std::vector<Chart> TrainingCharts(const gossipgrad::v1::Job& job,
                                  const gossipgrad::v1::JobHistory& history,
                                  const std::vector<Chart::Mark>& marks);

// Who was slow and when; none for fewer than two workers or points.
std::optional<Chart> StragglerChart(const gossipgrad::v1::Job& job,
                                    const gossipgrad::v1::JobHistory& history,
                                    const std::vector<Chart::Mark>& marks);

// Where the training time went; none before the job has a result.
std::optional<Chart> PhaseChart(const gossipgrad::v1::JobResult& result);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_
