// SPDX-License-Identifier: Apache-2.0
//
// Trains alone and, after every spec.period-th step (0 = ceil(log2 p)), puts the mean over all workers in the
// place of weights, optimizer state and buffers; the step waits for it.
// worker/exchange/algorithms/README.md#periodic-average.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PERIODIC_AVERAGE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PERIODIC_AVERAGE_H_

#include <memory>

#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"

namespace gg {

// context.size >= 2, group set. kInvalidArgument: an encoding, and an optimizer with second moments.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakePeriodicAverage(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_PERIODIC_AVERAGE_H_
