// SPDX-License-Identifier: Apache-2.0
//
// What stands for the distance between partners (ExchangeStats::partner_distance) where a worker
// meets the mean of all models, or their centre, and no single partner. Of p models whose mean
// square distance from their mean is d, two are sqrt(2 p / (p - 1) d) apart in the root mean square;
// the coordinator takes that factor off again (coordinator/state/lifecycle/results.h).
//
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_DISTANCE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_DISTANCE_H_

namespace gg {

// The squared distance between two of `size` >= 2 models that are all as far from their mean as one
// at the squared distance `from_mean` is.
inline double SquaredBetweenModels(double from_mean, int size) {
  const double p = size;
  return from_mean * 2 * p / (p - 1);
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_MEAN_DISTANCE_H_
