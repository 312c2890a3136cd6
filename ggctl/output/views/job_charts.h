// SPDX-License-Identifier: Apache-2.0
//
// The course of a job as charts over the time since its start, for ggctl/report.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_

#include <string>
#include <vector>

#include "ggctl/report/svg.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Something that happened while the job ran, told apart in the charts.
struct CourseEvent {
  double seconds = 0;  // since the start
  std::string label;
  bool warning = false;
};

// Loss, accuracy, throughput and so on, those of which the job has any value. `history` may be empty: then they are of the epochs of a
// job that is over. None when nothing is known.
std::vector<std::string> CourseFigures(const gossipgrad::v1::Job& job,
                                       const gossipgrad::v1::JobHistory& history,
                                       const std::vector<CourseEvent>& events);

// Who was slow and when; "" for fewer than two workers or points.
std::string StragglerFigure(const gossipgrad::v1::Job& job,
                            const gossipgrad::v1::JobHistory& history,
                            const std::vector<CourseEvent>& events);

// Where the time of the whole training went; "" before the job has a result.
std::string PhaseFigure(const gossipgrad::v1::JobResult& result);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CHARTS_H_
