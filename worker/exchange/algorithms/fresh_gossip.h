// SPDX-License-Identifier: Apache-2.0
//
// gossip-grad with fresh partners (docs/algorithms/gossip-grad.md#fresh-partners): after an update,
// a bucket's weights are mixed before the next forward pass uses them, and its momentum before the
// next update. The two travel in messages of their own, the weights first.
//
// With several partners, a parcel goes to the second as soon as it is mixed with the first's. So
// the partners are served at once, with different parcels, and the result is that of mixing with
// them in turn. All members wait for their parcels in the same order, which rules out a deadlock.
//
// A partner whose weights of a bucket were not mixed, because they were late or refused, has its
// momentum of that bucket skipped too.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2.
// kResourceExhausted: no memory for the messages.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeFreshGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_
