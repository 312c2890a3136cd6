// SPDX-License-Identifier: Apache-2.0
//
// Decides what `ggctl apply` does, so that any number of calls, at once or in turn, make one job.
// Thread-safety: for the main thread.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_APPLIED_JOB_H_
#define GOSSIPGRAD_GGCTL_CLIENT_APPLIED_JOB_H_

#include <optional>
#include <string>

#include "core/spec/job_spec.h"
#include "ggctl/client/client.h"

namespace gg {

struct ApplyPlan {
  std::optional<gossipgrad::v1::Job> existing;  // If set, there is nothing to submit.
  JobSpec spec;            // It has the label by which later calls find the job.
  std::string request_id;  // It is equal for all callers who see the same cluster.
  std::string replaces;    // The id of a job to cancel first, or "".
};

// Compares `spec` with the newest job of its name, by `key`, or by their settings if that is empty.
// It changes nothing. It waits for the coordinator, and for the workers of a job that a new key
// replaces to leave, for up to the client's timeout. `on_wait` gets the reason before each pause,
// and its error ends the wait. kAlreadyExists: another job holds the name.
absl::StatusOr<ApplyPlan> PlanApply(JobClient& client, const JobSpec& spec, const std::string& key,
                                    absl::FunctionRef<absl::Status(const absl::Status&)> on_wait);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_APPLIED_JOB_H_
