// SPDX-License-Identifier: Apache-2.0
// Streaming gossip, NoLoCo and SlowMo against a dense oracle, and what they keep under faults.
#include <algorithm>
#include <cmath>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sim/epoch_cluster.h"
#include "tests/support/sim_cluster.h"
#include "tests/support/sim_mean.h"
#include "worker/exchange/algorithms/gossip_grad.h"
#include "worker/exchange/messaging/fragments.h"
#include "worker/exchange/messaging/inflight.h"
#include "worker/exchange/messaging/round_notes.h"

namespace gg {
namespace {

SimScenario Streaming(int size, int64_t fragments, int64_t period) {
  SimScenario scenario;
  scenario.size = size;
  scenario.steps = 25;
  scenario.average = false;
  scenario.model.blocks = {70, 150, 3, 100};
  scenario.spec.fragments = fragments;
  scenario.spec.period = period;
  scenario.network = {.max_delay = absl::Milliseconds(25), .rendezvous = true};
  return scenario;
}

bool IsFragment(const Tag& tag) {
  return tag.channel == Channel::kExchange && tag.step < RoundNotes::kFirst &&
         tag.block != Inflight::kAdmission;
}

// All replicas in double precision, from the formulas of worker/exchange/algorithms/README.md.
class StreamingOracle {
 public:
  using Replicas = std::vector<std::vector<double>>;  // [rank][place in the arena]

  StreamingOracle(const SimScenario& scenario, SimWorker& any)
      : s_(scenario),
        offsets_(any.ParameterOffsets()),
        fragments_(SplitIntoFragments(any.arena().size(), s_.spec.fragments)),
        schedule_(MakeSchedule(s_.spec.schedule,
                               {.size = s_.size, .seed = s_.model.seed, .rotate = s_.spec.rotate})
                      .value()),
        next_(PlanOf(s_.spec).streams
                  ? FirstStreamedExchange(s_.model.seed, fragments_.size(), *schedule_)
                  : 0),
        w_(s_.size, std::vector<double>(any.arena().size())),
        v_(w_),
        u_(w_) {
    for (auto& w : w_) {
      for (const size_t i : offsets_) w[i] = static_cast<float>(s_.model.Initial(i));
    }
    y_ = w_;
  }

  // `deaf` receives nothing.
  Replicas Run(Rank deaf = -1) {
    deaf_ = deaf;
    const ExchangeSpec& spec = s_.spec;
    const uint64_t period = std::max<int64_t>(1, spec.period);
    const bool noloco = spec.outer_optimizer != "none" && spec.average_every == 0;
    for (uint64_t step = 0; step < s_.steps; ++step) {
      const bool first = !noloco && step % period == 0;
      if (first && spec.overlap != "none") Snapshot();
      Train(step);
      if (first && spec.overlap == "none") {
        Snapshot();
        Mix();
      }
      for (int64_t partner = 1; first && step > 0 && partner < spec.partners; ++partner) {
        Snapshot();
        --next_;
        Mix(partner);
      }
      if (noloco && (s_.model.steps_before + step + 1) % period == 0) {
        Snapshot();
        Mix();
        OuterStep(fragments_[(next_ - 1) % fragments_.size()]);
      }
      if (spec.average_every > 0 && (step + 1) % spec.average_every == 0) {
        Mix();
        Average(w_);
        Average(v_);
        if (spec.outer_optimizer != "none") OuterStep({0, w_[0].size()});
      }
    }
    Mix();
    return w_;
  }

 private:
  void Train(uint64_t step) {
    const SimModel& m = s_.model;
    for (Rank r = 0; r < s_.size; ++r) {
      for (const size_t i : offsets_) {
        const double g = m.curvature * (w_[r][i] - m.Target(r, i)) + m.Noise(r, step, i);
        v_[r][i] = m.momentum * v_[r][i] + m.Rate(step) * g;
        w_[r][i] -= v_[r][i];
      }
    }
  }

  void Snapshot() {
    Mix();
    sent_w_ = w_;
    sent_v_ = v_;
    ++next_;
  }

  void Mix(int64_t partner = 0) {
    if (sent_w_.empty()) return;
    const Fragment f = fragments_[(next_ - 1) % fragments_.size()];
    for (Rank r = 0; r < s_.size; ++r) {
      const uint64_t turn =
          (next_ - 1) / fragments_.size() * std::max<int64_t>(1, s_.spec.partners);
      const Rank from = schedule_->At(r, turn + partner).recv_from;
      if (from < 0 || r == deaf_) continue;
      for (size_t i = f.offset; i < f.offset + f.count; ++i) {
        w_[r][i] += (sent_w_[from][i] - sent_w_[r][i]) / 2;
        if (s_.spec.payload != "weights") v_[r][i] += (sent_v_[from][i] - sent_v_[r][i]) / 2;
      }
    }
    sent_w_.clear();
  }

  void Average(Replicas& values) const {
    std::vector<double> mean(values[0].size());
    for (const auto& replica : values) {
      for (size_t i = 0; i < mean.size(); ++i) mean[i] += replica[i] / s_.size;
    }
    values.assign(values.size(), mean);
  }

  // NoLoCo's heavy ball as its authors write it, with the rate inside the momentum.
  void OuterStep(Fragment f) {
    const double rate = s_.spec.outer_learning_rate, b = s_.spec.outer_momentum;
    for (Rank r = 0; r < s_.size; ++r) {
      for (size_t i = f.offset; i < f.offset + f.count; ++i) {
        const double pull = rate * (w_[r][i] - y_[r][i]);
        u_[r][i] = b * u_[r][i] + pull;
        y_[r][i] += s_.spec.outer_optimizer == "nesterov" ? pull + b * u_[r][i] : u_[r][i];
        w_[r][i] = y_[r][i];
      }
    }
  }

  const SimScenario s_;
  const std::vector<size_t> offsets_;
  const std::vector<Fragment> fragments_;
  const std::unique_ptr<PartnerSchedule> schedule_;
  uint64_t next_;  // exchange
  Rank deaf_ = -1;
  Replicas w_, v_, u_, y_, sent_w_, sent_v_;
};

void ExpectTheOracle(const SimScenario& scenario, Rank deaf = -1) {
  SimCluster cluster(scenario);
  cluster.network().fate = [deaf](Rank, Rank to, const Tag& tag) {
    SimFate fate;
    if (to == deaf && IsFragment(tag)) fate.kind = SimFate::kIsCorrupt;
    return fate;
  };
  ASSERT_TRUE(cluster.Run().ok());
  const auto expected = StreamingOracle(scenario, cluster.worker(0)).Run(deaf);
  for (Rank r = 0; r < scenario.size; ++r) {
    EXPECT_EQ(cluster.stats(r).exchanges_skipped > 0, r == deaf) << cluster.transcript();
    const std::vector<float> weights = cluster.worker(r).Weights();
    for (size_t i = 0; i < weights.size(); ++i) {
      ASSERT_NEAR(weights[i], expected[r][i], 2e-5) << "rank " << r << " parameter " << i;
    }
  }
}

// (overlap, (fragments, period))
class Streamed : public testing::TestWithParam<std::tuple<const char*, std::pair<int, int>>> {
 protected:
  static SimScenario Of(int size) {
    const auto [fragments, period] = std::get<1>(GetParam());
    SimScenario scenario = Streaming(size, fragments, period);
    scenario.spec.overlap = std::get<0>(GetParam());
    return scenario;
  }
};

TEST_P(Streamed, FollowsTheOracle) {
  for (const int size : {2, 5, 8}) {
    for (const char* payload : {"weights", "weights-momentum"}) {
      SCOPED_TRACE(absl::StrCat(size, " workers, ", payload));
      SimScenario scenario = Of(size);
      scenario.spec.payload = payload;
      if (size == 5) scenario.spec.schedule = "random";  // one worker rests
      ExpectTheOracle(scenario);
    }
  }
}

TEST_P(Streamed, AveragesByStepsWithOrWithoutAnOuterStep) {
  for (const char* outer : {"none", "heavy-ball"}) {
    SimScenario scenario = Of(4);
    scenario.spec.average_every = 7;
    scenario.spec.outer_optimizer = outer;
    ExpectTheOracle(scenario);
  }
}

TEST_P(Streamed, NoLoCoFollowsTheOracleAlsoWithoutAPartner) {
  for (const char* outer : {"heavy-ball", "nesterov"}) {
    SimScenario scenario = Of(4);
    scenario.spec.schedule = "random";
    scenario.spec.outer_optimizer = outer;
    scenario.spec.outer_momentum = 0.5;
    ExpectTheOracle(scenario);
    ExpectTheOracle(scenario, /*deaf=*/2);
  }
}

TEST_P(Streamed, KeepsTheMeanWithEveryEncoding) {
  for (const char* encoding : {"fp32", "bf16", "fp16", "int8"}) {
    SCOPED_TRACE(encoding);
    SimScenario scenario = Of(5);
    scenario.spec.encoding = encoding;
    scenario.model.curvature = 0;
    scenario.average = true;
    SimCluster cluster(scenario);
    ASSERT_TRUE(cluster.Run().ok());
    ExpectTheMeanAlone(cluster, scenario);
  }
}

void ExpectRecoveryFromAStop(EpochRun run) {
  run.spec.deadline_seconds = 1;
  const EpochOutcome clean = EpochCluster(run).Run();
  EXPECT_THAT(clean.skipped, testing::Each(0u));
  run.stop = {.rank = 2, .from = absl::Milliseconds(850), .length = absl::Seconds(3)};
  const EpochOutcome stopped = EpochCluster(run).Run();
  EXPECT_THAT(stopped.skipped, testing::Contains(testing::Gt(0u)));
  EXPECT_EQ(stopped.skipped.back(), 0u);
  EXPECT_LE(stopped.Epoch(run.epochs - 1), 1.1 * clean.Epoch(run.epochs - 1));
  EXPECT_TRUE(stopped.samples_kept);
  EXPECT_THAT(stopped.weights, testing::Each(stopped.weights[0]));
}

TEST_P(Streamed, AStoppedWorkerFindsTheOthersAgain) {
  EpochRun run;
  run.spec = Of(run.size).spec;
  ExpectRecoveryFromAStop(run);
}

INSTANTIATE_TEST_SUITE_P(Splits, Streamed,
                         testing::Combine(testing::Values("none", "layerwise", "step"),
                                          testing::Values(std::pair{3, 0}, std::pair{1, 4},
                                                          std::pair{2, 3}, std::pair{1000, 2})));

TEST(SeveralPartners, FollowTheOracleAlsoWhereAPeerComesTwice) {
  for (const auto& [size, fragments] : {std::pair{2, 1}, {5, 2}, {9, 1}}) {
    for (const char* overlap : {"none", "step"}) {
      SCOPED_TRACE(absl::StrCat(size, " workers, ", overlap));
      SimScenario scenario = Streaming(size, fragments, 0);
      scenario.model.blocks = {3000, 1500};  // paced
      scenario.steps = 8;
      scenario.spec.overlap = overlap;
      scenario.spec.partners = 3;
      if (size == 5) scenario.spec.schedule = "random";
      ExpectTheOracle(scenario);
    }
  }
}

TEST(SeveralPartners, AStoppedWorkerFindsTheOthersAgain) {
  for (const char* overlap : {"layerwise", "step"}) {
    EpochRun run;
    run.spec.overlap = overlap;
    run.spec.partners = 3;
    ExpectRecoveryFromAStop(run);
  }
}

TEST(Streaming, OuterStepsNeedNeitherFragmentsNorAPeriod) {
  for (const int64_t average_every : {0, 6}) {
    SimScenario scenario = Streaming(4, 1, 0);
    scenario.spec.overlap = "step";
    scenario.spec.average_every = average_every;
    scenario.spec.outer_optimizer = "heavy-ball";
    scenario.spec.outer_momentum = 0.5;
    ExpectTheOracle(scenario);
  }
}

TEST(Streaming, NoLoCoContinuesThePeriodOfTheIntervalBefore) {
  SimScenario scenario = Streaming(4, 1, 50);
  scenario.spec.outer_optimizer = "heavy-ball";
  scenario.model.steps_before = 140;
  ExpectTheOracle(scenario);
}

TEST(Streaming, EveryFragmentMeetsEveryPartnerAndCostsItsShareOfTheBytes) {
  SimScenario scenario = Streaming(8, 3, 2);
  scenario.model.blocks = {3000, 6000};  // paced
  scenario.spec.rotate = false;
  scenario.steps = 2 * 3 * 3 * 2;
  SimCluster cluster(scenario);
  std::set<std::pair<uint32_t, Rank>> met;
  cluster.network().on_send = [&](Rank from, Rank to, const Tag& tag, ConstBytes) {
    if (from == 0 && IsFragment(tag)) met.insert({tag.block, to});
  };
  ASSERT_TRUE(cluster.Run().ok());
  EXPECT_EQ(met.size(), 3u * 3u);
  const ExchangeStats& stats = cluster.stats(0);
  EXPECT_EQ(stats.bytes_sent, scenario.steps / 6 * cluster.worker(0).arena().size() * 4);
  EXPECT_EQ(stats.exchanges_done, scenario.steps / 2);
  EXPECT_EQ(stats.staleness_steps, 2);
  EXPECT_GT(stats.partner_distance, 0);
  EXPECT_FALSE(stats.met.has_value());
}

TEST(Streaming, IntervalsShorterThanThePeriodReachEveryFragmentAndPartner) {
  std::set<std::pair<uint32_t, Rank>> met;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SimScenario scenario = Streaming(4, 3, 50);
    scenario.spec.schedule = "hypercube";
    scenario.model.seed = seed;
    scenario.steps = 2;
    SimCluster cluster(scenario);
    cluster.network().on_send = [&](Rank from, Rank to, const Tag& tag, ConstBytes) {
      if (from == 0 && IsFragment(tag)) met.insert({tag.block, to});
    };
    ASSERT_TRUE(cluster.Run().ok());
    EXPECT_EQ(cluster.stats(0).exchanges_done, 1u);
  }
  EXPECT_EQ(met.size(), 3u * 2u);
}

TEST(Streaming, APeriodHidesTheRoundTrip) {
  SimScenario scenario = Streaming(4, 2, 6);
  scenario.model.blocks = {9000};  // paced
  scenario.network.min_delay = scenario.network.max_delay = absl::Milliseconds(25);
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.RunSteps(0, 60).ok());
  EXPECT_EQ(cluster.stats(0).exchanges_done, 9u);
  EXPECT_EQ(cluster.stats(0).waited, absl::ZeroDuration());
}

TEST(Streaming, AWorkerThatWasIdleWithinAPeriodIsWaitedForAtItsEnd) {
  SimScenario scenario = Streaming(2, 1, 10);
  scenario.spec.overlap = "none";
  scenario.compute = [](Rank rank, uint64_t) { return absl::Milliseconds(rank == 0 ? 10 : 200); };
  SimCluster cluster(scenario);
  ASSERT_TRUE(cluster.RunSteps(0, 2).ok());
  for (const Rank r : {0, 1}) cluster.worker(r).exchange().stragglers().MarkIdle();
  ASSERT_TRUE(cluster.RunSteps(2, 9).ok());
  for (const Rank r : {0, 1}) EXPECT_EQ(cluster.stats(r).exchanges_done, 2u);
}

TEST(Streaming, RefusesGradientsAndGroups) {
  SimClock clock;
  SimNetwork network(clock, 2, {});
  const std::unique_ptr<PeerGroup> group = network.Join(0);
  for (const bool grouped : {false, true}) {
    ExchangeContext context;
    context.spec.fragments = 2;
    context.spec.schedule = grouped ? "hierarchical" : "ring";
    context.spec.payload = grouped ? "weights" : "gradients";
    context.size = 2;
    context.group = group.get();
    const absl::Status status = MakeExchange(std::move(context)).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    EXPECT_THAT(std::string(status.message()), testing::HasSubstr("exchange.fragments"));
  }
}

}  // namespace
}  // namespace gg
