// SPDX-License-Identifier: Apache-2.0
//
// What the settings of gossip and sign-mean cost in quality, as the steps that reach all-reduce's loss. An estimate,
// fitted to docs/benchmarks/quality.md#prices. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_PRICE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_PRICE_H_

#include "core/spec/job_spec.h"

namespace gg {

// As a multiple of all-reduce's `total_steps`; at least 1. `workers` >= 2.
double StepsToLoss(const ExchangeSpec& exchange, int workers, double total_steps);

// The same price as the nats by which a run ends above all-reduce's loss if it takes no extra
// steps. `steps_to_loss` is a result of StepsToLoss.
double LossGap(double steps_to_loss);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_PRICE_H_
