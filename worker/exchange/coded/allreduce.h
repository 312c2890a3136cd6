// SPDX-License-Identifier: Apache-2.0
//
// allreduce with a coded encoding. Gradients leave during the backward pass, and all blocks are
// updated at the end of the step. The host does the coding, in a copy of the gradients.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_CODED_ALLREDUCE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_CODED_ALLREDUCE_H_

#include <memory>

#include "worker/exchange/exchange.h"

namespace gg {

// The context has a group of at least two members. kResourceExhausted: no memory.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeCodedAllReduce(ExchangeContext context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_CODED_ALLREDUCE_H_
