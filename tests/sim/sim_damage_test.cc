// SPDX-License-Identifier: Apache-2.0
// One fault of the network, at every moment at which it can happen: what it costs the methods that wait for partners. That is the
// exchange which it hits, and no later one.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_method.h"

namespace gg::sim_damage_test {
namespace {

constexpr int kSize = 4;
constexpr double kDeadlineSeconds = 2;

class SimDamage : public testing::TestWithParam<SimMethod> {
 protected:
  // Messages that are paced (worker/exchange/messaging/inflight.h), and small ones.
  static SimScenario Scenario(bool paced) {
    SimScenario scenario = ScenarioOf(GetParam(), kSize, /*steps=*/16, kDeadlineSeconds);
    if (paced) scenario.model.blocks = {40, 5000, 17};
    scenario.model.curvature = 0.1;
    scenario.average = false;
    scenario.compute = [](Rank r, uint64_t step) {
      return absl::Milliseconds(8 + (3 * static_cast<uint64_t>(r) + 5 * step) % 6);
    };
    return scenario;
  }
  // Of sgp more is lost where a push vanishes: that is known when its sender has been asked.
  static absl::Duration MostLost() {
    const bool pushes = std::string(GetParam().algorithm) == "sgp";
    return (pushes ? 0.5 : 0.1) * absl::Seconds(kDeadlineSeconds);
  }
  static uint64_t Skipped(const SimCluster& cluster) {
    uint64_t skipped = 0;
    for (Rank r = 0; r < kSize; ++r) skipped += cluster.stats(r).exchanges_skipped;
    return skipped;
  }
  static void ExpectAllSteps(const SimCluster& cluster, const SimScenario& scenario) {
    for (Rank r = 0; r < kSize; ++r) EXPECT_EQ(cluster.steps_done(r), scenario.steps);
  }
};

TEST_P(SimDamage, OneDamagedMessageCostsNoMoreThanItsOwnExchange) {
  for (const bool paced : {false, true}) {
    const SimScenario scenario = Scenario(paced);
    SimCluster whole(scenario);
    uint64_t messages = 0;
    whole.network().fate = [&](Rank, Rank, const Tag& tag) {
      messages += tag.channel == Channel::kExchange ? 1 : 0;
      return SimFate();
    };
    ASSERT_TRUE(whole.Run().ok());
    ASSERT_GT(messages, 50u);
    for (uint64_t damaged = 0; damaged < messages; damaged += 1 + messages / 60) {
      SimCluster cluster(scenario);
      uint64_t sent = 0;
      std::string which;
      cluster.network().fate = [&](Rank from, Rank to, const Tag& tag) {
        SimFate fate;
        if (tag.channel != Channel::kExchange || sent++ != damaged) return fate;
        fate.kind = SimFate::kIsCorrupt;
        which = absl::StrCat(from, " to ", to, " step ", tag.step, " block ", tag.block);
        return fate;
      };
      ASSERT_TRUE(cluster.Run().ok());
      SCOPED_TRACE(absl::StrCat(paced ? "paced " : "", "message ", damaged, ": ", which));
      ExpectAllSteps(cluster, scenario);
      EXPECT_LE(Skipped(cluster), 1u) << cluster.transcript();
      EXPECT_LT(cluster.clock().elapsed(), whole.clock().elapsed() + MostLost());
      if (HasFailure()) return;
    }
  }
}

TEST_P(SimDamage, ABrokenConnectionCostsNoLaterExchange) {
  for (const bool paced : {false, true}) {
    const SimScenario scenario = Scenario(paced);
    SimCluster whole(scenario);
    ASSERT_TRUE(whole.Run().ok());
    // From the second round on: in the first one a partner has to be asked whether it has passed it.
    for (absl::Duration at = absl::Milliseconds(20); at < 0.7 * whole.clock().elapsed();
         at += absl::Microseconds(3700)) {
      SimCluster cluster(scenario);
      cluster.clock().After(at, [&] { cluster.network().Break(1, 2); });
      ASSERT_TRUE(cluster.Run().ok());
      SCOPED_TRACE(absl::StrCat(paced ? "paced, " : "", "broken at ", absl::FormatDuration(at)));
      ExpectAllSteps(cluster, scenario);
      EXPECT_LT(cluster.clock().elapsed(), whole.clock().elapsed() + MostLost())
          << cluster.transcript();
      if (HasFailure()) return;
    }
  }
}

INSTANTIATE_TEST_SUITE_P(
    Methods, SimDamage,
    testing::Values(SimMethod{"gossip-grad", "none"}, SimMethod{"gossip-grad", "layerwise"},
                    SimMethod{"gossip-grad", "step"}, SimMethod{"d-psgd", "layerwise"},
                    SimMethod{"sgp", "none"}, SimMethod{"sgp", "step"}),
    [](const auto& method) {
      std::string name = absl::StrCat(method.param.algorithm, "_", method.param.overlap);
      std::replace(name.begin(), name.end(), '-', '_');
      return name;
    });

}  // namespace
}  // namespace gg::sim_damage_test
