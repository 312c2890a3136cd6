// SPDX-License-Identifier: Apache-2.0
// Stochastic gradient push in a whole simulated cluster: its rule with every schedule, when it keeps its
// pushes to itself, and what becomes of those that cannot leave.
#include <algorithm>
#include <bit>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/schedule/schedule.h"
#include "gtest/gtest.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_mean.h"
#include "worker/exchange/messaging/round_notes.h"
#include "worker/exchange/schedule_of.h"

namespace gg::sim_sgp_test {
namespace {

SimScenario Scenario(const char* overlap, int size) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = 12;
  scenario.spec.algorithm = "sgp";
  scenario.spec.overlap = overlap;
  scenario.spec.deadline_seconds = 1;
  return scenario;
}

// Push-sum in double precision, in which a push is taken in when the step after it begins.
class PushSum {
 public:
  using Vectors = std::vector<std::vector<double>>;  // [rank][parameter]

  PushSum(const SimModel& model, const PartnerSchedule& schedule,
          const std::vector<size_t>& offsets)
      : model_(model),
        schedule_(schedule),
        offsets_(offsets),
        x_(schedule.size()),
        v_(x_.size(), std::vector<double>(offsets.size())),
        weight_(x_.size(), 1) {
    for (auto& numerators : x_) {
      for (const size_t i : offsets) numerators.push_back(static_cast<float>(model.Initial(i)));
    }
  }

  void Step(uint64_t step) {
    for (Rank r = 0; r < size() && step >= 1; ++r) {
      const Rank from = schedule_.At(r, step - 1).recv_from;
      if (from < 0) continue;
      for (size_t k = 0; k < offsets_.size(); ++k) x_[r][k] += pushed_[from][k];
      weight_[r] += pushed_weight_[from];
    }
    for (Rank r = 0; r < size(); ++r) {
      const double kept = schedule_.At(r, step).send_to < 0 ? 1 : 0.5;
      for (size_t k = 0; k < offsets_.size(); ++k) {
        const double g = model_.curvature * (Model(r, k) - model_.Target(r, offsets_[k])) +
                         model_.Noise(r, step, offsets_[k]);
        v_[r][k] = model_.momentum * v_[r][k] + model_.Rate(step) * g;
        x_[r][k] = (x_[r][k] - v_[r][k]);
      }
      for (double& x : x_[r]) x *= kept;
      weight_[r] *= kept;
    }
    pushed_ = x_;
    pushed_weight_ = weight_;
  }

  int size() const { return static_cast<int>(x_.size()); }
  double Model(Rank r, size_t k) const { return x_[r][k] / weight_[r]; }

 private:
  const SimModel model_;
  const PartnerSchedule& schedule_;
  const std::vector<size_t> offsets_;
  Vectors x_, v_;
  std::vector<double> weight_;
  Vectors pushed_;  // in the last step
  std::vector<double> pushed_weight_;
};

// Stages in which one worker only sends and another only receives: weights of many sizes.
std::string WriteGraph(int size) {
  const std::string path = absl::StrCat(testing::TempDir(), "/sim_partners_p", size, ".graph");
  std::ofstream out(path);
  out << "workers " << size << "\n";
  for (int v = 0; v + 1 < size; ++v) out << v << ">" << v + 1 << "\n";
  out << "0-" << size - 1 << "\n";
  return path;
}

double Withheld(SimCluster& cluster, int size) {
  double withheld = 0;
  for (Rank r = 0; r < size; ++r) {
    withheld += cluster.worker(r).metrics().counter(CounterId::kPushesWithheld, "");
  }
  return withheld;
}

class SimSgpSchedules : public testing::TestWithParam<const char*> {};

// Between the steps of this test everything arrives.
TEST_P(SimSgpSchedules, OverlappedItFollowsTheDenseOracleOfPushSum) {
  for (int size = 2; size <= 9; ++size) {
    const std::string name = GetParam();
    if (name == "hypercube" && !std::has_single_bit(static_cast<unsigned>(size))) continue;
    for (const int delay_ms : {1, 15, 25}) {
      SimScenario scenario = Scenario("step", size);
      scenario.spec.schedule = name;
      if (name == "graph") scenario.spec.graph_file = WriteGraph(size);
      scenario.network = {.min_delay = absl::Milliseconds(delay_ms),
                          .max_delay = absl::Milliseconds(delay_ms)};
      SimCluster cluster(scenario);
      const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
      const auto schedule = ScheduleOf(scenario.spec, scenario.model.seed, size, nullptr).value();
      PushSum oracle(scenario.model, *schedule, offsets);
      for (uint64_t step = 0; step < 13; ++step) {
        oracle.Step(step);
        ASSERT_TRUE(cluster.RunSteps(step, 1).ok());
        for (Rank r = 0; r < size; ++r) {
          for (size_t k = 0; k < offsets.size(); ++k) {
            ASSERT_NEAR(cluster.worker(r).Weights()[offsets[k]], oracle.Model(r, k), 4e-6)
                << "step " << step << " rank " << r << " of " << size;
          }
        }
      }
      EXPECT_EQ(Withheld(cluster, size), 0);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(All, SimSgpSchedules,
                         testing::Values("dissemination", "hypercube", "exponential", "ring",
                                         "random", "graph"),
                         [](const auto& schedule) { return std::string(schedule.param); });

// Whoever keeps up with the bound has weight to give away, however unevenly messages come.
TEST(SimSgp, WhoKeepsUpWithinTheBoundWithholdsNoPush) {
  for (const int bound : {0, 1, 2, 4}) {
    for (const int size : {2, 5, 8, 16}) {
      for (uint64_t seed = 1; seed <= 4; ++seed) {
        SimScenario scenario = Scenario("step", size);
        scenario.steps = 100;
        scenario.model.curvature = 0;
        scenario.spec.staleness_bound = bound;
        scenario.network = {.seed = seed,
                            .max_delay = absl::Milliseconds(9 + 12 * std::max(bound, 1))};
        SimCluster cluster(scenario);
        ASSERT_TRUE(cluster.Run().ok());
        ExpectTheMeanAlone(cluster, scenario);
        double sent = 0;
        for (Rank r = 0; r < size; ++r) {
          sent += static_cast<double>(cluster.stats(r).messages_sent);
        }
        EXPECT_EQ(Withheld(cluster, size), 0)
            << "of " << sent << ", bound " << bound << ", " << size << " workers, seed " << seed;
      }
    }
  }
}

TEST(SimSgp, WhoIsServedLateWithholdsItsPushesAndCountsThem) {
  SimScenario scenario = Scenario("step", 4);
  scenario.steps = 60;
  scenario.model.curvature = 0;
  scenario.spec.deadline_seconds = 0.02;
  // What is sent to the last worker takes a dozen steps, and it does not wait for it.
  SimCluster cluster(scenario);
  cluster.network().fate = [](Rank, Rank to, const Tag& tag) {
    SimFate fate;
    if (to == 3 && tag.channel == Channel::kExchange) fate.extra_delay = absl::Milliseconds(150);
    return fate;
  };
  ASSERT_TRUE(cluster.Run().ok());
  ExpectTheMeanAlone(cluster, scenario);
  const RecordingSink& metrics = cluster.worker(3).metrics();
  const double withheld = metrics.counter(CounterId::kPushesWithheld, "");
  EXPECT_GT(withheld, 5);
  EXPECT_LE(withheld + static_cast<double>(cluster.stats(3).messages_sent),
            static_cast<double>(scenario.steps));
  for (Rank r = 0; r < 3; ++r) {
    EXPECT_LT(cluster.worker(r).metrics().counter(CounterId::kPushesWithheld, ""), withheld);
  }
}

TEST(SimSgp, APushThatCannotLeaveIsTakenBack) {
  SimScenario scenario = Scenario("none", 3);
  scenario.model.curvature = 0;
  scenario.model.noise = false;
  scenario.average = false;
  scenario.spec.deadline_seconds = 0.05;
  SimCluster cluster(scenario);
  const std::vector<size_t> offsets = cluster.worker(0).ParameterOffsets();
  for (Rank r = 0; r < 3; ++r) {
    for (const size_t i : offsets)
      cluster.worker(r).arena().weights()[i] = static_cast<float>(3 * r);
  }
  cluster.network().Kill(2);
  ASSERT_TRUE(cluster.RunSteps(0, 12).ok());
  // Had halves been lost, the mean of the two would still be between them, but not in the middle.
  for (const size_t i : offsets) {
    const float own = cluster.worker(0).arena().weights()[i];
    EXPECT_NEAR(own + cluster.worker(1).arena().weights()[i], 3.0f, 0.2f);
  }
  EXPECT_GT(cluster.worker(0).metrics().counter(CounterId::kGossipSkipped, "send_failed") +
                cluster.worker(1).metrics().counter(CounterId::kGossipSkipped, "send_failed"),
            0);
}

// More than the contract of the transport allows. A mailbox gives up notes that two later ones of their sender
// have overtaken, hence delays of less than two steps.
class SimSgpDisorder : public testing::TestWithParam<const char*> {};

TEST_P(SimSgpDisorder, PushesOvertakenByLaterOnesCountOnce) {
  uint64_t overtakings = 0;
  for (const int size : {2, 3, 5, 8}) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
      SimScenario scenario = Scenario(GetParam(), size);
      scenario.steps = 60;
      scenario.model.curvature = 0;
      SimCluster cluster(scenario);
      cluster.network().fate = [&](Rank from, Rank to, const Tag& tag) {
        SimFate fate;
        const bool of_a_push = tag.channel == Channel::kExchange && tag.step >= RoundNotes::kFirst;
        // Not the notes of the end, which follow each other at once.
        if (!of_a_push || cluster.clock().elapsed() > absl::Milliseconds(500)) return fate;
        Rng rng(seed, absl::StrCat("order/", from, "/", to, "/", tag.block), tag.step);
        fate.may_overtake = fate.leaves_at_once = true;
        fate.extra_delay = absl::Milliseconds(static_cast<int64_t>(rng.Below(18)));
        return fate;
      };
      ASSERT_TRUE(cluster.Run().ok());
      ExpectTheMeanAlone(cluster, scenario);
      overtakings += cluster.network().overtakings();
    }
  }
  EXPECT_GT(overtakings, 100u);
}

INSTANTIATE_TEST_SUITE_P(Overlaps, SimSgpDisorder, testing::Values("none", "layerwise", "step"));

}  // namespace
}  // namespace gg::sim_sgp_test
