// SPDX-License-Identifier: Apache-2.0
//
// The mean of large replicas, through a buffer of constant size. Each value is summed in the same
// order as in one BlockingMean of the whole. After a failure, some pieces are the mean and the others
// the replica's own; nothing changes if a replica is not finite.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_PIECEWISE_MEAN_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_PIECEWISE_MEAN_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "worker/arena/param_arena.h"
#include "worker/collective/blocking_mean.h"

namespace gg {

// The same on all members. Only for scripts, whose workers are all of one release.
bool AveragesInPieces(Device& device, const ParamArena& arena);

struct PiecewiseMean {
  // Replaces `parts`, of which the first is the weights, and returns how far those have moved.
  // DivergedError, kAborted: this replica, or another, is not finite. Else as BlockingMean::Run.
  absl::StatusOr<double> Run(const std::vector<Flat>& parts, BlockingMean::Outcome& outcome) const;

  BlockingMean& mean;
  Device& device;  // uses host memory
  PeerGroup& group;
  Clock& clock;
  uint64_t number;         // of the collective
  absl::Duration timeout;  // of each piece
  WaitWhile wait = WaitWhile::kAnyTransfer;
  double weight = 1;                           // as ExchangeContext; with 0, the parts are not read
  std::optional<double> share = std::nullopt;  // as ReplicaAverage
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_PIECEWISE_MEAN_H_
