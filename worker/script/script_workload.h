// SPDX-License-Identifier: Apache-2.0
//
// A user's program as a Workload (worker/script/README.md#script-jobs).
// Errors: as in session.h. Thread-safety: as Workload.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_WORKLOAD_H_
#define GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_WORKLOAD_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "worker/script/process/process.h"
#include "worker/train/workload.h"

namespace gg {

// Borrowed parts must outlive the workload.
struct ScriptOptions {
  JobSpec spec;
  Device* device = nullptr;  // computes in host memory
  MetricSink* metrics = nullptr;
  Rank rank = 0;  // in the first view
  int size = 1;
  uint64_t view = 0;
  bool joins = false;          // a job that is running
  PeerGroup* group = nullptr;  // of the first view, while the workload is made; null: none
  std::function<absl::Status()> may_continue;          // an error when the job is stopped
  std::function<absl::Status()> may_wait_for_members;  // as in WorkloadRequest
  std::string cache_dir = {};                          // "" = none
  bool resumes = false;                                // these two are as in WorkloadRequest
  std::string set_up_results = {};
};

// Returns when the script has declared its model and asks for its first step.
absl::StatusOr<std::unique_ptr<Workload>> MakeScriptWorkload(
    ScriptOptions options, std::unique_ptr<ScriptProcess> process);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_SCRIPT_WORKLOAD_H_
