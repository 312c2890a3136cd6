// SPDX-License-Identifier: Apache-2.0
//
// Trains alone while the mean of the models at the start of a period of spec.period steps (0 = 5) is
// computed; at its end x <- mean + (x - own start). Momentum stays local.
// worker/exchange/algorithms/README.md#cocod.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_COCOD_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_COCOD_H_

#include <memory>

#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2, group set.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeCocod(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_COCOD_H_
