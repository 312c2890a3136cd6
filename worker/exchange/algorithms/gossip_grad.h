// SPDX-License-Identifier: Apache-2.0
//
// GossipGraD: each step, one partner to send to and one to receive from (core/schedule). See
// worker/exchange/algorithms/README.md for the rules and worker/exchange/README.md#the-exchange for the choices.
//
// payload    overlap    shared at         partner's part mixed at      block updated at
// weights*   none       EndStep           EndStep                      GradientReady
//            layerwise  unit complete     next BlockNeeded or Settle   GradientReady
//            step       BeginStep         next BeginStep or Settle (d) GradientReady
// gradients  none       EndStep           EndStep                      EndStep, mixed
//            layerwise  unit complete     next BlockNeeded or Settle   there, mixed
//            step       unit complete     unit complete next step (d)  there, mixed
//
// weights*: weights, or weights-momentum where fresh_gossip.h does not apply.
// unit complete: its last GradientReady. (d): as half the
// difference to what was sent in the same exchange, which keeps the whole of the local update.
// With an encoding (worker/wire) every mix has form (d), of what both sides have decoded: so that
// rounding moves no mean of the models. worker/wire/README.md.
//
// When the job streams, the buckets are fragments and one travels in each period, in form (d):
//
// layerwise, step     BeginStep of a period's first step  the next exchange, an average or Settle
// none                EndStep of a period's first step    at once
// NoLoCo              EndStep of a period's last step     at once; the outer step follows
//
// With ExchangePlan::partners above 1, EndStep mixes what is open, and then exchanges the same buckets
// with the schedule's next partners, one after another.
//
// A round (health/rounds.h) decides buckets, partners and tag, so workers that skip rounds still
// agree on them. The schedule advances when every bucket has had its turn.
//
// A worker whom the schedule gives nobody to send to or to receive from leaves that half of the step
// out; what is updated, and when, does not change.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_GOSSIP_GRAD_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_GOSSIP_GRAD_H_

#include <memory>

#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2, group set. kResourceExhausted: no memory for the messages.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeGossipGrad(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

// Where a view begins in the sequence of exchanges, whose n-th carries fragment n % `fragments` to
// the partners of step n / `fragments`. Drawn from the view's seed: if every checkpoint interval
// began at 0, short ones would never reach the later fragments and partners.
uint64_t FirstStreamedExchange(uint64_t seed, uint64_t fragments, const PartnerSchedule& schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_GOSSIP_GRAD_H_
