// SPDX-License-Identifier: Apache-2.0
// sign-mean within one view. tests/sim/cluster takes it through changes of the members.
#include <algorithm>
#include <cmath>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "core/rng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"

namespace gg::sim_signs_test {
namespace {

using ::testing::HasSubstr;

constexpr size_t kLarge = 6000;  // the last tensor, and the only one that travels as signs

// The parameter is the number of sites, which take the ranks in turns.
class SignMeanSim : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Sites, SignMeanSim, testing::Values(1, 2));

// Each rank is pulled to a target of its own. That is linear, so the mean is all-reduce's model.
SimScenario Signs(int size, uint64_t steps, int sites = SignMeanSim::GetParam()) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = steps;
  scenario.spec.algorithm = "sign-mean";
  scenario.spec.deadline_seconds = 0.5;
  scenario.model.blocks = {70, 300, 3, kLarge};
  scenario.model.curvature = 0.05;
  scenario.model.noise = false;
  for (Rank r = 0; r < size; ++r) scenario.network.sites += static_cast<char>('a' + r % sites);
  return scenario;
}

Flat Large(SimCluster& cluster, Rank rank) {
  return cluster.worker(rank).arena().weights(3).first(kLarge);
}

double Rms(ConstFlat a, ConstFlat b) {
  double squared = 0;
  for (size_t i = 0; i < a.size(); ++i) squared += (a[i] - b[i]) * (a[i] - b[i]);
  return std::sqrt(squared / static_cast<double>(a.size()));
}

std::vector<float> Start(const SimScenario& scenario) {
  SimCluster cluster(scenario);
  return SimWorker::Values(Large(cluster, 0));
}

std::vector<float> AllReduce(SimScenario scenario) {
  scenario.spec = ExchangeSpec();
  scenario.spec.algorithm = "allreduce";
  scenario.compute = SimScenario().compute;
  SimCluster cluster(scenario);
  EXPECT_TRUE(cluster.Run().ok());
  return SimWorker::Values(Large(cluster, 0));
}

// Of rank 0's result, as a share of the way that all-reduce has come.
double Miss(SimCluster& cluster, const SimScenario& scenario) {
  for (Rank r = 0; r < scenario.size; ++r) {
    EXPECT_EQ(cluster.steps_done(r), scenario.steps) << cluster.transcript();
    EXPECT_EQ(cluster.average_status(r), absl::OkStatus());
  }
  const std::vector<float> wanted = AllReduce(scenario);
  return Rms(Large(cluster, 0), wanted) / Rms(Start(scenario), wanted);
}

// Each rank at once, between two steps.
void OnAll(SimCluster& cluster, int size, const std::function<void(SimWorker&)>& body) {
  std::vector<std::function<void()>> bodies;
  for (Rank r = 0; r < size; ++r) bodies.emplace_back([&, r] { body(cluster.worker(r)); });
  ASSERT_TRUE(cluster.clock().Run(std::move(bodies)).ok());
}

TEST_P(SignMeanSim, EndsWithAllReducesModelAndNeverWaits) {
  for (const auto& [size, fragments] : {std::pair{2, 1}, {5, 1}, {5, 3}, {18, 1}}) {
    SimScenario scenario = Signs(size, 60);
    scenario.spec.fragments = fragments;
    scenario.network.seed = 3;
    scenario.network.max_delay = absl::Milliseconds(2);
    SimCluster cluster(scenario);
    ASSERT_TRUE(cluster.RunSteps(0, 10).ok());
    const absl::Duration waited = cluster.stats(1).waited;
    ASSERT_TRUE(cluster.RunSteps(10, 50).ok());
    EXPECT_LE(cluster.stats(1).waited - waited, absl::Milliseconds(4));
    EXPECT_EQ(cluster.stats(1).exchanges_done, 59);
    OnAll(cluster, size, [&](SimWorker& worker) {
      EXPECT_TRUE(worker.exchange().AverageReplicas(cluster.clock().Now() + absl::Seconds(9)).ok());
    });
    EXPECT_LT(Miss(cluster, scenario), 0.06 * fragments) << size << " " << fragments;
  }
}

TEST(SignMeanTraffic, SendsLittleMoreThanTwoBitsAParameter) {
  SimScenario scenario = Signs(4, 12, 1);
  scenario.model.blocks = {64, 64, 64, 50000};
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.RunSteps(0, 4).ok());
  const uint64_t before = cluster.stats(0).bytes_sent;
  ASSERT_TRUE(cluster.RunSteps(4, 8).ok());
  const auto bits = static_cast<double>(cluster.stats(0).bytes_sent - before) / 50000;
  EXPECT_NEAR(bits, 2 * 0.75 * 1.2, 0.2);  // a quarter of each hop stays with the worker
}

TEST(SignMeanTraffic, BeyondTheBoundOnLinksOnlyOwnersTalkToAll) {
  SimCluster cluster(Signs(24, 3, 1));
  std::vector<std::set<Rank>> peers(24);
  cluster.network().on_send = [&](Rank from, Rank to, const Tag& tag, ConstBytes) {
    if (tag.channel == Channel::kExchange) peers[from].insert(to);
  };
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_EQ(std::ranges::count(peers, 23, &std::set<Rank>::size), 16);
  EXPECT_EQ(std::ranges::count(peers, 16, &std::set<Rank>::size), 8);
}

TEST(SignMeanTraffic, TheBitsThatLeaveASiteDoNotGrowWithItsWorkers) {
  for (const std::string sites : {"aab", "aaaabbbb", "aaaaaaaabbb", "abcabcabcabcabcabcabc"}) {
    SimScenario scenario = Signs(static_cast<int>(sites.size()), 12, 1);
    scenario.model.blocks = {64, 64, 64, 50000};
    scenario.network.sites = sites;
    SimCluster cluster(scenario);
    ASSERT_TRUE(cluster.RunSteps(0, 4).ok());
    size_t bytes = 0;
    cluster.network().on_send = [&](Rank from, Rank to, const Tag&, ConstBytes sent) {
      if (sites[from] == 'a' && sites[to] != 'a') bytes += sent.size();
    };
    ASSERT_TRUE(cluster.RunSteps(4, 8).ok());
    EXPECT_EQ(cluster.stats(0).exchanges_done, 11) << sites;
    EXPECT_LT(static_cast<double>(bytes) / 50000, 2.2) << sites;
  }
}

// Each rank has a target of its own. Without the guard, each of these but the first diverges.
TEST_P(SignMeanSim, IsStableWhereAllReduceIs) {
  for (const auto& [curvature, momentum] : std::vector<std::pair<float, float>>{
           {0.05, 0.9}, {1.9, 0}, {0.6, 0.9}, {1.5, 0.9}, {3.4, 0.9}}) {
    SimScenario scenario = Signs(4, 200);
    scenario.model.blocks = {70, 3, 3, kLarge};
    scenario.model.curvature = 0;
    scenario.average = false;
    SimCluster cluster(scenario);
    std::vector<std::vector<float>> velocities(
        4, std::vector<float>(cluster.worker(0).arena().size()));
    for (Rank r = 0; r < 4; ++r) {
      SimWorker& worker = cluster.worker(r);
      worker.after_block = [&, r, places = worker.ParameterOffsets(), c = curvature,
                            m = momentum](BlockIndex block) {
        for (const size_t i : block == 3 ? places : std::vector<size_t>()) {
          float& weight = worker.arena().weights()[i];
          const auto target = static_cast<float>((i * 7 + r * 13) % 17) / 170;
          weight -= velocities[r][i] = m * velocities[r][i] + c * (weight - target);
        }
      };
    }
    ASSERT_TRUE(cluster.Run().ok());
    ASSERT_EQ(cluster.steps_done(0), 200) << curvature << " " << momentum;
    const std::vector<float> weights = cluster.worker(0).Weights();
    EXPECT_LT(Rms(weights, std::vector<float>(weights.size(), 0.05f)), 0.15)
        << curvature << " " << momentum;
  }
}

// A batch passes the error of one value on to the gradients of the others, as noise.
TEST_P(SignMeanSim, IsStableWhereAFewValuesOfABlockHaveAHighCurvature) {
  SimScenario scenario = Signs(4, 200);
  scenario.model.curvature = 0;
  SimCluster cluster(scenario);
  for (Rank r = 0; r < 4; ++r) {
    cluster.worker(r).after_block = [&, r](BlockIndex block) {
      if (block != 3) return;
      Rng rng(r, "batch", cluster.steps_done(r));
      const Flat weights = Large(cluster, r);
      float error = 0;
      for (size_t i = 0; i < kLarge; ++i) {
        const bool is_sharp = i % 128 == 0;
        if (is_sharp) error = 0.01f + std::abs(weights[i]);
        const float noise = error * (static_cast<float>(rng.NextU64() % 201) - 100) / 5000;
        weights[i] -= (is_sharp ? 1.8f : 0.018f) * weights[i] + noise;
      }
    };
  }
  ASSERT_TRUE(cluster.Run().ok());
  ASSERT_EQ(cluster.steps_done(0), 200);
  const std::vector<float> bottom(kLarge);
  EXPECT_LT(Rms(Large(cluster, 0), bottom), 0.2 * Rms(Start(scenario), bottom));
}

TEST_P(SignMeanSim, ATensorThatIsClampedAboveZeroStaysPositive) {
  SimCluster cluster(Signs(3, 30));
  for (Rank r = 0; r < 3; ++r) {
    cluster.worker(r).after_block = [&, r](BlockIndex) {
      for (float& weight : Large(cluster, r)) weight = std::max(weight, 1e-6f);
    };
  }
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_EQ(cluster.worker(1).Weights(), cluster.worker(0).Weights());
  EXPECT_GT(std::ranges::min(Large(cluster, 0)), 0);
}

TEST_P(SignMeanSim, ASlowSwingOfHighMomentumDiesDown) {
  SimScenario scenario = Signs(8, 500);
  scenario.model.curvature = 0;
  SimCluster cluster(scenario);
  std::vector<std::vector<float>> velocities(8, std::vector<float>(kLarge));
  std::vector<float> bottom(kLarge);  // some values have much further to go than most
  for (size_t i = 0; i < kLarge; ++i) bottom[i] = std::log(static_cast<float>(1 + i % 97) / 40);
  for (Rank r = 0; r < 8; ++r) {
    cluster.worker(r).after_block = [&, r](BlockIndex block) {
      Rng rng(r, "batch", cluster.steps_done(r));
      const Flat weights = Large(cluster, r);
      for (size_t i = 0; block == 3 && i < kLarge; ++i) {
        const float target = bottom[i] + (static_cast<float>(rng.NextU64() % 201) - 100) / 500;
        weights[i] -= velocities[r][i] = 0.99f * velocities[r][i] + 0.01f * (weights[i] - target);
      }
    };
  }
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_LT(Rms(Large(cluster, 0), bottom), 0.3 * Rms(Start(scenario), bottom));
}

// Nobody applies the mask again, as in a script that gives zeros no gradient.
TEST_P(SignMeanSim, ValuesThatAllPruneOnceNeverLeaveZero) {
  for (const auto& [fragments, pruned_at] : {std::pair{1, 10u}, {1, 19u}, {3, 10u}, {3, 19u}}) {
    SimScenario scenario = Signs(3, 20);
    scenario.spec.fragments = fragments;
    scenario.model.curvature = 0;
    SimCluster cluster(scenario);
    const std::vector<size_t> places = cluster.worker(0).ParameterOffsets();
    for (Rank r = 0; r < 3; ++r) {
      cluster.worker(r).after_block = [&, r, at = pruned_at](BlockIndex block) {
        for (const size_t i : block == 3 ? places : std::vector<size_t>()) {
          float& weight = cluster.worker(r).arena().weights()[i];
          if (weight != 0) weight += 1e-3f * static_cast<float>((i * 7 + r * 13) % 17);
          if (i % 3 > 0 && cluster.steps_done(r) == at) weight = 0;
        }
      };
    }
    ASSERT_TRUE(cluster.Run().ok());
    for (const size_t i : places)
      ASSERT_EQ(cluster.worker(1).arena().weights()[i] == 0, i % 3 > 0) << i << " " << fragments;
  }
}

// As rare rows of an embedding that must not be negative.
TEST_P(SignMeanSim, AClampedValueFollowsTheOneWorkerThatTrainsIt) {
  SimScenario scenario = Signs(4, 100);
  scenario.model.curvature = 0;
  SimCluster cluster(scenario);
  for (Rank r = 0; r < 4; ++r) {
    cluster.worker(r).after_block = [&, r](BlockIndex block) {
      const Flat weights = Large(cluster, r);
      for (size_t i = 0; block == 3 && i < kLarge; ++i) {
        const bool trains = cluster.steps_done(r) >= 20 && static_cast<Rank>(i % 4) == r;
        weights[i] = std::max(0.0f, weights[i] + (trains ? 0.01f : 0));
      }
    };
  }
  ASSERT_TRUE(cluster.Run().ok());
  std::vector<float> wanted = Start(scenario);
  for (float& weight : wanted) weight = std::max(0.0f, weight) + 80 * 0.01f / 4;
  EXPECT_LT(Rms(Large(cluster, 0), wanted), 0.02);
}

TEST_P(SignMeanSim, FrozenValuesKeepTheirBitsAndPrunedOnesStayZero) {
  const SimScenario scenario = Signs(4, 80);
  const std::vector<float> start = Start(scenario);
  SimCluster cluster(scenario);
  for (Rank r = 0; r < 4; ++r) {
    cluster.worker(r).after_block = [&, r](BlockIndex block) {
      for (size_t i = 0; block == 3 && i < kLarge; ++i) {
        if (i % 10 == 1) Large(cluster, r)[i] = start[i];
        if (i % 10 > 1 && cluster.steps_done(r) >= 20) Large(cluster, r)[i] = 0;
      }
    };
  }
  ASSERT_TRUE(cluster.RunSteps(0, 80).ok());
  OnAll(cluster, 4, [](SimWorker& worker) { EXPECT_TRUE(worker.exchange().Unite().ok()); });
  const std::vector<float> free = AllReduce(scenario);
  double missed = 0, moved = 0;
  for (size_t i = 0; i < kLarge; ++i) {
    const float weight = Large(cluster, 2)[i];
    if (i % 10 > 0) {
      ASSERT_EQ(weight, i % 10 == 1 ? start[i] : 0) << i;
      continue;
    }
    missed += std::abs(weight - free[i]);
    moved += std::abs(start[i] - free[i]);
  }
  EXPECT_LT(missed, 0.1 * moved);
}

TEST_P(SignMeanSim, UnitingGivesAllTheSameBitsForAFractionOfAModel) {
  SimScenario scenario = Signs(5, 30);
  scenario.model.blocks = {70, 300, 3, 40000};
  scenario.model.buffer_floats = 4;
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.RunSteps(0, 30).ok());
  size_t bytes = 0;
  cluster.network().on_send = [&](Rank from, Rank, const Tag&, ConstBytes sent) {
    bytes += from == 1 ? sent.size() : 0;
  };
  for (Rank r = 0; r < 5; ++r) cluster.worker(r).arena().buffers()[0] = static_cast<float>(5 * r);
  OnAll(cluster, 5,
        [](SimWorker& worker) { EXPECT_TRUE(worker.exchange().Unite().value_or(false)); });
  for (Rank r = 0; r < 5; ++r) {
    EXPECT_EQ(cluster.worker(r).Weights(), cluster.worker(0).Weights());
    EXPECT_FLOAT_EQ(cluster.worker(r).arena().buffers()[0], 10);
  }
  EXPECT_LT(bytes, 0.4 * sizeof(float) * 40000);
  EXPECT_LT(Miss(cluster, scenario),
            GetParam() == 1 ? 0.03 : 0.035);  // A gateway rounds once more.
}

TEST_P(SignMeanSim, AnchorsThatDifferCostOnlyTheirPieces) {
  SimScenario scenario = Signs(3, 0);
  scenario.model.blocks = {70, 300, 3, 40000};
  SimCluster cluster(scenario);
  const float first = Large(cluster, 0)[0];
  Large(cluster, 1)[0] += 3;
  size_t bytes = 0;
  cluster.network().on_send = [&](Rank, Rank, const Tag&, ConstBytes sent) {
    bytes += sent.size();
  };
  OnAll(cluster, 3,
        [](SimWorker& worker) { EXPECT_TRUE(worker.exchange().Enter(absl::Seconds(1)).ok()); });
  for (Rank r = 0; r < 3; ++r) EXPECT_EQ(cluster.worker(r).Weights(), cluster.worker(0).Weights());
  EXPECT_FLOAT_EQ(Large(cluster, 2)[0], first + 1);
  EXPECT_LT(bytes / 3, 0.15 * sizeof(float) * 40000);
}

// A missed answer moves the values of a block up and down by one scale, so its errors often cancel.
TEST_P(SignMeanSim, AnchorsWhoseDifferencesCancelAreMadeEqual) {
  const std::pair<float, float> changed[] = {{1.125f, 1.625f}, {1.5f, 1.25f}, {-1.25f, -1.5f}};
  for (const auto& values : changed) {
    SimCluster cluster(Signs(2, 0));
    std::tie(Large(cluster, 0)[0], Large(cluster, 0)[1]) = std::pair(1.25f, 1.5f);
    std::tie(Large(cluster, 1)[0], Large(cluster, 1)[1]) = values;
    OnAll(cluster, 2,
          [](SimWorker& worker) { EXPECT_TRUE(worker.exchange().Enter(absl::Seconds(1)).ok()); });
    EXPECT_TRUE(cluster.worker(1).Weights() == cluster.worker(0).Weights()) << values.first;
  }
}

TEST_P(SignMeanSim, AStalledWorkerCostsOneDeadlineAndLosesNoProgress) {
  SimScenario scenario = Signs(4, 120);
  scenario.compute = [](Rank rank, uint64_t step) {
    return absl::Milliseconds(rank == 2 && step == 10 ? 1000 : 10);
  };
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_LT(Miss(cluster, scenario), 0.06);
  EXPECT_LT(cluster.stats(0).waited, absl::Milliseconds(600));
  ASSERT_THAT(cluster.worker(0).incidents(), testing::SizeIs(1));
  EXPECT_THAT(cluster.worker(0).incidents()[0].detail, HasSubstr("left out rank 2"));
}

TEST_P(SignMeanSim, ALostOwnerOrMessageEndsTheViewBetweenTwoSteps) {
  for (const auto kind : {SimFate::kArrives, SimFate::kVanishes, SimFate::kIsCorrupt}) {
    SimCluster cluster(Signs(3, 1000));
    cluster.network().fate = [&](Rank from, Rank to, const Tag& tag) {
      const bool hit = from == 2 && to == 0 && tag.channel == Channel::kExchange && tag.step == 5;
      return SimFate{.kind = hit ? kind : SimFate::kArrives, .extra_delay = {}};
    };
    if (kind == SimFate::kArrives)
      cluster.clock().After(absl::Milliseconds(75), [&] { cluster.network().Kill(2); });
    ASSERT_TRUE(cluster.RunSteps(0, 12).ok());
    EXPECT_THAT(cluster.transcript(),
                testing::ContainsRegex("r0 step . error: UNAVAILABLE: .*rank 2"));
  }
}

TEST_P(SignMeanSim, AWildWorkerIsRefusedAndThenCountsAsDiverged) {
  for (const float wild : {1e6f, NAN}) {
    SimCluster cluster(Signs(3, 20));
    cluster.worker(1).after_block = [&](BlockIndex) {
      if (cluster.steps_done(1) == 5) std::ranges::fill(Large(cluster, 1), wild);
    };
    ASSERT_TRUE(cluster.RunSteps(0, 20).ok());
    EXPECT_THAT(cluster.transcript(), testing::ContainsRegex("r1 step . error: INTERNAL"));
    EXPECT_EQ(cluster.steps_done(0), 20);
    EXPECT_LT(Rms(Large(cluster, 0), AllReduce(Signs(3, 20))), 0.2);
  }
}

}  // namespace
}  // namespace gg::sim_signs_test
