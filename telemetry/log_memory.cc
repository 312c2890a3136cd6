// SPDX-License-Identifier: Apache-2.0
#include "telemetry/log_memory.h"

#include <algorithm>

#include "absl/time/clock.h"

namespace gg {
namespace {

// What a line takes, about.
size_t SizeOf(const LogRecord& line) {
  size_t size = sizeof line + line.message.size();
  for (const auto& [key, value] : line.fields)
    size += sizeof(std::pair<std::string, std::string>) + key.size() + value.size();
  return size;
}

bool Matches(const LogFilter& filter, const LogRecord& line) {
  if (line.time < filter.since) return false;
  if (filter.job_id.empty()) return true;
  const auto job = std::find_if(line.fields.begin(), line.fields.end(),
                                [](const auto& field) { return field.first == "job"; });
  return job == line.fields.end() || job->second == filter.job_id;
}

}  // namespace

LogRecord LogMemory::Keep(LogLevel level, absl::string_view message, LogFields fields) {
  LogRecord line{absl::Now(), level, std::string(message), {}};
  for (const auto& [key, value] : fields) line.fields.emplace_back(std::string(key), value);
  const size_t size = SizeOf(line);
  MutexLock lock(&mu_);
  lines_.push_back(line);
  size_ += size;
  while (size_ > bytes_ && lines_.size() > 1) {
    size_ -= SizeOf(lines_.front());
    lines_.pop_front();
    ++first_;
  }
  return line;
}

uint64_t LogMemory::StartOf(const LogFilter& filter, size_t tail) const {
  MutexLock lock(&mu_);
  size_t at = lines_.size();
  for (size_t found = 0; at > 0 && found < tail; --at) {
    if (Matches(filter, lines_[at - 1])) ++found;
  }
  return first_ + at;
}

LogMemory::Part LogMemory::Read(const LogFilter& filter, uint64_t start, size_t most_bytes) const {
  Part part;
  MutexLock lock(&mu_);
  part.lost = first_ - std::min(start, first_);
  size_t at = std::max(start, first_) - first_;
  for (size_t size = 0; at < lines_.size() && size < most_bytes; ++at) {
    if (!Matches(filter, lines_[at])) continue;
    size += SizeOf(lines_[at]);
    part.lines.push_back(lines_[at]);
  }
  part.next = first_ + at;
  part.more = at < lines_.size();
  return part;
}

}  // namespace gg
