// SPDX-License-Identifier: Apache-2.0
// The methods that exchange models with partners, in a whole simulated cluster: messages late, in
// disorder and lost, a slow worker, a lost one.
#include <cmath>
#include <functional>
#include <limits>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_mean.h"
#include "tests/support/sim_method.h"

namespace gg {
namespace {

SimScenario Of(const SimMethod& method, int size) {
  return ScenarioOf(method, size, /*steps=*/12, /*deadline_seconds=*/1);
}

class SimPartners : public testing::TestWithParam<SimMethod> {
 protected:
  static bool pushes() { return std::string(GetParam().algorithm) == "sgp"; }
  static SimScenario Scenario(int size) { return Of(GetParam(), size); }
};

TEST_P(SimPartners, DelaysAndDisorderKeepTheMean) {
  for (const char* encoding : {"fp32", "bf16", "fp16", "int8"}) {
    for (const int size : {2, 3, 5, 8}) {
      for (uint64_t seed = 1; seed <= 5; ++seed) {
        SimScenario scenario = Scenario(size);
        scenario.model.curvature = 0;
        scenario.spec.encoding = encoding;
        scenario.model.blocks = {70, 200, 3, 130};  // Smaller tensors are not encoded.
        scenario.network = {
            .seed = seed, .max_delay = absl::Milliseconds(40), .rendezvous = seed % 2 == 0};
        scenario.compute = [seed](Rank r, uint64_t step) {
          return absl::Milliseconds(5 + (7 * static_cast<uint64_t>(r) + 5 * step + seed) % 30);
        };
        SimCluster cluster(scenario);
        ASSERT_TRUE(cluster.Run().ok());
        ExpectTheMeanAlone(cluster, scenario);
        for (Rank r = 0; r < size; ++r) EXPECT_EQ(cluster.stats(r).exchanges_skipped, 0u);
      }
    }
  }
}

TEST_P(SimPartners, ASlowWorkerIsWaitedForWithinTheDeadlineAndHoldsNobodyUpBeyondIt) {
  for (const double deadline : {1.0, 0.02}) {
    SimScenario scenario = Scenario(5);
    scenario.steps = 40;
    scenario.model.curvature = 0;
    scenario.spec.deadline_seconds = deadline;
    scenario.compute = [](Rank rank, uint64_t) { return absl::Milliseconds(rank == 3 ? 50 : 10); };
    scenario.limit = absl::Seconds(20);
    SimCluster cluster(scenario);
    ASSERT_TRUE(cluster.Run().ok());
    for (Rank r = 0; r < 5; ++r) {
      EXPECT_EQ(cluster.steps_done(r), scenario.steps);
      ASSERT_TRUE(cluster.average_status(r).ok()) << cluster.average_status(r);
      for (const float w : cluster.worker(r).Weights()) ASSERT_TRUE(std::isfinite(w));
      // Who is not waited for gives away no more of its weight than its updates can bear.
      EXPECT_EQ(cluster.worker(r).metrics().counter(CounterId::kGossipSkipped, "norm"), 0);
    }
    // Push-sum forgives the lateness; to leave a neighbour out does not keep the mean.
    if (pushes() || deadline == 1.0) ExpectTheMeanAlone(cluster, scenario);
  }
}

TEST_P(SimPartners, AfterAPausePeriodicAveragesSucceedAgain) {
  SimScenario scenario = Scenario(4);
  scenario.steps = 200;
  scenario.spec.deadline_seconds = 0.05;
  scenario.spec.average_every = 4;
  scenario.compute = [](Rank rank, uint64_t step) {
    return rank == 3 && step == 20 ? absl::Seconds(1) : absl::Milliseconds(10);
  };
  scenario.limit = absl::Minutes(2);
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  for (Rank r = 0; r < 4; ++r) {
    EXPECT_TRUE(cluster.average_status(r).ok()) << cluster.average_status(r);
    // Of 50. Those of the pause fail, and a few until all are in step.
    EXPECT_LE(cluster.worker(r).metrics().counter(CounterId::kGossipSkipped, "average"), 25);
  }
}

TEST_P(SimPartners, WhoTrainsOnAloneKeepsItsModel) {
  SimScenario scenario = Scenario(4);
  scenario.steps = 30;
  scenario.spec.deadline_seconds = 0.02;
  // Steps that are stable by a factor of 3, not of 16.
  scenario.model.curvature = 4;
  scenario.compute = [](Rank rank, uint64_t step) {
    return rank == 3 && step == 4 ? absl::Seconds(3) : absl::Milliseconds(10);
  };
  scenario.average = false;
  scenario.limit = absl::Minutes(2);
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.Run().ok());
  for (Rank r = 0; r < 4; ++r) {
    for (const size_t i : cluster.worker(r).ParameterOffsets()) {
      EXPECT_LE(std::abs(cluster.worker(r).arena().weights()[i]), 5) << "rank " << r;
    }
  }
}

TEST_P(SimPartners, ALostWorkerIsNamedAndTheOthersGoOn) {
  for (const bool silent : {false, true}) {
    SimScenario scenario = Scenario(5);
    scenario.spec.deadline_seconds = 0.1;
    scenario.steps = 30;
    scenario.limit = absl::Minutes(2);
    SimCluster cluster(scenario);
    cluster.clock().After(absl::Milliseconds(45), [&] {
      silent ? cluster.network().Silence(2) : cluster.network().Kill(2);
    });
    ASSERT_TRUE(cluster.Run().ok());
    int named = 0;
    for (Rank r = 0; r < 5; ++r) {
      if (r == 2) continue;
      EXPECT_EQ(cluster.steps_done(r), scenario.steps) << "rank " << r;
      EXPECT_FALSE(cluster.average_status(r).ok());
      for (const float w : cluster.worker(r).Weights()) ASSERT_TRUE(std::isfinite(w));
      for (const PartnerIncident& incident : cluster.worker(r).incidents()) {
        named += incident.worker_id == "worker-2";
      }
    }
    EXPECT_GT(named, 0) << cluster.transcript();
  }
}

TEST_P(SimPartners, NobodyHangsWhateverIsLost) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SimScenario scenario = Scenario(2 + static_cast<int>(seed) % 8);
    scenario.steps = 20;
    scenario.average = false;
    scenario.network.seed = seed;
    scenario.network.drop_share = seed % 3 == 0 ? 0.5 : 0.1;
    scenario.network.max_delay = absl::Milliseconds(seed % 2 == 0 ? 50 : 1500);
    scenario.network.rendezvous = seed % 4 == 1;
    scenario.compute = [seed](Rank r, uint64_t) {
      return absl::Milliseconds(10 * (1 + (static_cast<uint64_t>(r) + seed) % 3));
    };
    scenario.limit = 2 * scenario.steps * absl::Seconds(scenario.spec.deadline_seconds);
    SimCluster cluster(scenario);
    const absl::Status status = cluster.Run();
    ASSERT_TRUE(status.ok()) << "seed " << seed << ": " << status;
    for (Rank r = 0; r < scenario.size; ++r) {
      EXPECT_EQ(cluster.steps_done(r), scenario.steps);
      for (const float w : cluster.worker(r).Weights()) ASSERT_TRUE(std::isfinite(w));
    }
  }
}

TEST_P(SimPartners, TheSameTranscriptTwice) {
  for (const double drop_share : {0.0, 0.1}) {
    SimScenario scenario = Scenario(5);
    scenario.network = {.seed = 7, .max_delay = absl::Milliseconds(9), .drop_share = drop_share};
    SimCluster first(scenario), second(scenario);
    ASSERT_TRUE(first.Run().ok());
    ASSERT_TRUE(second.Run().ok());
    EXPECT_EQ(first.transcript(), second.transcript());
  }
}

TEST_P(SimPartners, AValueThatIsNotFiniteIsRefusedAndItsSenderNamed) {
  SimScenario scenario = Scenario(3);
  scenario.average = false;
  SimCluster cluster(scenario);
  cluster.worker(1).arena().weights()[0] = std::numeric_limits<float>::quiet_NaN();
  ASSERT_TRUE(cluster.Run().ok());
  for (const Rank r : {0, 2}) {
    for (const float w : cluster.worker(r).Weights()) ASSERT_TRUE(std::isfinite(w));
    EXPECT_GT(cluster.worker(r).metrics().counter(CounterId::kGossipSkipped, "nonfinite"), 0);
    ASSERT_FALSE(cluster.worker(r).incidents().empty());
    EXPECT_EQ(cluster.worker(r).incidents()[0].reason, IncidentKind::kNonFinite);
    EXPECT_EQ(cluster.worker(r).incidents()[0].worker_id, "worker-1");
  }
}

TEST_P(SimPartners, APeriodicAverageMakesTheReplicasEqualAndKeepsTheMean) {
  SimScenario scenario = Scenario(5);
  scenario.model.curvature = 0;
  scenario.spec.average_every = 4;
  scenario.average = false;
  scenario.network.max_delay = absl::Milliseconds(4);
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.RunSteps(0, 4).ok());
  for (Rank r = 1; r < 5; ++r) {
    EXPECT_EQ(cluster.worker(r).Weights(), cluster.worker(0).Weights());
  }
  SimScenario whole = scenario;
  whole.average = true;
  SimCluster to_the_end(whole);
  ASSERT_TRUE(to_the_end.Run().ok());
  ExpectTheMeanAlone(to_the_end, whole);
}

INSTANTIATE_TEST_SUITE_P(All, SimPartners,
                         testing::Values(SimMethod{"d-psgd", "layerwise"}, SimMethod{"sgp", "none"},
                                         SimMethod{"sgp", "layerwise"}, SimMethod{"sgp", "step"}),
                         [](const auto& method) {
                           const std::string name = method.param.algorithm;
                           return name == "sgp" ? name + "_" + method.param.overlap : "d_psgd";
                         });

TEST(SimDPsgd, ANeighbourThatIsMissingIsLeftOutOfTheSum) {
  SimScenario scenario = Of({"d-psgd", "none"}, 3);
  scenario.model.curvature = 0;
  scenario.model.noise = false;
  scenario.average = false;
  SimCluster cluster(scenario);
  const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
  for (Rank r = 0; r < 3; ++r) {
    for (const size_t i : offsets)
      cluster.worker(r).arena().weights()[i] = static_cast<float>(3 * r);
  }
  // Rank 0 does not get what rank 2 sends.
  cluster.network().fate = [](Rank from, Rank to, const Tag&) {
    return from == 2 && to == 0 ? SimFate{SimFate::kIsCorrupt, {}} : SimFate();
  };
  ASSERT_TRUE(cluster.RunSteps(0, 1).ok());
  for (const size_t i : offsets) {
    EXPECT_EQ(cluster.worker(0).arena().weights()[i], 1.0f) << "0 + (3 - 0) / 3";
    EXPECT_EQ(cluster.worker(1).arena().weights()[i], 3.0f);
    EXPECT_EQ(cluster.worker(2).arena().weights()[i], 3.0f) << "6 + (0 - 6) / 3 + (3 - 6) / 3";
  }
  ASSERT_EQ(cluster.worker(0).incidents().size(), 1u);
  EXPECT_EQ(cluster.worker(0).incidents()[0].worker_id, "worker-2");
  EXPECT_EQ(cluster.worker(0).incidents()[0].reason, IncidentKind::kCorrupt);
  EXPECT_EQ(cluster.stats(0).exchanges_skipped, 2u) << "two units";
}

}  // namespace
}  // namespace gg
