// SPDX-License-Identifier: Apache-2.0
//
// What `ggctl wait --for` waits for: a state of a job, or a number that it reaches.
// Thread-safety: values.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CONDITION_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CONDITION_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// True of a job that has come so far. A job that is past "running", and well, has been running.
using JobCondition = std::function<bool(const gossipgrad::v1::Job&)>;

// "complete", "over", a state such as "running", or "loss<0.1", "accuracy>=0.9", "epoch>3", "step>=1000".
// kInvalidArgument: nothing of that kind.
absl::StatusOr<JobCondition> ParseJobCondition(const std::string& text);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_CONDITION_H_
