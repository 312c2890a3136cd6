// SPDX-License-Identifier: Apache-2.0
//
// The step behind an average (docs/algorithms/outer-optimizers.md). With x the average, y the slow weights,
// u the outer momentum, r = spec.outer_learning_rate and b = spec.outer_momentum:
//   d = y - x;  u = b u + d;  y -= r (d + b u) (nesterov) or r u (heavy-ball);  x = y.
// y and u are the arena's (slow_weights, outer_momentum), so they outlast the view.
//
// Thread-safety: thread-compatible; works on context.stream and does not wait for it.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_OUTER_OPTIMIZER_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_OUTER_OPTIMIZER_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "worker/exchange/average/resting_weights.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/messaging/fragments.h"

namespace gg {

class OuterOptimizer {
 public:
  // Keeps a reference to `context`, which must outlive this.
  explicit OuterOptimizer(const ExchangeContext& context) : context_(context), resting_(context) {}

  // Otherwise Begin and Step do nothing.
  bool enabled() const { return context_.spec.outer_optimizer != "none"; }

  // Before the first step of a view; idempotent. A replica without outer state gets y = its weights, u = 0.
  absl::Status Begin();
  // The live weights of `fragment` hold an average: takes the outer step there. After Begin.
  // `stepped` runs while they hold y, before resting weights are put back.
  absl::Status Step(Fragment fragment, absl::FunctionRef<absl::Status()> stepped = absl::OkStatus);
  RestingWeights& resting() { return resting_; }

 private:
  const ExchangeContext& context_;
  RestingWeights resting_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_OUTER_OPTIMIZER_H_
