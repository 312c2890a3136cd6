// SPDX-License-Identifier: Apache-2.0
//
// Keeps the results of a script's calls before its loop (gossipgrad.v1.Prepared) in the manifests of
// its checkpoints, so that a resumed script agrees on the same seeds and names again.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_JOB_SET_UP_RESULTS_H_
#define GOSSIPGRAD_WORKER_JOB_SET_UP_RESULTS_H_

#include <string>

#include "core/spec/job_spec.h"

namespace gg {

// Returns their key in Recipe::settings. Another job has the same key only if it runs the same
// upload with the same command and variables, since an agreed value may stem from any of those.
std::string SetUpResultsKey(const JobSpec& spec, const std::string& job_id);

// Returns those of the newest checkpoint that this worker sees, or "".
std::string StoredSetUpResults(const JobSpec& spec, const std::string& job_id);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_SET_UP_RESULTS_H_
