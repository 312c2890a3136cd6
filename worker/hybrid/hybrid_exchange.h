// SPDX-License-Identifier: Apache-2.0
//
// Synchronous SGD with linear layers split across groups of workers (worker/hybrid/README.md).
//
// While it lives, the network trains those layers with the kernels of split_linear.h. Gradients of
// slices are averaged between the groups and all others among all workers, bucket by bucket as in
// allreduce-layerwise. Every worker keeps the whole arena, but once it has updated its own slices,
// those of the others are stale in it. Settle() gathers their weights, GatherState() their
// optimizer state, and GatherOnLeaving() both.
//
// Source: Das et al., "Distributed Deep Learning Using Synchronous Stochastic Gradient Descent",
// arXiv 1602.06709.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_HYBRID_HYBRID_EXCHANGE_H_
#define GOSSIPGRAD_WORKER_HYBRID_HYBRID_EXCHANGE_H_

#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "worker/exchange/average/needs_all.h"
#include "worker/hybrid/hybrid_layout.h"
#include "worker/nn/network.h"
#include "worker/train/phase_timer.h"

namespace gg {

// layout.split is not empty, context.device uses host memory and update_range is set. `network` and
// `phases` must outlive the exchange. Errors: no memory; the device refuses a slice.
absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeHybridExchange(ExchangeContext context,
                                                                     HybridLayout layout,
                                                                     Network& network,
                                                                     PhaseTimer& phases);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_HYBRID_HYBRID_EXCHANGE_H_
