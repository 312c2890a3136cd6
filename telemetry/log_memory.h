// SPDX-License-Identifier: Apache-2.0
//
// The last lines of a process's log, as many as fit into a number of bytes, for those who ask for them later (`ggctl logs`). Each line has a
// number, so that a reader goes on where it was and learns how many it has missed.
// Thread-safety: thread-safe; nothing waits for a reader.
#ifndef GOSSIPGRAD_TELEMETRY_LOG_MEMORY_H_
#define GOSSIPGRAD_TELEMETRY_LOG_MEMORY_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/sync.h"
#include "telemetry/logging.h"

namespace gg {

struct LogRecord {
  absl::Time time;
  LogLevel level = LogLevel::kInfo;
  std::string message;
  std::vector<std::pair<std::string, std::string>> fields;
};

// Which lines a reader wants.
struct LogFilter {
  std::string job_id = "";  // those with this field `job`, and those without any; "" = all
  absl::Time since = absl::InfinitePast();
};

class LogMemory {
 public:
  explicit LogMemory(size_t bytes) : bytes_(bytes) {}

  // For LoggerOptions::keep. Returns the line as it is kept.
  LogRecord Keep(LogLevel level, absl::string_view message, LogFields fields);

  // The number of the first of the last `tail` lines that are wanted.
  uint64_t StartOf(const LogFilter& filter, size_t tail) const;

  struct Part {
    std::vector<LogRecord> lines;
    uint64_t next = 0;  // where to go on
    uint64_t lost = 0;  // lines from the start on that are not kept any more
    bool more = false;  // there are lines after these
  };
  // From number `start` on, about `most_bytes` of them.
  Part Read(const LogFilter& filter, uint64_t start, size_t most_bytes) const;

 private:
  const size_t bytes_;
  mutable Mutex mu_;
  std::deque<LogRecord> lines_ ABSL_GUARDED_BY(mu_);
  uint64_t first_ ABSL_GUARDED_BY(mu_) = 0;  // number of lines_.front()
  size_t size_ ABSL_GUARDED_BY(mu_) = 0;     // bytes of all
};

}  // namespace gg

#endif  // GOSSIPGRAD_TELEMETRY_LOG_MEMORY_H_
