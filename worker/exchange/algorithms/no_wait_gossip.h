// SPDX-License-Identifier: Apache-2.0
//
// gossip-grad out of lock step (docs/protocols.md#no-wait-gossip). A worker sends a fragment x of its
// weights to its partner of the schedule, and trains on. When its next step begins, the partner adds
// d = (x - y) / 2 to its own y and answers with d, which the first subtracts when it comes. So x + y
// does not change, whatever the delay and the encoding.
//
// Each fragment has a version: the steps that have gone into it, averaged along with its values. If
// two versions differ by more than the staleness bound, the newer values replace the older.
//
// The payload is always the weights, and workers may take different numbers of steps.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2, group set. kInvalidArgument: an unknown encoding.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeNoWaitGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_
