// SPDX-License-Identifier: Apache-2.0
//
// The model that a departing worker saves for its successor, for a job without checkpoints
// (coordinator/README.md#rolling-restarts). It is a checkpoint in ROOT/JOB_ID. An empty ROOT holds
// nothing. Thread-safety: the functions are thread-safe; SavedModel is for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_SAVED_MODEL_H_
#define GOSSIPGRAD_WORKER_JOB_SAVED_MODEL_H_

#include <cstdint>
#include <string>
#include <vector>

#include "core/spec/job_spec.h"
#include "worker/job/job_checkpoints.h"
#include "worker/job/job_parts.h"

namespace gg {

// ROOT: under the first of the two directories that is writable; "" if neither is.
std::string SavedModelsRoot(const std::string& job_files, const std::string& cache_dir);
// Ids of the jobs whose model is completely written.
std::vector<std::string> SavedJobs(const std::string& root);
// Ignores an id that is not among SavedJobs.
void DeleteSavedModel(const std::string& root, const std::string& job_id);

class SavedModel {
 public:
  // Borrows what `parts` borrows. parts.saved_models must not be empty.
  SavedModel(const JobParts& parts, const std::string& job_id, const JobSpec& spec,
             const WorkloadFacts& facts);

  // Writes on the caller's thread, and reports no checkpoint to the coordinator.
  JobCheckpoints& checkpoints() { return checkpoints_; }

 private:
  const JobParts parts_;
  const JobSpec spec_;
  JobCheckpoints checkpoints_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_SAVED_MODEL_H_
