// SPDX-License-Identifier: Apache-2.0
//
// Trains alone and, after every spec.period-th step (0 = 8), puts the mean over all workers in the place of
// what spec.payload names, and of the buffers; the step waits for it. Before the epoch
// spec.local_from_epoch after every step (post-local SGD). worker/exchange/algorithms/README.md#local-sgd.
// With spec.fragments the weights are averaged one fragment at a time, and with spec.outer_optimizer an
// outer step follows (Streaming DiLoCo and DiLoCo, docs/algorithms/outer-optimizers.md).
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_SGD_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_SGD_H_

#include <memory>

#include "absl/status/statusor.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/rule.h"

namespace gg {

// context.size >= 2, group set. kInvalidArgument: payload gradients, which is not a model;
// fragments that do not fit the period, the payload or local_from_epoch.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeLocalSgd(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_SGD_H_
