// SPDX-License-Identifier: Apache-2.0
//
// Makes what a job trains. The only place where the daemon meets the kinds of workload.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_
#define GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/job/job_parts.h"
#include "worker/script/process/process.h"

namespace gg {

class WorkerTransfers;

class AttachedScript;

// How this worker runs scripts.
struct ScriptHost {
  bool allowed = false;
  std::vector<std::string> wrapper = {};
  std::map<std::string, std::string> environment = {};  // the worker's
  AttachedScript* attached = nullptr;  // takes the place of the job's command; outlives the jobs
  std::function<WorkerSignal()> worker_signal = nullptr;  // as in ScriptLaunch
  std::string host = {};                                  // at which other workers reach this one
  WorkerTransfers* transfers = nullptr;                   // for outputs and DDP checkpoints
  absl::Duration grace = absl::ZeroDuration();            // as in ScriptLaunch
  bool has_tls = false;                                   // as in DdpHost
  std::function<void(const std::string&)> on_site = nullptr;  // likewise
  HiddenPaths hidden = {};                                    // as in ScriptLaunch
};

// For a worker that runs no scripts.
absl::StatusOr<std::unique_ptr<Workload>> MakeWorkload(const WorkloadRequest& request);
absl::StatusOr<std::unique_ptr<Workload>> MakeWorkloadOn(const ScriptHost& host,
                                                         const WorkloadRequest& request);
absl::Status RunDdpOn(const ScriptHost& host, const DdpRequest& request);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_WORKLOADS_H_
