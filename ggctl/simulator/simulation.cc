// SPDX-License-Identifier: Apache-2.0
#include "ggctl/simulator/simulation.h"
#include "core/spec/exchange/algorithms.h"

#include <algorithm>
#include <utility>

namespace gg::simulator {
namespace {

constexpr double kAsFast = 0.97;

}  // namespace

Simulation Simulate(const Cluster& cluster, std::vector<std::string> algorithms,
                    std::vector<int> workers, uint64_t seed) {
  if (algorithms.empty()) {
    algorithms = SimulatedAlgorithms();
    std::erase(algorithms, "none");
  }
  if (workers.empty()) {
    const auto all =
        static_cast<int>(cluster.global_batch > 0 ? std::min(cluster.workers, cluster.global_batch)
                                                  : cluster.workers);
    for (int size = 2; size < all; size *= 2) workers.push_back(size);
    workers.push_back(all);
  }
  std::ranges::sort(workers);
  workers.erase(std::unique(workers.begin(), workers.end()), workers.end());

  Simulation simulation;
  simulation.seed = seed;
  for (const int size : workers) {
    for (auto algorithm = algorithms.begin(); algorithm != algorithms.end(); ++algorithm) {
      if (std::find(algorithms.begin(), algorithm, *algorithm) != algorithm) continue;
      absl::StatusOr<Prediction> result = Predict(cluster, *algorithm, size, seed);
      if (result.ok()) {
        simulation.results.push_back(*std::move(result));
      } else {
        simulation.skipped.push_back({*algorithm, size, std::string(result.status().message())});
      }
    }
  }
  return simulation;
}

const Prediction* Fastest(const Simulation& simulation, bool every_step_only) {
  std::vector<const Prediction*> candidates;
  double most = 0;
  for (const Prediction& result : simulation.results) {
    if (AlgorithmOf(result.algorithm).peers == Algorithm::Peers::kNone || result.saturated)
      continue;
    if (every_step_only && !result.every_step) continue;
    candidates.push_back(&result);
    most = std::max(most, result.samples_per_second());
  }
  std::erase_if(candidates, [&](const Prediction* result) {
    return result->samples_per_second() < kAsFast * most;
  });
  if (candidates.empty()) return nullptr;
  const std::vector<std::string> order = SimulatedAlgorithms();
  return std::ranges::min(candidates, {}, [&](const Prediction* result) {
    return std::pair(result->workers, std::ranges::find(order, result->algorithm) - order.begin());
  });
}

}  // namespace gg::simulator
