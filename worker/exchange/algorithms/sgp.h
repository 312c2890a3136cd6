// SPDX-License-Identifier: Apache-2.0
//
// Stochastic gradient push: each step, every worker pushes half of its model to the partner that the
// schedule names, and takes in what has been pushed to it. worker/exchange/algorithms/README.md#sgp.
//
// Push-sum: a worker holds a numerator x and a weight w (1 at first) and computes gradients at
// z = x / w. Between steps the arena holds z; from GradientReady to EndStep it holds x.
//
//   GradientReady  x <- x - v                                           x = w z
//   EndStep        push (x / 2, w / 2) to send_to, keep the other half
//   take in        x <- x + x_s ; w <- w + w_s ; z = x / w              for each push (x_s, w_s)
//
// overlap          taken in at    waits for
// none, layerwise  EndStep        the push of this round of recv_from
// step             BeginStep      the push of a round spec.staleness_bound (0 = 1) before the last
//
// Weights: with d pushes of each worker under way all are 2 / (2 + d) before a push, since
// w + d w / 2 = 1. They vary with the delays. With d at most B (spec.staleness_bound with overlap step,
// else 0) nothing may come for B steps, which halves a weight B times; what comes then may be the half
// of a partner that has just been through the same, 2^-(B + 1), and B steps without anything follow
// again: 2^-(2 B + 1). Who has less, or less than 1/2 when the push that it waited for has not come, is
// not served within the bound, and keeps its push for now, which is counted: the updates of a worker
// that trains on alone become twice as large, not more.
//
// What is waited for comes within deadline_seconds or is taken in later, whenever it comes; so does
// what came for a round that this worker has not reached. A push that could not be sent is taken
// back. So sum x / sum w, over the workers and what is under way, moves as if nobody had pushed
// anything, however late messages are. A push travels as z and w / 2; with an encoding as Q(z), and
// 2 z - Q(z) stays. Momentum stays local.
//
// A push tells how much weight its sender has pushed to us by then, so that a later one shows what is
// missing. Transports promise order (transport.h), so that it has been lost; should it only have been
// overtaken, it may still come for a few rounds. Then our own model stands in for it (share_ledger.h).
//
// Source: Assran, Loizou, Ballas, Rabbat, "Stochastic Gradient Push for Distributed Deep Learning",
// arXiv 1811.10792.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SGP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SGP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/rule.h"

namespace gg {

// context.size >= 2, group set.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeSgp(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SGP_H_
