// SPDX-License-Identifier: Apache-2.0
#include "files/job_logs.h"

#include <fcntl.h>

#include <algorithm>
#include <system_error>

#include "absl/strings/numbers.h"
#include "core/status.h"
#include "files/artifact.h"
#include "files/tree.h"
#include "gossipgrad/v1/log.pb.h"
#include "platform/file.h"

namespace gg {

absl::Status JobLogs::Append(const std::string& job_id, const std::string& worker_id,
                             const std::string& lines) {
  gossipgrad::v1::LogSegment segment;
  gossipgrad::v1::LogSegment::Batch& batch = *segment.add_batches();
  batch.set_worker_id(worker_id);
  batch.set_lines(lines);
  const std::string bytes = segment.SerializeAsString();
  if (bytes.size() > kSegmentBytes) return absl::InvalidArgumentError("too many lines at once");
  // Logs may take half of what uploads leave free for the job store.
  std::error_code unknown;
  const std::filesystem::space_info disk = std::filesystem::space(jobs_.parent_path(), unknown);
  if (!unknown && disk.available < std::min<uintmax_t>(512 << 20, disk.capacity / 20))
    return absl::ResourceExhaustedError("the coordinator's disk is nearly full");

  MutexLock lock(&mu_);
  OpenSegment& last = open_[job_id];
  if (bytes.size() > last.room) last = BeginSegment(job_id);
  const size_t room = std::exchange(last.room, 0);  // Nothing may follow a failed write.
  const std::string path = DirectoryOf(job_id) / std::to_string(last.number);
  const Descriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (file.get() < 0) return FileError("write", path);
  GG_RETURN_IF_ERROR(platform::WriteFully(file.get(), bytes, path));
  last.room = room - bytes.size();
  return absl::OkStatus();
}

JobLogs::OpenSegment JobLogs::BeginSegment(const std::string& job_id) const {
  std::error_code ignored;  // The write reports it.
  std::filesystem::create_directories(DirectoryOf(job_id), ignored);
  const std::vector<uint32_t> segments = Segments(job_id);
  if (segments.size() >= kMaxJobBytes / kSegmentBytes)
    std::filesystem::remove(DirectoryOf(job_id) / std::to_string(segments[1]), ignored);
  return {segments.empty() ? 0 : segments.back() + 1, kSegmentBytes};
}

std::vector<uint32_t> JobLogs::Segments(const std::string& job_id) const {
  std::vector<uint32_t> segments;
  for (const std::filesystem::path& file : ChildrenOf(DirectoryOf(job_id))) {
    if (uint32_t number = 0; absl::SimpleAtoi(file.filename().string(), &number))
      segments.push_back(number);
  }
  std::ranges::sort(segments);
  return segments;
}

std::string JobLogs::Read(const std::string& job_id, uint32_t segment) const {
  return platform::ReadFile(DirectoryOf(job_id) / std::to_string(segment), kSegmentBytes)
      .value_or("");
}

void JobLogs::Forget(const std::string& job_id) {
  MutexLock lock(&mu_);
  open_.erase(job_id);
}

}  // namespace gg
