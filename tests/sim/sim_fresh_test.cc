// SPDX-License-Identifier: Apache-2.0
// Gossip with fresh partners in a simulated cluster: its arithmetic, its waits, and its faults.
#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_oracle.h"

namespace gg {
namespace {

// Each block is a bucket, unless the model has only one, as a script's has.
SimScenario Fresh(int size, int64_t partners) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = 12;
  scenario.spec.payload = "weights-momentum";
  scenario.spec.partners = partners;
  scenario.spec.bucket_bytes = 0;
  scenario.spec.deadline_seconds = 1;
  scenario.model.blocks = {70, 200, 3, 130};
  scenario.average = false;
  return scenario;
}

double DistanceToOracle(SimCluster& cluster, const SimScenario& scenario) {
  const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
  SimOracle oracle(scenario.model, scenario.spec, scenario.size, offsets);
  for (uint64_t step = 0; step < scenario.steps; ++step) oracle.Step(step);
  const std::vector<std::vector<double>> expected = oracle.Settled();
  double furthest = 0;
  for (Rank rank = 0; rank < scenario.size; ++rank) {
    const std::vector<float> weights = cluster.worker(rank).Weights();
    for (size_t i = 0; i < offsets.size(); ++i) {
      furthest = std::max(furthest, std::abs(weights[offsets[i]] - expected[rank][i]));
    }
  }
  return furthest;
}

TEST(FreshGossipSim, FollowsTheFormulaWhateverTheTiming) {
  for (const int size : {2, 3, 9}) {
    for (const int64_t partners : {1, 2, 3}) {
      for (uint64_t seed = 1; seed <= 4; ++seed) {
        SimScenario scenario = Fresh(size, partners);
        if (seed == 3) scenario.spec.overlap = "none";
        if (seed == 4) scenario.model.blocks = {5000};  // These messages are paced.
        scenario.network.seed = seed;
        scenario.network.max_delay = absl::Milliseconds(40);
        scenario.network.rendezvous = seed % 2 == 0;
        scenario.compute = [seed](Rank rank, uint64_t step) {
          return absl::Milliseconds(5 + (7 * static_cast<uint64_t>(rank) + 5 * step + seed) % 30);
        };
        SimCluster cluster(scenario);
        ASSERT_TRUE(cluster.Run().ok());
        EXPECT_LT(DistanceToOracle(cluster, scenario), 1e-5)
            << size << " " << partners << " " << seed;
        for (Rank rank = 0; rank < size; ++rank)
          EXPECT_EQ(cluster.stats(rank).exchanges_skipped, 0u);
      }
    }
  }
}

// A partner that is asked about a round still owes its second message of it.
TEST(FreshGossipSim, WaitsForASecondPartnerThatIsWithinItsDeadline) {
  SimScenario scenario = Fresh(6, 2);
  scenario.compute = [](Rank rank, uint64_t step) {
    return absl::Milliseconds(step % 6 == static_cast<uint64_t>(rank) ? 400 : 10);
  };
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_LT(DistanceToOracle(cluster, scenario), 1e-5) << cluster.transcript();
}

TEST(FreshGossipSim, RoundedMessagesKeepTheMeanAndTheReplicasClose) {
  for (const char* encoding : {"int8", "bf16"}) {
    SimScenario scenario = Fresh(9, 2);
    scenario.model.curvature = 0;  // The gradients do not depend on the weights.
    SimCluster exact(scenario);
    scenario.spec.encoding = encoding;
    SimCluster rounded(scenario);
    ASSERT_TRUE(exact.Run().ok());
    ASSERT_TRUE(rounded.Run().ok());
    EXPECT_LT(rounded.stats(0).bytes_sent, 0.7 * exact.stats(0).bytes_sent);
    double exact_spread = 0;
    double rounded_spread = 0;
    for (const size_t i : exact.worker(0).ParameterOffsets()) {
      const double mean = scenario.model.MeanAfter(scenario.steps, scenario.size, i);
      double sum = 0;
      for (Rank rank = 0; rank < scenario.size; ++rank) {
        const double weight = rounded.worker(rank).arena().weights()[i];
        sum += weight;
        rounded_spread += std::pow(weight - mean, 2);
        exact_spread += std::pow(exact.worker(rank).arena().weights()[i] - mean, 2);
      }
      ASSERT_NEAR(sum / scenario.size, mean, 1e-5) << encoding;
    }
    EXPECT_LT(rounded_spread, 4 * exact_spread) << encoding;
  }
}

// Those who wait for it send their later messages late, but not too late.
TEST(FreshGossipSim, OnlyAFrozenWorkerIsBlamed) {
  SimScenario scenario = Fresh(9, 2);
  scenario.steps = 5;
  scenario.compute = [](Rank rank, uint64_t step) {
    return rank == 3 && step == 4 ? absl::Minutes(1) : absl::Milliseconds(10);
  };
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  int blames = 0;
  for (Rank rank = 0; rank < scenario.size; ++rank) {
    for (const PartnerIncident& incident : cluster.worker(rank).incidents()) {
      EXPECT_TRUE(rank == 3 || incident.partner == 3) << incident.detail;
      ++blames;
    }
  }
  EXPECT_GT(blames, 0);
}

TEST(FreshGossipSim, LostMessagesCostOnlyTheirMixes) {
  SimScenario scenario = Fresh(8, 2);
  scenario.steps = 60;
  scenario.spec.encoding = "int8";
  scenario.spec.deadline_seconds = 0.1;
  scenario.network.drop_share = 0.1;
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  for (Rank rank = 0; rank < 8; ++rank) {
    const ExchangeStats& stats = cluster.stats(rank);
    EXPECT_EQ(cluster.steps_done(rank), 60u);
    EXPECT_GT(stats.exchanges_skipped, 0u);
    EXPECT_GT(stats.exchanges_done, stats.exchanges_skipped) << rank;
  }
}

TEST(FreshGossipSim, TheMomentumOfRefusedWeightsIsNotMixed) {
  SimScenario scenario = Fresh(4, 1);
  scenario.steps = 2;
  scenario.model.curvature = 0;
  SimCluster cluster(scenario);
  for (const size_t i : cluster.worker(1).ParameterOffsets()) {
    cluster.worker(1).arena().weights()[i] = 1e20f;
    cluster.worker(1).arena().momentum()[i] = 1e10f;
  }
  ASSERT_TRUE(cluster.Run().ok());
  for (const Rank rank : {0, 2, 3}) {
    EXPECT_LT(std::ranges::max(cluster.worker(rank).Momentum()), 1) << rank;
    EXPECT_LT(std::ranges::max(cluster.worker(rank).Weights()), 10) << rank;
  }
}

}  // namespace
}  // namespace gg
