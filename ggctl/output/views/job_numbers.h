// SPDX-License-Identifier: Apache-2.0
//
// What a job has measured, by name, whichever workload it has. A script's numbers arrive by name; the
// engine's arrive in fields of their own, and get their names here. Thread-safety: pure function.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_NUMBERS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_NUMBERS_H_

#include <functional>
#include <string>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

struct JobNumber {
  std::string name, text;  // of the newest value
  // Its value at a point of the history, or NaN. Empty: it has no curve.
  std::function<double(const gossipgrad::v1::HistoryPoint&)> at = nullptr;
};

// The loss first, if there is one.
std::vector<JobNumber> NumbersOf(const gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_NUMBERS_H_
