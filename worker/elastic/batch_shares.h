// SPDX-License-Identifier: Apache-2.0
//
// Batches in proportion to the speed of the workers (spec.exchange.proportional_batches), so that all finish a step
// together: each worker measures how fast it trains, all tell each other, and each computes everybody's batch size by
// itself. Thread-safety: ShareBatches is a pure function; SpeedTable is for one
// thread, except Abort.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_BATCH_SHARES_H_
#define GOSSIPGRAD_WORKER_ELASTIC_BATCH_SHARES_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/clock.h"
#include "kernels/device.h"
#include "worker/collective/blocking_mean.h"
#include "worker/transport/transport.h"

namespace gg {

// Sizes by rank in proportion to the speeds: `batch_size` on the average, each at least `least`, which the network decides
// (core/spec/model_needs.h). Speeds count in thousandths of a sample per second, at least one and at most a
// billion samples. kInvalidArgument: a speed that is no number, a batch size below `least`.
absl::StatusOr<std::vector<int64_t>> ShareBatches(absl::Span<const float> speeds,
                                                  int64_t batch_size, int64_t least);

// One collective in which every worker learns everybody's value, the same bits everywhere.
class SpeedTable {
 public:
  // Borrowed; memory of a collective that failed lives until the group lets go of it.
  SpeedTable(Device& device, PeerGroup& group, Clock& clock)
      : device_(device), group_(group), clock_(clock) {}

  // Once, before the first step. By rank. kDeadlineExceeded and kUnavailable name the missing worker; or the status of
  // Abort.
  absl::StatusOr<std::vector<float>> Run(double own, absl::Time deadline);
  // From any thread; the first reason counts.
  void Abort(const absl::Status& why) { mean_.Abort(why); }

 private:
  Device& device_;
  PeerGroup& group_;
  Clock& clock_;
  BlockingMean mean_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_BATCH_SHARES_H_
