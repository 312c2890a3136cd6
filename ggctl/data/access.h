// SPDX-License-Identifier: Apache-2.0
//
// Opens a data set as a worker on this machine would, with the same cache, so that an index built
// here also serves the workers.
// Thread-safety: functions of their arguments, the file system and the environment.
// Errors: those of OpenData.
#ifndef GOSSIPGRAD_GGCTL_DATA_ACCESS_H_
#define GOSSIPGRAD_GGCTL_DATA_ACCESS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// A URL as it is; anything else as an absolute path.
std::string AbsoluteDataPath(const std::string& path);

// The first of `path` and `test_path` that is a URL or names nothing on this machine; "" if none.
std::string AbsentDataPath(const DataSpec& data);

// `has_run`: the job has checkpoints of its own. kDeadlineExceeded: it took longer than `timeout`.
absl::StatusOr<OpenedData> OpenDataOfJob(const JobSpec& job,
                                         absl::Duration timeout = absl::InfiniteDuration(),
                                         bool has_run = false);

// There is no loss to go by, so the task `auto` is the most plausible one. On success `data` has
// the format that was found and, for IDX, the classes.
absl::StatusOr<OpenedData> OpenDataWithoutJob(DataSpec& data, uint64_t seed);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_ACCESS_H_
