// SPDX-License-Identifier: Apache-2.0
// One worker is several times slower than the others, all the time: they train on at nearly their own pace, and it goes along with what
// it manages.
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "tests/sim/epoch_cluster.h"

namespace gg {
namespace {

constexpr Rank kSlow = 3;
constexpr uint64_t kSteps = 300, kEpochs = 4;

EpochRun RunOf(const std::string& method, int size) {
  EpochRun run;
  run.size = size;
  run.steps = kSteps;
  run.epochs = kEpochs;
  run.step = absl::Milliseconds(50);  // the network is fast beside that
  run.evaluation = absl::Milliseconds(10);
  const std::vector<std::string> what = absl::StrSplit(method, '/');
  run.spec.algorithm = what[0];
  run.spec.overlap = what[1];
  run.spec.payload = run.spec.algorithm == "gossip-grad" ? "weights-momentum" : "weights";
  run.spec.bucket_bytes = 1 << 20;
  run.spec.adaptive_deadline = true;
  return run;
}

double FiveTimes(Rank rank, uint64_t /*step*/) {
  return rank == kSlow ? 5 : 1;
}

double Norm(const std::vector<float>& a, const std::vector<float>& b) {
  double sum = 0;
  for (size_t i = 0; i < a.size(); ++i) sum += std::pow(a[i] - b[i], 2);
  return std::sqrt(sum);
}

void ExpectAFewPercent(EpochRun run) {
  const EpochOutcome alike = EpochCluster(run).Run();
  run.factor = FiveTimes;
  const EpochOutcome slow = EpochCluster(run).Run();
  // All go at its pace until it is known.
  for (size_t epoch = 1; epoch < kEpochs; ++epoch) {
    testing::Test::RecordProperty(
        absl::StrCat("pace_of_", run.size, "_seed_", run.seed, "_epoch_", epoch),
        absl::StrCat(absl::FDivDuration(alike.Epoch(epoch), slow.Epoch(epoch))));
    EXPECT_LE(slow.Epoch(epoch), alike.Epoch(epoch) / 0.95) << "epoch " << epoch;
  }
  for (Rank r = 0; r < run.size; ++r) {
    if (r != kSlow) {
      EXPECT_EQ(slow.steps[r], kSteps * kEpochs) << r;
    }
  }
  EXPECT_GT(slow.steps[kSlow], kSteps * kEpochs / 8);
  // All samples are somewhere once, and the models have come near the same place, though one worker has little say.
  EXPECT_TRUE(slow.samples_kept);
  EXPECT_EQ(slow.trades, alike.trades);
  for (const auto& weights : slow.weights) EXPECT_EQ(weights, slow.weights[0]);
  const std::vector<float> origin(alike.weights[0].size());
  EXPECT_LE(Norm(slow.weights[0], alike.weights[0]), 0.5 * Norm(alike.weights[0], origin));
  EXPECT_LE(slow.distance, 1.5 * alike.distance + 0.15);
}

class Straggler : public testing::TestWithParam<const char*> {};

TEST_P(Straggler, CostsTheOthersAFewPercentAndStaysWithThem) {
  for (const auto& [size, seed] : {std::pair{8, 1}, {8, 4}, {5, 2}, {16, 3}}) {
    SCOPED_TRACE(absl::StrCat(size, " workers, seed ", seed));
    EpochRun run = RunOf(GetParam(), size);
    run.seed = static_cast<uint64_t>(seed);
    ExpectAFewPercent(run);
  }
}

TEST_P(Straggler, OneThatIsKnownNeedNotBeFoundOutAgain) {
  EpochRun run = RunOf(GetParam(), 8);
  run.epochs = 1;
  const absl::Duration alike = EpochCluster(run).Run().Epoch(0);
  run.known_late = kSlow;
  // It may have recovered meanwhile.
  EXPECT_GT(EpochCluster(run).Run().steps[kSlow], kSteps * 9 / 10);
  run.factor = FiveTimes;
  EXPECT_LE(EpochCluster(run).Run().Epoch(0), alike / 0.95);
}

TEST_P(Straggler, JitterLeavesNobodyOut) {
  EpochRun run = RunOf(GetParam(), 8);
  run.factor = [](Rank rank, uint64_t step) {
    Rng rng(1, absl::StrCat("test/jitter/", rank), step);
    const double hiccup = rng.Below(100) == 0 ? 8 : 0;
    return 0.5 + rng.Uniform() + hiccup;
  };
  const EpochOutcome outcome = EpochCluster(run).Run();
  for (size_t epoch = 0; epoch < kEpochs; ++epoch) EXPECT_EQ(outcome.skipped[epoch], 0u) << epoch;
  for (Rank r = 0; r < run.size; ++r) {
    EXPECT_EQ(outcome.steps[r], kSteps * kEpochs) << r;
    EXPECT_EQ(outcome.incidents[r], 0u) << r;
  }
}

TEST_P(Straggler, OneThatIsSlowNoMoreTakesPartAgain) {
  EpochRun run = RunOf(GetParam(), 8);
  run.factor = [](Rank rank, uint64_t step) { return rank == kSlow && step < 120 ? 5 : 1; };
  const EpochOutcome outcome = EpochCluster(run).Run();
  EXPECT_GT(outcome.skipped[0] + outcome.skipped[1], 0u);
  EXPECT_EQ(outcome.skipped[kEpochs - 1], 0u);
  // All steps of the last two epochs.
  EXPECT_GT(outcome.steps[kSlow], 2 * kSteps + 120);
}

INSTANTIATE_TEST_SUITE_P(Methods, Straggler,
                         testing::Values("gossip-grad/none", "gossip-grad/layerwise",
                                         "gossip-grad/step"));

TEST(OneStraggler, GoesEarlyToTheAveragesOfAll) {
  EpochRun run = RunOf("gossip-grad/layerwise", 8);
  run.spec.average_every = 50;
  const EpochOutcome alike = EpochCluster(run).Run();
  run.factor = FiveTimes;
  const EpochOutcome slow = EpochCluster(run).Run();
  // It takes longer until it is known: until then every average brings all into step with it.
  for (size_t epoch = 2; epoch < kEpochs; ++epoch) {
    EXPECT_LE(slow.Epoch(epoch), alike.Epoch(epoch) / 0.9) << "epoch " << epoch;
  }
}

TEST(OneStraggler, IsWaitedForWhereTheJobSaysSo) {
  EpochRun run = RunOf("gossip-grad/layerwise", 4);
  run.epochs = 2;
  run.spec.adaptive_deadline = false;
  run.factor = FiveTimes;
  const EpochOutcome outcome = EpochCluster(run).Run();
  EXPECT_EQ(outcome.skipped[0] + outcome.skipped[1], 0u);
  EXPECT_EQ(outcome.steps[kSlow], 2 * kSteps);
}

}  // namespace
}  // namespace gg
