// SPDX-License-Identifier: Apache-2.0
//
// Says where a DDP program is when it has taken no step for long, and ends it at the job's step timeout
// (docs/stops.md#stalls).
// Thread-safety: for the job thread, except OnErrorLine.
#ifndef GOSSIPGRAD_WORKER_DDP_STALL_WATCH_H_
#define GOSSIPGRAD_WORKER_DDP_STALL_WATCH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/sync.h"
#include "worker/job/job_parts.h"
#include "worker/script/process/process.h"

namespace gg {

class StallWatch {
 public:
  // The job outlives this. Time counts from here.
  explicit StallWatch(const DdpRequest& job) : job_(job) {}

  void OnStep(uint64_t steps);
  // Takes each line of the program's standard error, from any thread.
  void OnErrorLine(const std::string& line);
  // Call it often. kResourceExhausted: the step timeout has passed.
  absl::Status Check(const ScriptProcess& process);

 private:
  enum class Level : uint8_t { kQuiet, kNoted, kWarned };

  void Report(const ScriptProcess& process, absl::Duration silence, Level level);
  std::string StackOf(int pid);

  const DdpRequest& job_;
  uint64_t steps_ = 0;
  absl::Time stepped_ = job_.parts.clock->Now();
  absl::Duration longest_gap_;   // Between two steps.
  Level level_ = Level::kQuiet;  // Since the last step.

  Mutex mu_;
  std::optional<std::vector<std::string>> frames_
      ABSL_GUARDED_BY(mu_);  // While a stack is awaited.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_STALL_WATCH_H_
