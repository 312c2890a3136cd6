// SPDX-License-Identifier: Apache-2.0
//
// What a worker takes from one view of its job to the next, and into checkpoints, beside the
// workload's own state. A joining worker's holds Standing::OfNewcomer and nothing else.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_TRAIN_TRAINING_STATE_H_
#define GOSSIPGRAD_WORKER_TRAIN_TRAINING_STATE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "worker/elastic/standing.h"
#include "worker/exchange/exchange.h"
#include "worker/samples/trade_stats.h"
#include "worker/samples/unshared_samples.h"
#include "worker/train/phase_timer.h"
#include "worker/train/reporter.h"

namespace gg {

struct TrainingState {
  Standing standing = {};  // its own, for the muster
  uint64_t step = 0;       // of the run, where the last view was left
  // The rest is the next trainer's: sums since the run began.
  uint64_t samples = 0;
  ExchangeStats exchange = {};
  TradeStats ring = {};
  PhaseTotals phases = {};
  absl::Duration evaluation = {};  // the longest of this replica on its slice
  float loss_scale = 0;            // of precision fp16; 0: the first one
  // The epoch at hand, and of it the sum over its steps so far, and how many.
  uint64_t epoch = 0;
  double epoch_loss = 0;
  uint64_t epoch_steps = 0;
  std::vector<EpochSummary> epochs = {};  // that are over, the newest at most
  std::string groups = {};                // what the user was last told of the groups of hybrid
  UnsharedSamples unshared = {};          // of standing.read, in the engine; in no checkpoint
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_TRAINING_STATE_H_
