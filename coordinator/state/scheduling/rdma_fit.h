// SPDX-License-Identifier: Apache-2.0
//
// What the coordinator can know of a job that demands RDMA before its workers do. The rest (address families, the network between
// them) they find out themselves.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_RDMA_FIT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_RDMA_FIT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "coordinator/state/job.h"

namespace gg {

bool DemandsRdma(const JobSpec& spec);
bool HasRdma(const WorkerInfo& worker);

// kFailedPrecondition: these cannot all exchange over RDMA; names the first worker that cannot, and the remedy. One worker alone
// exchanges with nobody.
absl::Status CheckRdma(const std::vector<WorkerInfo>& members);

// Of a job that takes RDMA where it can be had: why none of its workers has it. "": one has, and tells of those without it; or all are on
// one host, where nobody expects it; or the job asks for another way; or no worker gives a reason.
std::string WhyNobodyHasRdma(const JobSpec& spec, const std::vector<WorkerInfo>& members);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_RDMA_FIT_H_
