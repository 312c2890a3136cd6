// SPDX-License-Identifier: Apache-2.0
//
// Says which job a directory below a worker's `jobs` belongs to. It is named for its job, except that
// a restarted DDP job takes over the path of its first job (core/spec/first_job.h).
// Thread-safety: pure functions but for the files, which several workers may share.
#ifndef GOSSIPGRAD_WORKER_DAEMON_JOB_DIRECTORY_H_
#define GOSSIPGRAD_WORKER_DAEMON_JOB_DIRECTORY_H_

#include <filesystem>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "core/descriptor.h"

namespace gg {

// Returns the id of the job whose files the directory has.
std::string JobOfDirectory(const std::filesystem::path& directory);

// Returns where a `path` that the job of this directory has used lies now.
std::string PathAfterMove(const std::filesystem::path& directory, const std::string& path);

// Makes the directory that of `job_id`. Another job's files move aside under a new name, as soon as
// no worker holds them. Until then it waits, for as long as `may_continue` allows.
absl::Status ClaimJobDirectory(const std::filesystem::path& directory, const std::string& job_id,
                               const std::function<absl::Status()>& may_continue);

// Keeps other jobs from claiming the directory while the result lives.
Descriptor HoldJobDirectory(const std::filesystem::path& directory);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_JOB_DIRECTORY_H_
