// SPDX-License-Identifier: Apache-2.0
//
// Fresh gossip in a view that does not wait for its stragglers (docs/protocols.md#no-wait-gossip).
// The punctual members, which have a full share of the samples, stay in lock step with each other
// (fresh_gossip.h). A straggler sends requests to any member, and nobody waits for those
// (no_wait_gossip.h). Both kinds of exchange keep the sum of the replicas.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PUNCTUAL_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PUNCTUAL_GOSSIP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// For every member of such a view, in which at least two are punctual. `schedule` is that of all
// members. Errors as MakeFreshGossip and ScheduleOf.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakePunctualGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PUNCTUAL_GOSSIP_H_
