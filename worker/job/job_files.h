// SPDX-License-Identifier: Apache-2.0
//
// Which files a job may name. A job comes from somebody else than the worker's owner, and what it names is read and written with
// the rights of the worker.
// Thread-safety: a pure function but for the links on the disk.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_FILES_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_FILES_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "core/spec/job_spec.h"

namespace gg {

// kPermissionDenied names the first field of `spec` whose path does not lie in `folder`, links and ".." followed. An empty
// `folder` allows all files, and `job_directories` are always allowed. URLs must begin with one of `url_prefixes`, unless that and `folder` are both empty.
absl::Status CheckJobFiles(const JobSpec& spec, const std::string& folder,
                           const std::vector<std::string>& url_prefixes = {},
                           const std::string& job_directories = "");

// If the job has an archive, makes its relative paths count from where that is unpacked. The paths
// of core/spec/keeping.h lie in that directory of any job.
JobSpec InJobDirectory(JobSpec spec, const std::string& job_directories, const std::string& job_id);

// The directory of the job's checkpoints.
std::string RunDirectory(const JobSpec& spec, const std::string& job_id);
// A script's later trainings each have a directory within that of the run.
std::string TrainingDirectory(const std::string& run, uint32_t training);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_FILES_H_
