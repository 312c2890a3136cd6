// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs on the reference device, several workers as threads over the in-process transport.
#include "worker/train/trainer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/data/batch_source.h"
#include "worker/train/phase_timer.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

class TrainerOfSize : public ::testing::TestWithParam<int> {};

TEST_P(TrainerOfSize, LearnsSyntheticDataAndFillsItsResult) {
  const int size = GetParam();
  const JobSpec spec = SmallJob();
  const auto runs = RunJob(spec, size);
  const uint64_t steps = 3 * static_cast<uint64_t>(StepsPerEpoch(256, size, 16));
  uint64_t scored = 0;
  for (const WorkerRun& run : runs) {
    const TrainingResult& r = run.result;
    EXPECT_EQ(r.steps, steps);
    EXPECT_EQ(r.epochs, 3);
    EXPECT_EQ(r.samples, steps * 16);
    ASSERT_EQ(run.recorder.epochs.size(), 3u);
    EXPECT_LT(run.recorder.epochs[2].train_loss, run.recorder.epochs[0].train_loss);
    EXPECT_TRUE(run.recorder.epochs[2].evaluated);
    EXPECT_EQ(run.recorder.epochs[2].step, r.steps);
    EXPECT_LE(run.recorder.epochs[2].train_seconds, r.train_seconds);
    EXPECT_GE(run.recorder.epochs[2].sent_bytes, run.recorder.epochs[1].sent_bytes);
    EXPECT_LE(run.recorder.epochs[2].sent_bytes, r.sent_bytes);
    EXPECT_EQ(run.recorder.epochs[2].test_samples, r.average_samples);
    EXPECT_GT(r.replica_accuracy, 0.25);  // better than guessing one of four
    EXPECT_GT(r.squared_parameter_norm, 0);
    EXPECT_EQ(r.model_checksum, runs[0].result.model_checksum);  // all hold the average
    EXPECT_EQ(r.skipped_exchanges, 0u);
    EXPECT_EQ(r.sent_bytes > 0, size > 1);
    EXPECT_EQ(r.sent_messages > 0, size > 1);
    // The sample ring, apart from the exchange.
    EXPECT_EQ(r.ring_messages, size > 1 ? steps : 0);
    EXPECT_EQ(r.ring_bytes, r.ring_messages * 16 * (8 + 64));
    EXPECT_LE(r.ring_wait_seconds, r.wait_seconds);
    EXPECT_LE(run.recorder.epochs[2].ring_bytes, r.ring_bytes);
    EXPECT_GT(r.parameter_count, 64u * 16u);
    EXPECT_TRUE(run.recorder.incidents.empty());
    ASSERT_FALSE(run.recorder.progress.empty());
    EXPECT_TRUE(run.recorder.progress.back().completing);
    EXPECT_EQ(run.recorder.progress.back().step, steps);
    EXPECT_EQ(r.phase_seconds.size(), kPhaseCount);  // that they add up: step_loop_test.cc
    scored += r.average_samples;
  }
  EXPECT_EQ(scored, 100u);  // the slices cover the test set once
}

INSTANTIATE_TEST_SUITE_P(Sizes, TrainerOfSize, ::testing::Values(1, 2, 3, 4));

class TrainerWithLoss : public ::testing::TestWithParam<const char*> {};

TEST_P(TrainerWithLoss, LowersItAndLearnsTheClasses) {
  JobSpec spec = SmallJob();
  spec.model.loss = GetParam();
  spec.learning_rate.base = 0.1;
  spec.train.epochs = 12;
  const auto runs = RunJob(spec, 2);
  for (const WorkerRun& run : runs) {
    ASSERT_EQ(run.recorder.epochs.size(), 12u);
    EXPECT_LT(run.recorder.epochs[11].train_loss, 0.8 * run.recorder.epochs[0].train_loss);
    EXPECT_GT(run.result.replica_accuracy, 0.5);  // of four classes
  }
}

INSTANTIATE_TEST_SUITE_P(, TrainerWithLoss,
                         ::testing::Values("softmax-cross-entropy", "mean-squared-error",
                                           "binary-cross-entropy"));

// Epochs were scored by the replicas, whose models are not what easgd trains.
TEST(Trainer, EasgdIsScoredByItsCentre) {
  JobSpec spec = SmallJob();
  spec.exchange.algorithm = "easgd";
  spec.exchange.payload = "weights";
  spec.exchange.elastic_beta = 0.001;  // the centre stays near where all began
  spec.data.exchange = "none";
  spec.learning_rate.base = 0.1;
  spec.train.epochs = 12;
  for (const bool asynchronous : {false, true}) {
    SCOPED_TRACE(asynchronous);
    spec.exchange.asynchronous = asynchronous;
    spec.train.evaluate_every_epochs = 1;
    const auto runs = RunJob(spec, 3);
    uint64_t correct = 0;
    for (const WorkerRun& run : runs) {
      ASSERT_EQ(run.recorder.epochs.size(), 12u);
      correct += run.recorder.epochs[11].test_correct;
      EXPECT_GT(run.result.replica_accuracy, 0.8);
      if (asynchronous) continue;
      // Nothing is pulled after the last step.
      EXPECT_EQ(run.recorder.epochs[11].test_correct, run.result.average_correct);
      EXPECT_NEAR(run.recorder.epochs[11].test_loss_sum, run.result.average_loss_sum, 1e-3);
    }
    EXPECT_LT(correct, 60u);
    if (asynchronous) continue;
    spec.train.evaluate_every_epochs = 0;
    const auto unseen = RunJob(spec, 3);
    for (size_t r = 0; r < runs.size(); ++r) {
      EXPECT_EQ(unseen[r].result.replica_accuracy, runs[r].result.replica_accuracy);
      EXPECT_EQ(unseen[r].weights, runs[r].weights) << "to be scored changes nothing";
    }
  }
}

// From rest Nesterov's first step carries the model where a plain one does; only the weights are further. The second
// step pulls there.
TEST(Trainer, EasgdWithNesterovPullsAtTheModelAndNotAtTheWeightsAheadOfIt) {
  JobSpec spec = SmallJob();
  spec.exchange.algorithm = "easgd";
  spec.exchange.payload = "weights";
  spec.exchange.elastic_beta = 0.5;
  spec.exchange.period = 1;
  spec.optimizer.weight_decay = 0.01;
  spec.optimizer.rate_factors = {{"*.weight", 0.5}};
  spec.exchange.asynchronous = false;  // else who asks first may differ from run to run
  for (const char* name : {"sgd", "sgd-pytorch"}) {
    SCOPED_TRACE(name);
    spec.optimizer.name = name;
    spec.optimizer.nesterov = false;
    spec.train.max_steps = 1;
    const auto unmoved = RunJob(spec, 2);  // all stood at the centre when the step began
    spec.train.max_steps = 2;
    const auto plain = RunJob(spec, 2);
    spec.optimizer.nesterov = true;
    const auto ahead = RunJob(spec, 2);
    for (size_t r = 0; r < plain.size(); ++r) {
      EXPECT_THAT(ahead[r].weights,
                  ::testing::Pointwise(::testing::FloatNear(1e-6f), plain[r].weights));
      EXPECT_THAT(ahead[r].weights, ::testing::Not(::testing::Pointwise(::testing::FloatNear(1e-4f),
                                                                        unmoved[r].weights)));
    }
  }
}

TEST(Trainer, APatternThatMatchesNothingIsToldBeforeTheFirstStep) {
  JobSpec spec = SmallJob();
  spec.optimizer.weight_decays = {{"bn*", 0}};
  WorkerRun run;
  RunOne(spec, Load(spec), 0, 1, nullptr, run);
  EXPECT_TRUE(absl::IsInvalidArgument(run.status)) << run.status;
  EXPECT_THAT(std::string(run.status.message()), ::testing::HasSubstr("fc1.weight, fc1.bias"));
}

TEST(Trainer, StepLimitEndsInsideAnEpoch) {
  JobSpec spec = SmallJob();
  spec.train.max_steps = 5;
  const auto runs = RunJob(spec, 2);
  for (const WorkerRun& run : runs) {
    EXPECT_EQ(run.result.steps, 5u);
    EXPECT_EQ(run.result.epochs, 5.0 / 8.0);
    ASSERT_EQ(run.recorder.epochs.size(), 1u);
    EXPECT_EQ(run.recorder.epochs[0].epoch, 1u);
  }
}

TEST(Trainer, UnequalBatchesEndTheirEpochsTogetherAndInOneModel) {
  JobSpec spec = SmallJob();
  spec.exchange.algorithm = "cocod";
  spec.data.exchange = "none";
  spec.exchange.proportional_batches = true;
  const std::vector<int64_t> batches = {30, 2, 16};
  const auto runs = RunJob(spec, 3, batches);
  const uint64_t steps = 3 * 6;  // 256 samples in steps of 48
  for (size_t r = 0; r < 3; ++r) {
    const WorkerRun& run = runs[r];
    EXPECT_EQ(run.result.steps, steps);
    EXPECT_EQ(run.result.epochs, 3);
    EXPECT_EQ(run.result.samples, steps * static_cast<uint64_t>(batches[r]));
    EXPECT_EQ(run.result.model_checksum, runs[0].result.model_checksum);
    EXPECT_LT(run.recorder.epochs[2].train_loss, run.recorder.epochs[0].train_loss);
  }
  // The final model is nearest to the replica that has seen the most.
  EXPECT_LT(runs[0].result.squared_distance, runs[1].result.squared_distance);
  EXPECT_LT(runs[0].result.squared_distance, runs[2].result.squared_distance);
}

TEST(Trainer, MoreWorkersThanABatchPerShardStillFinish) {
  JobSpec spec = SmallJob();
  spec.data.train_samples = 1003 % 50;  // 3 samples
  spec.train.epochs = 2;
  for (const WorkerRun& run : RunJob(spec, 3)) EXPECT_EQ(run.result.steps, 2u);
}

TEST(Trainer, StopEndsTheRunWithItsReason) {
  JobSpec spec = SmallJob();
  spec.train.epochs = 100000;
  const Data data = Load(spec);
  auto device = MakeDevice("reference", {});
  ASSERT_TRUE(device.ok());
  auto network = Build(**device, spec, 0);
  Recorder recorder;
  BorrowedEngine engine(spec, **device, *network, data.train, data.test);
  TrainerContext context;
  context.view.spec = spec;
  context.workload = &engine;
  context.view.clock = &RealClock();
  context.view.metrics = &NullMetricSink();
  context.view.reporter = &recorder;
  auto trainer = Trainer::Make(context);
  ASSERT_TRUE(trainer.ok()) << trainer.status();
  recorder.on_progress = [&] {
    (*trainer)->Stop(absl::CancelledError("cancelled by the user"));
    (*trainer)->Stop(absl::InternalError("too late"));
  };
  const auto result = (*trainer)->Run();
  EXPECT_EQ(result.status(), absl::CancelledError("cancelled by the user"));
  EXPECT_EQ(recorder.progress.size(), 1u);
}

TEST(Trainer, WeightsThatExplodeInTheLastStepAreNoResult) {
  JobSpec spec = SmallJob();
  spec.learning_rate.base = 1e15;
  spec.train.max_steps = 1;
  const Data data = Load(spec);
  WorkerRun run;
  RunOne(spec, data, 0, 1, nullptr, run);
  EXPECT_EQ(run.status.code(), absl::StatusCode::kInternal);
  EXPECT_THAT(std::string(run.status.message()), HasSubstr("the weights have exploded"));
}

TEST(Trainer, DivergenceNamesTheStepAndARemedy) {
  JobSpec spec = SmallJob();
  spec.learning_rate.base = 1e30;
  const Data data = Load(spec);
  WorkerRun run;
  RunOne(spec, data, 0, 1, nullptr, run);
  EXPECT_EQ(run.status.code(), absl::StatusCode::kInternal);
  EXPECT_THAT(std::string(run.status.message()), HasSubstr("step "));
  EXPECT_THAT(std::string(run.status.message()), HasSubstr("learning_rate"));
}

TEST(Trainer, RefusesMoreWorkersThanSamples) {
  JobSpec spec = SmallJob();
  spec.data.train_samples = 2;
  const Data data = Load(spec);
  WorkerRun run;
  RunOne(spec, data, 0, 3, nullptr, run);
  EXPECT_EQ(run.status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(run.status.message()), HasSubstr("2 samples"));
}

}  // namespace
}  // namespace gg
