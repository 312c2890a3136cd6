// SPDX-License-Identifier: Apache-2.0
//
// The mean of all replicas, one step late and for about two bits a parameter. After its update, a
// worker sends each owner the signs of its lead over a common anchor; the owners answer with the
// signs of the mean while the next step computes. docs/algorithms/sign-mean.md.
//
// A member that is late is left out of an answer. A lost owner or message ends the view: the next
// BeginStep fails with kUnavailable, and the next view's Enter repairs the anchors.
//
// AverageReplicas is Unite: the optimizer's state stays with each worker.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SIGN_MEAN_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SIGN_MEAN_H_

#include <memory>

#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2, group set. kResourceExhausted: no memory for the anchor.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeSignMean(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_SIGN_MEAN_H_
