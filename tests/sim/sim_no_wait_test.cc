// SPDX-License-Identifier: Apache-2.0
// gossip-grad out of lock step, in a simulated cluster: delays, a slow worker, one that freezes.
#include <algorithm>
#include <cmath>
#include <vector>

#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"

namespace gg {
namespace {

// No gradients: only the exchange moves the models.
SimScenario StillWithoutWaits(int size, uint64_t steps) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = steps;
  scenario.model.no_wait = true;
  scenario.model.blocks = {70, 200, 3, 130};
  scenario.model.curvature = 0;
  scenario.model.noise = false;
  return scenario;
}

// Rank r is r further than rank 0 in every parameter.
void SetApart(SimCluster& cluster, int size) {
  for (Rank r = 0; r < size; ++r) {
    for (const size_t i : cluster.worker(r).ParameterOffsets()) {
      cluster.worker(r).arena().weights()[i] = 1 + static_cast<float>(r);
    }
  }
}

double FurthestFrom(double value, SimCluster& cluster, int size) {
  double furthest = 0;
  for (Rank r = 0; r < size; ++r) {
    for (const size_t i : cluster.worker(r).ParameterOffsets()) {
      furthest = std::max(furthest, std::abs(cluster.worker(r).arena().weights()[i] - value));
    }
  }
  return furthest;
}

TEST(NoWaitGossipSim, KeepsTheMeanWhateverTheDelayAndEncoding) {
  for (const char* encoding : {"fp32", "bf16", "int8"}) {
    for (const int size : {2, 3, 8}) {
      for (const int fragments : {1, 3}) {
        SimScenario scenario = StillWithoutWaits(size, 60);
        scenario.spec.encoding = encoding;
        scenario.spec.fragments = fragments;
        scenario.network = {.seed = 7, .max_delay = absl::Milliseconds(35)};
        SimCluster cluster(scenario);
        SetApart(cluster, size);
        ASSERT_TRUE(cluster.Run().ok());
        for (Rank r = 0; r < size; ++r) EXPECT_TRUE(cluster.average_status(r).ok());
        EXPECT_LT(FurthestFrom((size + 1) / 2.0, cluster, size), 1e-5)
            << encoding << " " << size << " " << fragments;
      }
    }
  }
}

TEST(NoWaitGossipSim, ReachesConsensusAlsoWhereMessagesTakeManySteps) {
  for (const int size : {2, 3, 4, 8, 16}) {
    for (const int delay_ms : {1, 30, 100}) {
      for (const int fragments : {1, 2}) {
        SimScenario scenario = StillWithoutWaits(size, 100 + 12 * static_cast<uint64_t>(delay_ms));
        scenario.spec.fragments = fragments;
        scenario.network = {.seed = 3, .max_delay = absl::Milliseconds(delay_ms)};
        SimCluster cluster(scenario);
        SetApart(cluster, size);
        ASSERT_TRUE(cluster.RunSteps(0, scenario.steps).ok());
        EXPECT_LT(FurthestFrom((size + 1) / 2.0, cluster, size), 0.01)
            << size << " workers, " << delay_ms << " ms, " << fragments << " fragments";
      }
    }
  }
}

TEST(NoWaitGossipSim, SendsAsManyBytesAsLockStep) {
  SimScenario scenario = StillWithoutWaits(4, 400);
  scenario.spec.fragments = 2;
  scenario.spec.period = 2;
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  double sent = 0;
  for (Rank r = 0; r < 4; ++r) sent += static_cast<double>(cluster.stats(r).bytes_sent);
  const auto model = static_cast<double>(cluster.worker(0).arena().size() * sizeof(float));
  EXPECT_NEAR(sent / (4 * 400), model / 4, 0.03 * model / 4);
}

TEST(NoWaitGossipSim, OthersKeepMixingAndNeverWaitBesideASlowWorker) {
  SimScenario scenario = StillWithoutWaits(4, 200);
  scenario.compute = [](Rank rank, uint64_t) { return absl::Milliseconds(rank == 2 ? 50 : 10); };
  SimCluster cluster(scenario);
  SetApart(cluster, 4);
  ASSERT_TRUE(cluster.Run().ok());
  for (const Rank r : {0, 1, 3}) {
    EXPECT_EQ(cluster.stats(r).waited, absl::ZeroDuration());
    EXPECT_GT(cluster.stats(r).exchanges_done, 150u);
    EXPECT_TRUE(cluster.worker(r).incidents().empty());
  }
  EXPECT_LT(FurthestFrom(2.5, cluster, 4), 1e-5);
}

TEST(NoWaitGossipSim, AModelBeyondTheStalenessBoundIsReplacedAndPullsNobodyBack) {
  for (const int64_t bound : {20, 1000}) {
    SimScenario scenario = StillWithoutWaits(4, 300);
    scenario.spec.staleness_bound = bound;
    scenario.compute = [](Rank rank, uint64_t step) {
      return absl::Milliseconds(rank == 3 && step == 0 ? 2000 : 10);
    };
    SimCluster cluster(scenario);
    const auto set = [&](int workers, float value) {
      for (Rank r = 0; r < workers; ++r) {
        for (const size_t i : cluster.worker(r).ParameterOffsets()) {
          cluster.worker(r).arena().weights()[i] = value;
        }
      }
    };
    set(4, 1);
    // What the others learn while it is frozen.
    cluster.clock().After(absl::Seconds(1), [&] { set(3, 5); });
    ASSERT_TRUE(cluster.Run().ok());
    const bool replaced = bound == 20;
    EXPECT_LT(FurthestFrom(replaced ? 5 : 4, cluster, 4), 1e-5);
    EXPECT_EQ(cluster.worker(3).metrics().counter(CounterId::kGossipSkipped, "stale") > 0,
              replaced);
  }
}

TEST(NoWaitGossipSim, ADeadPartnerStopsNobody) {
  SimScenario scenario = StillWithoutWaits(4, 200);
  SimCluster cluster(scenario);
  cluster.clock().After(absl::Milliseconds(100), [&] { cluster.network().Kill(1); });
  ASSERT_TRUE(cluster.Run().ok());
  for (const Rank r : {0, 2, 3}) {
    EXPECT_EQ(cluster.steps_done(r), 200u);
    EXPECT_GT(cluster.stats(r).exchanges_done, 150u);
    EXPECT_NE(cluster.average_status(r).message().find("rank 1"), absl::string_view::npos);
  }
}

}  // namespace
}  // namespace gg
