// SPDX-License-Identifier: Apache-2.0
//
// gossip-grad with fresh partners (docs/algorithms/gossip-grad.md#fresh-partners). A step has three
// messages for each bucket and partner (worker/exchange/fresh/codec.h):
//
//   weights   leave at BeginStep   are kept until the update comes
//   moments   leave at BeginStep   are mixed before the bucket's update
//   update    leaves after that    is mixed together with the weights, by EndStep
//
// Nothing is open between two steps. With several partners, a message goes to the second as soon as
// the first's has come, and the result is that of mixing with them in turn. All members wait for
// their messages in the same order, which rules out a deadlock.
//
// The moments go to the partners of the step before. With those of this step, the update would
// reach the same replicas again, and not new ones.
//
// A partner whose weights of a bucket were late or refused has its update of that bucket skipped.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_

#include <memory>

#include "absl/status/statusor.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2. kResourceExhausted: no memory for the messages.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeFreshGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_FRESH_GOSSIP_H_
