// SPDX-License-Identifier: Apache-2.0
//
// gossip-grad in lock step, with one exchange every max(1, spec.period) steps that carries one of
// spec.fragments fragments. docs/algorithms/gossip-grad.md#streaming.
//
//                     shared at                           mixed, by difference, at
// layerwise, step     BeginStep of a period's first step  the next exchange, an average or Settle
// none                EndStep of a period's first step    once
// NoLoCo              EndStep of a period's last step     once; the outer step follows
//
// A round (health/rounds.h) is one exchange and decides fragment, partners and tag, so workers that
// skip rounds still agree on them. The schedule advances when every fragment has had its turn:
// each fragment meets all of its partners.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_STREAMING_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_STREAMING_GOSSIP_H_

#include <cstdint>
#include <memory>

#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/rule.h"

namespace gg {

// Whether gossip-grad with this spec has fragments, a period, or an outer step behind each exchange.
bool NeedsStreamingGossip(const ExchangeSpec& spec);

// Where a view begins in the sequence of exchanges, whose n-th carries fragment n % `fragments` to
// the partners of step n / `fragments`. Drawn from the view's seed: if every checkpoint interval
// began at 0, short ones would never reach the later fragments and partners.
uint64_t FirstStreamedExchange(uint64_t seed, uint64_t fragments, const PartnerSchedule& schedule);

// context.size >= 2, group set. kInvalidArgument: the payload is gradients.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStreamingGossip(
    ExchangeContext context, ExchangeRule rule, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_STREAMING_GOSSIP_H_
