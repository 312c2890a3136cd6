// SPDX-License-Identifier: Apache-2.0
//
// Several algorithms on several numbers of workers, and the choice among them.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_SIMULATION_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_SIMULATION_H_

#include <cstdint>
#include <string>
#include <vector>

#include "ggctl/simulator/cluster.h"
#include "ggctl/simulator/methods.h"

namespace gg::simulator {

struct Skipped {
  std::string algorithm;
  int workers = 0;
  std::string reason;
};

struct Simulation {
  uint64_t seed = 0;
  std::vector<Prediction> results;  // by workers, then in the order of the request
  std::vector<Skipped> skipped;     // what cannot run
};

// Without `algorithms`: all but none. Without `workers`: the powers of two below the cluster's size,
// and that size. Repetitions count once.
Simulation Simulate(const Cluster& cluster, std::vector<std::string> algorithms,
                    std::vector<int> workers, uint64_t seed);

// Of the results within 3 % of the most samples per second, the one with the fewest workers, and
// then the one that keeps its replicas closest. Never none, or a saturated one; nullptr if that
// leaves nothing.
const Prediction* Fastest(const Simulation& simulation, bool every_step_only);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_SIMULATION_H_
