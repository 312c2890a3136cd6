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
// A fragment holds the weights, and their momentum if the job sends that to late partners. Workers may take
// different numbers of steps.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// How often a worker sends a request. Where all do so every second period, each sends as many
// messages as in lock step.
enum class Requests { kNone, kEveryPeriod, kEverySecondPeriod };

// context.size >= 2, group set. kInvalidArgument: an unknown encoding.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeNoWaitGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule, Requests requests);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NO_WAIT_GOSSIP_H_
