// SPDX-License-Identifier: Apache-2.0
//
// When a worker writes to its control stream. In a small cluster, reports go at once and heartbeats
// at their interval. In a large one (Registered.report_seconds), Progress reports are merged and
// take the place of the heartbeat, so a training worker sends one message per interval.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_CONTROL_REPORT_PACER_H_
#define GOSSIPGRAD_WORKER_CONTROL_REPORT_PACER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

// Registered.report_seconds within sane bounds; zero = reports are not held.
absl::Duration ReportInterval(const gossipgrad::v1::Registered& registered);

class ReportPacer {
 public:
  // With each Registered, and before anything else.
  void Follow(const gossipgrad::v1::Registered& registered);

  // What to write now that the worker says `message`, in order. Only Progress is ever held, and no
  // other message overtakes it.
  std::vector<gossipgrad::v1::WorkerMessage> Say(gossipgrad::v1::WorkerMessage message);

  // When to write Beat().
  absl::Time due() const { return last_beat_ + interval_; }
  gossipgrad::v1::WorkerMessage Beat(absl::Time now);

 private:
  absl::Duration interval_;
  bool holds_ = false;
  absl::Time last_beat_ = absl::InfinitePast();
  uint64_t sequence_ = 0;
  std::optional<gossipgrad::v1::WorkerMessage> held_;  // a Progress
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CONTROL_REPORT_PACER_H_
