// SPDX-License-Identifier: Apache-2.0
//
// Makes the anchors of sign-mean equal on all members, and verifies that by checksums. Only where
// they differ, and the weights do too, does an exact mean of the weights cross the links.
// Errors: as BlockingMean::Run; DivergedError or kAborted if this replica or another is not finite.
// Thread-safety: for the job thread, except Abort.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ANCHORS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ANCHORS_H_

#include <cstdint>
#include <vector>

#include "worker/collective/blocking_mean.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/signs/replica.h"

namespace gg {

class SignAnchors {
 public:
  // Both must outlive this.
  SignAnchors(const ExchangeContext& context, SignReplica& replica)
      : context_(context), replica_(replica) {}

  // All members call these in the same order. `timeout` is on silence.
  // Also forgets drift and messages. Returns the anchor's norm.
  absl::StatusOr<double> Align(absl::Duration timeout, ExchangeStats& stats);
  // Replaces `parts` of the arena by their mean, in which this replica counts `weight` times.
  absl::Status Average(const std::vector<Flat>& parts, float weight, absl::Duration timeout,
                       ExchangeStats& stats);
  absl::Status AwaitAll(absl::Duration timeout, ExchangeStats& stats);

  void Abort(const absl::Status& why) { mean_.Abort(why); }

 private:
  struct Comparison {
    std::vector<BlockRange> apart;
    double norm = 0;   // of the own anchor
    float weight = 1;  // of this replica in a mean
  };

  absl::StatusOr<Comparison> Compare(absl::Duration timeout, ExchangeStats& stats);
  absl::Status RunMean(absl::Duration timeout, ExchangeStats& stats);

  const ExchangeContext& context_;
  SignReplica& replica_;
  BlockingMean mean_;
  uint64_t number_ = kCollectivesPerStep;  // of the next collective
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ANCHORS_H_
