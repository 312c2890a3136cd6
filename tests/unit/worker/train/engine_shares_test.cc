// SPDX-License-Identifier: Apache-2.0
//
// Built-in jobs whose workers divide each step by speed.
#include <unistd.h>

#include <cmath>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/engine/engine.h"

namespace gg {
namespace {

using ::testing::FloatNear;
using ::testing::Pointwise;

const std::vector<int64_t> kShares = {1024, 512, 256};
const std::vector<int64_t> kSamples = {16, 8, 4};  // that they give with batches of 16

// Each epoch is one step, so that any division of it has the same samples.
JobSpec OneStepAnEpoch() {
  JobSpec spec = SmallJob();
  spec.data.train_samples = 28;
  spec.optimizer.weight_decay = 0.01;
  return spec;
}

std::vector<WorkerRun> RunShared(const JobSpec& spec) {
  return RunJob(spec, 3, {}, nullptr, kShares);
}

std::vector<float> WeightsOfJointBatch(JobSpec spec) {
  spec.train.batch_size = spec.data.train_samples;
  return RunJob(spec, 1)[0].weights;
}

std::vector<float> ValuesOf(ConstFlat values) {
  return {values.begin(), values.end()};
}

TEST(EngineShares, AllReduceTakesTheStepsOfOneWorkerWithTheJointBatch) {
  for (const char* algorithm : {"allreduce", "allreduce-layerwise", "reduce-scatter"}) {
    for (const char* precision : {"fp32", "fp16"}) {
      SCOPED_TRACE(absl::StrCat(algorithm, " ", precision));
      JobSpec spec = OneStepAnEpoch();
      spec.exchange.algorithm = algorithm;
      spec.train.precision = precision;
      const std::vector<WorkerRun> runs = RunShared(spec);
      EXPECT_THAT(runs[0].weights, Pointwise(FloatNear(1e-6f), WeightsOfJointBatch(spec)));
      for (size_t rank = 0; rank < runs.size(); ++rank)
        EXPECT_EQ(runs[rank].result.samples, 3 * static_cast<uint64_t>(kSamples[rank]));
    }
  }
}

TEST(EngineShares, TheMeanOfGossipingReplicasTakesThatStepToo) {
  JobSpec spec = OneStepAnEpoch();
  spec.train.epochs = 1;
  spec.exchange.encoding = "fp32";
  spec.exchange.partners = 1;
  EXPECT_THAT(RunShared(spec)[0].weights, Pointwise(FloatNear(1e-6f), WeightsOfJointBatch(spec)));
}

TEST(EngineShares, TheGradientIsClippedBeforeItIsWeighted) {
  JobSpec spec = OneStepAnEpoch();
  spec.train.epochs = 1;
  spec.exchange.algorithm = "none";
  spec.exchange.final_average = false;
  spec.optimizer.weight_decay = 0;
  spec.optimizer.clip_norm = 0.01;
  spec.learning_rate.base = 1;
  const std::vector<WorkerRun> runs = RunShared(spec);
  const auto start = Build(*runs[0].device, spec, 0);
  for (size_t rank = 0; rank < runs.size(); ++rank) {
    const double moved = std::sqrt(*runs[0].device->SquaredDistance(
        start->stream(), start->arena().weights(), runs[rank].weights));
    EXPECT_NEAR(moved, 0.01 * static_cast<double>(kSamples[rank]) * 3 / 28, 1e-5) << rank;
  }
}

TEST(EngineShares, AJobWithAStepLimitEndsAtTheSamePlaceInItsData) {
  JobSpec spec = SmallJob();
  spec.data.train_samples = 336;  // 7 steps of 48, or 12 of 28
  spec.train.max_steps = 10;
  const TrainingResult result = RunShared(spec)[0].result;
  EXPECT_EQ(result.steps, 12u + 6u);  // The 144 samples of the second epoch need 6.
}

TEST(EngineShares, AScaledLearningRateFollowsTheSamplesOfAStep) {
  JobSpec spec = OneStepAnEpoch();
  spec.learning_rate.policy = "constant";
  spec.learning_rate.scaling = "linear";
  EXPECT_DOUBLE_EQ(RunShared(spec)[0].recorder.progress.back().learning_rate, 0.05 * 28 / 16);
}

TEST(EngineShares, ASlowWorkerEvaluatesLessAndNoTestSampleIsMissed) {
  const std::vector<WorkerRun> runs = RunShared(OneStepAnEpoch());
  std::vector<uint64_t> slices;
  for (const WorkerRun& run : runs) slices.push_back(run.result.average_samples);
  EXPECT_THAT(slices, testing::ElementsAre(57, 29, 14));
}

class TakeShare : public testing::Test {
 protected:
  TakeShare() {
    spec_.model = ModelSpec();
    spec_.model.name = "lenet-bn";
    spec_.data.shape = {1, 16, 16};
  }

  std::unique_ptr<Engine> MakeEngine(Device& device) const {
    return Engine::Make({.spec = spec_,
                         .data = OpenData(spec_.data, {.seed = 1, .cache_dir = ""}).value(),
                         .device = &device})
        .value();
  }

  static std::vector<float> Images(int64_t count) {
    Rng rng(1, "images");
    std::vector<float> x(static_cast<size_t>(count) * 16 * 16);
    for (float& value : x) value = rng.Normal();
    return x;
  }

  static std::vector<float> Gradient(Network& network) {
    const auto none = [](BlockIndex) { return absl::OkStatus(); };
    const std::vector<int32_t> labels(static_cast<size_t>(network.batch_size()), 1);
    EXPECT_TRUE(network.Forward(0, Images(network.batch_size()), labels, none).ok());
    EXPECT_TRUE(network.Backward(none).ok());
    return ValuesOf(network.arena().gradients());
  }

  JobSpec spec_ = SmallJob();
};

TEST_F(TakeShare, KeepsTheReplicaAndTrainsLikeAModelOfThatBatchSize) {
  const auto device = MakeDevice("auto", {.threads = 1, .deterministic = true}).value();
  const auto engine = MakeEngine(*device);
  ParamArena& arena = engine->arena();
  const std::vector<float> full = Gradient(engine->network());
  const std::vector<int32_t> labels(20, 1);
  const double loss = engine->network().Evaluate(Images(20), labels)->loss_sum;
  const std::vector<float> weights = ValuesOf(arena.weights()), buffers = ValuesOf(arena.buffers());

  ASSERT_EQ(engine->TakeShare(5), absl::OkStatus());
  ASSERT_EQ(&engine->arena(), &arena);
  EXPECT_EQ(engine->batch_size(), 16);
  EXPECT_EQ(ValuesOf(arena.weights()), weights);
  EXPECT_EQ(ValuesOf(arena.buffers()), buffers);
  EXPECT_EQ(engine->network().Evaluate(Images(20), labels)->loss_sum, loss);
  spec_.train.batch_size = 5;
  EXPECT_THAT(Gradient(engine->network()),
              Pointwise(FloatNear(1e-4f), Gradient(MakeEngine(*device)->network())));

  ASSERT_EQ(engine->TakeShare(16), absl::OkStatus());
  EXPECT_EQ(Gradient(engine->network()), full);
}

TEST_F(TakeShare, TimesNoKernelAgain) {
  spec_.train.batch_size = 6;
  const std::string path = absl::StrCat(testing::TempDir(), "/shares_", getpid(), ".tsv");
  std::ofstream(path).close();
  const auto device = MakeDevice("auto", {.threads = 1, .choices_file = path}).value();
  const auto engine = MakeEngine(*device);
  const std::string choices = ContentsOf(path);
  ASSERT_EQ(engine->TakeShare(5), absl::OkStatus());
  EXPECT_EQ(ContentsOf(path), choices);
  unlink(path.c_str());
}

TEST_F(TakeShare, IsLimitedByBatchStatisticsAndByMethodsThatFixTheBatch) {
  const auto device = MakeDevice("reference", {}).value();
  EXPECT_EQ(MakeEngine(*device)->share_rule(), ShareRule{.least_batch = 4});
  spec_.model.name = "lenet";
  EXPECT_EQ(MakeEngine(*device)->share_rule(), ShareRule{.least_batch = 1});
  spec_.exchange.algorithm = "hybrid";
  EXPECT_FALSE(MakeEngine(*device)->share_rule().has_choice());
}

}  // namespace
}  // namespace gg
