// SPDX-License-Identifier: Apache-2.0
//
// One exchange algorithm on one number of workers: what it sends, when it waits, and what a failure
// costs it. ggctl/simulator/README.md#the-model has the rules and what they leave out.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_METHODS_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_METHODS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/simulator/cluster.h"

namespace gg::simulator {

struct Prediction {
  std::string algorithm;
  int workers = 1;
  double step_seconds = 0;      // the mean over a long run, failures included
  double compute_seconds = 0;   // of a healthy worker alone, for its share of the samples
  double samples_per_step = 0;  // of all workers
  double bytes_per_step = 0, messages_per_step = 0;  // sent by a worker, on average
  double failure_share = 0;                          // of the time
  int group_size = 0;                                // hybrid only
  bool every_step = false;  // every step waits for an exchange of the whole model
  bool saturated = false;   // the links cannot carry the method, which then skips exchanges

  double efficiency() const { return compute_seconds / step_seconds; }
  double speedup() const { return workers * efficiency(); }
  double samples_per_second() const { return samples_per_step / step_seconds; }
};

// All values of exchange.algorithm, from the one that keeps replicas closest to `none`.
std::vector<std::string> SimulatedAlgorithms();

// 1 <= workers <= kMaxSimulatedWorkers. kInvalidArgument: an unknown algorithm, or one that cannot
// run with the cluster's settings or on so many workers.
absl::StatusOr<Prediction> Predict(const Cluster& cluster, const std::string& algorithm,
                                   int workers, uint64_t seed);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_METHODS_H_
