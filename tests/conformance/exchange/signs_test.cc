// SPDX-License-Identifier: Apache-2.0
// sign-mean on threads, with a model so large that owners work beside their training threads.
// tests/sim has the rule itself.
#include <cmath>
#include <vector>

#include "gtest/gtest.h"
#include "tests/support/sim_threads.h"

namespace gg::signs_test {
namespace {

constexpr int kWorkers = 3;

// Each worker's weights after the final average. Two share a site, and so have a gateway.
std::vector<std::vector<float>> Train(const char* algorithm, uint64_t steps) {
  SimModel model;
  model.blocks = {70, 3, 300, 1 << 20};
  model.curvature = 0.2;
  model.noise = false;
  ExchangeSpec spec;
  spec.algorithm = algorithm;
  spec.deadline_seconds = 60;
  spec.adaptive_deadline = false;
  ThreadCluster cluster(model, spec, kWorkers, {{0, "east:0"}, {1, "east:1"}, {2, "west:0"}});
  cluster.Train(0, steps);
  std::vector<std::vector<float>> weights(kWorkers);
  cluster.Run([&](Rank r) {
    const absl::Time deadline = RealClock().Now() + absl::Seconds(60);
    EXPECT_EQ(cluster.worker(r).exchange().AverageReplicas(deadline).status(), absl::OkStatus());
    weights[r] = cluster.worker(r).Weights();
  });
  return weights;
}

double Distance(const std::vector<float>& a, const std::vector<float>& b) {
  double squared = 0;
  for (size_t i = 0; i < a.size(); ++i) squared += (a[i] - b[i]) * (a[i] - b[i]);
  return std::sqrt(squared);
}

TEST(SignMeanThreads, EndsNearAllReduceWithTheSameBitsOnAllWorkersAndInEachRun) {
  constexpr uint64_t kSteps = 6;
  const auto ours = Train("sign-mean", kSteps);
  for (const auto& weights : ours) EXPECT_TRUE(weights == ours[0]);
  EXPECT_TRUE(Train("sign-mean", kSteps) == ours);
  const std::vector<float> wanted = Train("allreduce", kSteps)[0];
  EXPECT_LT(Distance(ours[0], wanted), 0.2 * Distance(Train("allreduce", 0)[0], wanted));
}

}  // namespace
}  // namespace gg::signs_test
