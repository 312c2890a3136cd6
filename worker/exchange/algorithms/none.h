// SPDX-License-Identifier: Apache-2.0
//
// No exchange: every worker trains its own replica with plain SGD, updated as soon as a gradient is
// ready. With average_every the replicas are averaged exactly from time to time (local SGD). Every
// algorithm is this one when there is a single worker, so that it equals sequential training bit
// for bit, unless the job has an outer optimizer: its steps are still taken.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NONE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NONE_H_

#include <memory>

#include "worker/exchange/exchange.h"

namespace gg {

std::unique_ptr<ExchangeStrategy> MakeNoExchange(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_NONE_H_
