// SPDX-License-Identifier: Apache-2.0
//
// Keeps the rate of the workers' messages bounded. Beyond kMaxUnpacedWorkers, each is told to send
// one message per report interval, which grows with their number, and the lease grows with that.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_REPORT_RATE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_REPORT_RATE_H_

#include <cstddef>

#include "absl/time/time.h"
#include "coordinator/state/cluster_state.h"

namespace gg {

inline constexpr size_t kMaxUnpacedWorkers = 500;

// What Registered grants.
struct Grant {
  absl::Duration lease;
  absl::Duration heartbeat;        // stays as configured
  absl::Duration report_interval;  // zero = reports are not held
};

class ReportRate {
 public:
  explicit ReportRate(const ClusterOptions& configured) : configured_(configured) {}

  // True if grant() has changed: all workers are to be told.
  bool Update(size_t workers, absl::Time now);
  Grant grant() const;
  // To decide by. A lease that shrinks stays long until all workers have had time to hear of it.
  ClusterOptions options() const;

 private:
  const ClusterOptions configured_;
  absl::Duration granted_;   // report interval
  absl::Duration enforced_;  // at least as long
  absl::Time enforced_until_ = absl::InfinitePast();
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_REPORT_RATE_H_
