// SPDX-License-Identifier: Apache-2.0
//
// The logs that a coordinator keeps: for each job the first segment and the newest ones
// (coordinator/store/README.md#files).
// Thread-safety: thread-safe. Append syncs nothing, and waits for no transfer.
#ifndef GOSSIPGRAD_FILES_JOB_LOGS_H_
#define GOSSIPGRAD_FILES_JOB_LOGS_H_

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "core/sync.h"

namespace gg {

class JobLogs {
 public:
  static constexpr size_t kSegmentBytes = 256 << 10;
  static constexpr size_t kMaxJobBytes = 16 << 20;

  // `jobs` has a directory for each job.
  explicit JobLogs(std::filesystem::path jobs) : jobs_(std::move(jobs)) {}

  // `lines` are those of a gossipgrad.v1.JobLog. kResourceExhausted: the disk is nearly full.
  absl::Status Append(const std::string& job_id, const std::string& worker_id,
                      const std::string& lines);
  // Returns their numbers in ascending order.
  std::vector<uint32_t> Segments(const std::string& job_id) const;
  // Returns "" for a segment that is not there.
  std::string Read(const std::string& job_id, uint32_t segment) const;
  // Frees the memory of a job whose directory is deleted.
  void Forget(const std::string& job_id);

 private:
  // Each process begins a segment of its own, because a crash may have cut the last one.
  struct OpenSegment {
    uint32_t number = 0;
    size_t room = 0;  // In bytes.
  };

  std::filesystem::path DirectoryOf(const std::string& job_id) const {
    return jobs_ / job_id / "log";
  }
  OpenSegment BeginSegment(const std::string& job_id) const;

  const std::filesystem::path jobs_;
  Mutex mu_;
  std::map<std::string, OpenSegment> open_ ABSL_GUARDED_BY(mu_);  // By job id.
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_JOB_LOGS_H_
