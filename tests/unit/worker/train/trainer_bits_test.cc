// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs whose results are the same, or not, to the last bit.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/algorithms.h"
#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/data/batch_source.h"
#include "worker/exchange/exchange.h"
#include "worker/optim/optimizer.h"
#include "worker/train/trainer.h"

namespace gg {
namespace {

// The textbook loop: one batch, one gradient, one update, nothing else.
void TrainByTheBook(const JobSpec& spec, std::vector<float>& weights, uint64_t& checksum) {
  const Data data = Load(spec);
  auto device = MakeDevice("reference", {});
  ASSERT_TRUE(device.ok());
  auto network = Build(**device, spec, 0);
  auto stream = (*device)->MakeStream();
  ASSERT_TRUE(stream.ok());
  auto optimizer = MakeOptimizer(spec.optimizer, **device, **stream, network->arena());
  ASSERT_TRUE(optimizer.ok());
  ShardStore store(*data.train, {0, 256});
  BatchSourceOptions options;
  options.batch_size = 16;
  options.steps_per_epoch = 16;
  options.load.spec = spec.data;
  options.seed = spec.train.seed;
  auto source = MakeBatchSource(store, options);
  ASSERT_TRUE(source.ok());
  for (uint64_t step = 0; step < 48; ++step) {
    (*source)->StartNext(step);
    auto batch = (*source)->Next(step, absl::InfiniteDuration());
    ASSERT_TRUE(batch.ok()) << batch.status();
    const auto pass = [](BlockIndex) { return absl::OkStatus(); };
    ASSERT_TRUE(network->Forward(step, batch->x, batch->labels, pass).ok());
    ASSERT_TRUE(network->Backward(pass).ok());
    const double rate = LearningRate(spec.learning_rate, step, 16, 48, 1);
    for (BlockIndex b = 0; b < network->arena().block_count(); ++b) {
      ASSERT_TRUE((*optimizer)->Update(b, step, rate).ok());
    }
  }
  const Flat live = network->arena().weights();
  weights.assign(live.begin(), live.end());
  checksum = WeightsChecksum(network->arena().weights());
}

// Every method that the registry knows, whole, from the job's spec to the model that is handed over.
TEST(TrainerBits, OneWorkerEqualsSequentialSgdBitForBitWhateverTheMethod) {
  JobSpec spec = SmallJob();
  spec.optimizer.weight_decay = 0.001;
  spec.learning_rate.warmup_epochs = 1;
  std::vector<float> weights;
  uint64_t checksum = 0;
  ASSERT_NO_FATAL_FAILURE(TrainByTheBook(spec, weights, checksum));
  ASSERT_FALSE(weights.empty());
  ASSERT_GE(AlgorithmNames().size(), 13u);
  spec.exchange.payload = "weights";
  spec.exchange.period = 3;  // of 48 steps
  for (const absl::string_view method : AlgorithmNames()) {
    spec.exchange.algorithm = std::string(method);
    for (const char* overlap : {"none", "layerwise", "step"}) {
      for (const bool asynchronous : {false, true}) {
        if (asynchronous && method != "easgd") continue;
        if (overlap[0] != 'n' && method != "gossip-grad" && method != "sgp") continue;
        SCOPED_TRACE(absl::StrCat(method, " ", overlap, asynchronous ? " asynchronous" : ""));
        spec.exchange.overlap = overlap;
        spec.exchange.asynchronous = asynchronous;
        spec.exchange.average_every = asynchronous ? 5 : 0;
        const auto runs = RunJob(spec, 1);
        EXPECT_EQ(runs[0].weights, weights);
        EXPECT_EQ(runs[0].result.model_checksum, checksum);
        EXPECT_EQ(runs[0].result.sent_messages, 0u);
      }
    }
  }
}

// Two optimizers with two state vectors and one whose state a clipped gradient would show in.
TEST(TrainerBits, EveryOptimizerLearnsAloneAndInACluster) {
  for (const char* name : {"sgd-pytorch", "adam", "adamw", "lars", "lamb"}) {
    SCOPED_TRACE(name);
    JobSpec spec = SmallJob();
    spec.optimizer.name = name;
    spec.optimizer.weight_decay = 1e-4;
    spec.optimizer.weight_decays = {{"*.bias", 0}};
    spec.optimizer.clip_norm = 5;
    const bool adaptive = spec.optimizer.name[0] == 'a' || spec.optimizer.name == "lamb";
    if (adaptive) spec.learning_rate.base = 0.005;
    if (spec.optimizer.name == "lars") spec.optimizer.trust_coefficient = 0.1;
    for (const int size : {1, 3}) {
      const auto first = RunJob(spec, size), second = RunJob(spec, size);
      for (size_t r = 0; r < first.size(); ++r) {
        const auto& epochs = first[r].recorder.epochs;
        EXPECT_LT(epochs[2].train_loss, epochs[0].train_loss);
        EXPECT_EQ(first[r].weights, second[r].weights) << "rank " << r << " of " << size;
        EXPECT_EQ(first[r].result.model_checksum, first[0].result.model_checksum);
      }
    }
  }
}

TEST(TrainerBits, AClippedGradientChangesTheRunAndALooseBoundDoesNot) {
  JobSpec spec = SmallJob();
  const auto weights = [&] { return RunJob(spec, 2)[0].weights; };
  const std::vector<float> plain = weights();
  spec.optimizer.clip_norm = 1e6;
  spec.optimizer.clip_value = 1e6;
  EXPECT_EQ(weights(), plain);
  spec.optimizer.clip_norm = 0.01;
  EXPECT_NE(weights(), plain);
  spec.optimizer.clip_norm = 0;
  spec.optimizer.clip_value = 1e-4;
  EXPECT_NE(weights(), plain);
}

TEST(TrainerBits, SameSeedGivesTheSameBitsTwiceOnFourWorkers) {
  JobSpec spec = SmallJob();
  spec.exchange.overlap = "layerwise";
  const auto first = RunJob(spec, 4);
  const auto second = RunJob(spec, 4);
  for (size_t r = 0; r < 4; ++r) {
    EXPECT_EQ(first[r].weights, second[r].weights) << "rank " << r;
    EXPECT_EQ(first[r].result.squared_distance, second[r].result.squared_distance);
    for (size_t e = 0; e < 3; ++e) {
      EXPECT_EQ(first[r].recorder.epochs[e].train_loss, second[r].recorder.epochs[e].train_loss);
      EXPECT_EQ(first[r].recorder.epochs[e].test_correct,
                second[r].recorder.epochs[e].test_correct);
    }
  }
  spec.train.seed = 8;
  EXPECT_NE(RunJob(spec, 4)[0].weights, first[0].weights);
}

TEST(TrainerBits, EqualBatchesAreTheDefaultBitForBit) {
  JobSpec spec = SmallJob();
  spec.exchange.algorithm = "cocod";
  spec.data.exchange = "none";
  EXPECT_EQ(RunJob(spec, 3, {16, 16, 16})[1].weights, RunJob(spec, 3)[1].weights);
}

}  // namespace
}  // namespace gg
