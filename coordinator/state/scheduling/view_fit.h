// SPDX-License-Identifier: Apache-2.0
//
// Whether workers can run a job together, as far as it can be known before they try: their labels may have to form groups, and a
// job that demands RDMA needs it on all of them. The workers would refuse the same, each for itself and after loading its data.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_VIEW_FIT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_VIEW_FIT_H_

#include <vector>

#include "absl/status/status.h"
#include "coordinator/state/job.h"

namespace gg {

struct ViewFit {
  absl::Status status;  // names the field of the specification and what is wrong with which worker
  bool one_group = false;  // the groups that the labels form are a single one
};

ViewFit CheckMembers(const JobSpec& spec, const std::vector<WorkerInfo>& members);

// The same for a running job that newcomers could join. Some schedules exist for certain numbers of workers only: nobody joins who
// would end them. (After a loss the workers go on with another schedule, worker/exchange/schedule_of.h.)
absl::Status CheckNewMembers(const JobSpec& spec, const std::vector<WorkerInfo>& members);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_VIEW_FIT_H_
