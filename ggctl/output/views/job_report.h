// SPDX-License-Identifier: Apache-2.0
//
// All that is known of a job as one HTML file, to read, keep and hand on. Thread-safety: pure function.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_REPORT_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_REPORT_H_

#include <string>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

struct JobReport {
  gossipgrad::v1::Job job;
  gossipgrad::v1::JobHistory history;  // empty: none was kept
  std::string origin;                  // how the page was made, a sentence
};

std::string ReportToHtml(const JobReport& report);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_REPORT_H_
