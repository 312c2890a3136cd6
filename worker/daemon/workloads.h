// SPDX-License-Identifier: Apache-2.0
//
// Makes what a job trains. The only place where the daemon meets the kinds of workload.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_
#define GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_

#include <memory>

#include "absl/status/statusor.h"
#include "worker/job/job_parts.h"

namespace gg {

absl::StatusOr<std::unique_ptr<Workload>> MakeWorkload(const WorkloadRequest& request);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_
