// SPDX-License-Identifier: Apache-2.0
//
// What a worker fetches from the coordinator before a job begins.
// Thread-safety: pure functions but for the files, which several workers may share.
#ifndef GOSSIPGRAD_WORKER_DAEMON_DOWNLOADS_H_
#define GOSSIPGRAD_WORKER_DAEMON_DOWNLOADS_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>
#include "absl/status/status.h"
#include "core/spec/job_spec.h"
#include "files/client.h"

namespace gg {

// Unpacks the job's archive into its directory, unless an earlier start has done so.
absl::Status InstallArchive(const FileClientOptions& options, const std::string& job_directory);

// For a job without an archive: files that exist at the first call count as part of its input.
absl::Status MarkJobStart(const std::string& job_directory);

// Returns when the job's archive and set-up were in place, as Unix time by the disk's clock, or 0.
int64_t InputNanosIn(const std::string& job_directory);
// Returns the present time by that clock. Whatever is written afterwards is newer.
int64_t MarkJoin(const std::string& job_directory);
// Call it at each start. Returns the times from each earlier MarkJoin until the start after it.
std::vector<std::pair<int64_t, int64_t>> NoteEarlierStarts(const std::string& job_directory);
// Returns a plain name that the directory of this job has on no other disk.
std::string OriginOf(const std::string& job_directory);

// Whether the file exists, and did not come with the job's archive or set-up.
bool IsWrittenByJob(const std::string& path, const std::string& job_directory);

// Deletes the directories of jobs that the coordinator has forgotten: at once if the disk has under
// 10 GiB or a tenth free, and otherwise a week after they began here.
void CollectJobDirectories(const FileClientOptions& options, const std::string& job_directories);

// The name of the newest checkpoint here that the job could begin with; "" = none.
std::string NewestLocalCheckpoint(const JobSpec& spec, const std::string& job_id);

// Puts the uploads of job `source` where the job of options.access looks for them. If the newest
// fails, it tries an older one, and still returns the error.
absl::Status FetchCheckpoint(const FileClientOptions& options, const JobSpec& spec,
                             const std::string& source);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_DOWNLOADS_H_
