// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "core/spec/validate.h"
#include "tests/unit/core/spec/good_spec.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST(Warnings, TellOfSettingsOfANetworkThatIsNotUsed) {
  JobSpec spec = GoodSpec();
  spec.model.initial = "random";
  spec.model.checksum = "0123456789abcdef";
  ASSERT_THAT(Warnings(spec), SizeIs(2));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.model.initial");
  EXPECT_EQ(Warnings(spec)[1].path, "spec.model.checksum");
  spec.model.file = "net.onnx";
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.model.name = "resnet18";
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_THAT(ToString(Warnings(spec)[0]),
              HasSubstr("spec.model.name: is not used: the model comes from net.onnx"));
  EXPECT_THAT(Validate(spec), IsEmpty());
}

TEST(Warnings, TellOfGradientsWithoutAnAverage) {
  JobSpec spec = GoodSpec();
  spec.workers.max = 4;
  spec.exchange.payload = "gradients";
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.exchange.payload");
  EXPECT_THAT(Validate(spec), IsEmpty());
  spec.exchange.average_every = 50;
  EXPECT_THAT(Warnings(spec), IsEmpty());
}

TEST(Warnings, TellOfAnAverageThatNeverComes) {
  JobSpec spec = GoodSpec();
  spec.exchange.average_every = 50;
  for (const char* algorithm : {"allreduce", "allreduce-layerwise", "reduce-scatter",
                                "periodic-average", "local-sgd", "cocod"}) {
    spec.exchange.algorithm = algorithm;
    ASSERT_THAT(Warnings(spec), SizeIs(1)) << algorithm;
    EXPECT_EQ(Warnings(spec)[0].path, "spec.exchange.average_every");
    EXPECT_THAT(Warnings(spec)[0].message, HasSubstr(algorithm));
    EXPECT_THAT(Validate(spec), IsEmpty());
  }
  for (const char* algorithm :
       {"gossip-grad", "d-psgd", "sgp", "gosgd", "ad-psgd", "easgd", "none"}) {
    spec.exchange.algorithm = algorithm;
    EXPECT_THAT(Warnings(spec), IsEmpty()) << algorithm;
  }
}

TEST(Warnings, ClaimNoMoreOfTheReplicasThanThatTheirWeightsAreTheSame) {
  JobSpec spec = GoodSpec();
  spec.exchange.average_every = 50;
  for (const char* algorithm : {"allreduce", "allreduce-layerwise", "reduce-scatter"}) {
    spec.exchange.algorithm = algorithm;
    ASSERT_THAT(Warnings(spec), SizeIs(1)) << algorithm;
    // The running statistics of batch normalisation are each worker's own until the end.
    EXPECT_THAT(Warnings(spec)[0].message, HasSubstr("the same weights"));
  }
}

// Four workers that train 12 steps, of 64 samples each.
JobSpec TwelveSteps() {
  JobSpec spec = GoodSpec();
  spec.workers.min = spec.workers.max = 4;
  spec.data.train_samples = 1000;  // 250 for each
  spec.train.epochs = 3;
  return spec;
}

TEST(Warnings, TellOfACentreThatNeverMoves) {
  JobSpec spec = TwelveSteps();
  spec.exchange.algorithm = "easgd";
  spec.exchange.period = 12;
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.exchange.period = 13;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.exchange.period");
  EXPECT_THAT(Warnings(spec)[0].suggestion, HasSubstr("12"));
  EXPECT_THAT(Validate(spec), IsEmpty());
  spec.train.max_steps = 7;
  spec.exchange.period = 8;
  EXPECT_THAT(Warnings(spec), SizeIs(1));
  spec.workers.max = 1;
  spec.workers.min = 1;
  EXPECT_THAT(Warnings(spec), IsEmpty()) << "a worker alone has no centre";
}

// Of easgd alone it was told.
TEST(Warnings, TellOfEveryPeriodLongerThanTheTraining) {
  for (const char* algorithm : {"periodic-average", "local-sgd", "cocod"}) {
    SCOPED_TRACE(algorithm);
    JobSpec spec = TwelveSteps();
    spec.exchange.algorithm = algorithm;
    spec.exchange.period = 12;
    EXPECT_THAT(Warnings(spec), IsEmpty());
    spec.exchange.period = 1000000;
    ASSERT_THAT(Warnings(spec), SizeIs(1));
    EXPECT_EQ(ToString(Warnings(spec)[0]),
              std::string("spec.exchange.period: of 1000000 steps is longer than the whole "
                          "training run of 12: ") +
                  algorithm + " would average only at the end, if at all; use at most 12");
    EXPECT_THAT(Validate(spec), IsEmpty());
  }
  JobSpec spec = TwelveSteps();
  spec.exchange.algorithm = "local-sgd";
  spec.exchange.period = 1000000;
  spec.exchange.local_from_epoch = 1;
  EXPECT_THAT(Warnings(spec), IsEmpty()) << "averages in each step of the first epoch";
}

TEST(Warnings, TellOfAPeriodThatNobodyWrote) {
  struct Own {
    const char* algorithm;
    int64_t period;
  };
  for (const Own& own :
       std::vector<Own>{{"periodic-average", 2}, {"local-sgd", 8}, {"cocod", 5}, {"easgd", 4}}) {
    SCOPED_TRACE(own.algorithm);
    JobSpec spec = TwelveSteps();
    spec.exchange.algorithm = own.algorithm;
    spec.train.max_steps = own.period;
    EXPECT_THAT(Warnings(spec), IsEmpty());
    --spec.train.max_steps;
    ASSERT_THAT(Warnings(spec), SizeIs(1));
    EXPECT_EQ(Warnings(spec)[0].path, "spec.exchange.period");
    EXPECT_THAT(Warnings(spec)[0].message, HasSubstr(", the algorithm's default,"));
  }
}

TEST(Warnings, TellOfAnAverageAfterTheEnd) {
  for (const char* algorithm :
       {"gossip-grad", "d-psgd", "sgp", "gosgd", "ad-psgd", "easgd", "none"}) {
    SCOPED_TRACE(algorithm);
    JobSpec spec = TwelveSteps();
    spec.exchange.algorithm = algorithm;
    spec.exchange.average_every = 12;
    EXPECT_THAT(Warnings(spec), IsEmpty());
    spec.exchange.average_every = 13;
    ASSERT_THAT(Warnings(spec), SizeIs(1));
    EXPECT_EQ(ToString(Warnings(spec)[0]),
              "spec.exchange.average_every: of 13 steps is longer than the whole training run of "
              "12: no average would be taken during training; use at most 12");
    spec.workers.min = spec.workers.max = 1;
    EXPECT_THAT(Warnings(spec), IsEmpty()) << "a worker alone has nothing to average";
  }
}

TEST(Warnings, TellOfPushesThatMayBeVeryLate) {
  JobSpec spec = GoodSpec();
  spec.exchange.staleness_bound = 11;
  spec.exchange.algorithm = "gosgd";
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.exchange.algorithm = "sgp";
  spec.exchange.overlap = "step";
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.exchange.staleness_bound");
  EXPECT_THAT(Warnings(spec)[0].message, HasSubstr("far apart"));
  EXPECT_THAT(Validate(spec), IsEmpty());
  spec.exchange.staleness_bound = 10;
  EXPECT_THAT(Warnings(spec), IsEmpty());
}

TEST(Warnings, TellOfALimitThatRefusesEveryModel) {
  JobSpec spec = GoodSpec();
  spec.exchange.norm_limit = 0.5;
  const auto warnings = Warnings(spec);
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_EQ(warnings[0].path, "spec.exchange.norm_limit");
  for (const double fine : {0.0, 1.0, 3.0}) {
    spec.exchange.norm_limit = fine;
    EXPECT_TRUE(Warnings(spec).empty()) << fine;
  }
}

TEST(Warnings, TellOfCheckpointsWithoutAFolder) {
  JobSpec spec = GoodSpec();
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.checkpoint.every_steps = 100;
  ASSERT_THAT(Warnings(spec, {"spec.checkpoint.keep"}), SizeIs(2));  // the default, but asked for
  EXPECT_EQ(Warnings(spec)[0].path, "spec.checkpoint.every_steps");
  EXPECT_THAT(Warnings(spec)[0].suggestion, HasSubstr("spec.checkpoint.folder"));
  spec.checkpoint.replicas = 2;
  EXPECT_EQ(Warnings(spec).back().path, "spec.checkpoint.replicas");
  spec.checkpoint.folder = "runs";
  EXPECT_THAT(Warnings(spec, {"spec.checkpoint.keep"}), IsEmpty());
}

TEST(Warnings, TellOfABatchLargerThanAShare) {
  JobSpec spec = GoodSpec();
  spec.data.train_samples = 100;
  spec.workers.min = spec.workers.max = 2;
  spec.train.batch_size = 50;
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.train.batch_size = 51;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.train.batch_size");
  EXPECT_THAT(Validate(spec), IsEmpty());
}

TEST(Warnings, TellOfNesterovWithoutMomentum) {
  JobSpec spec = GoodSpec();
  spec.optimizer.nesterov = true;
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.optimizer.momentum = 0;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.optimizer.nesterov");
  EXPECT_THAT(Validate(spec), IsEmpty());
}

TEST(Warnings, TellOfWhatAnOptimizerDoesNotUse) {
  JobSpec spec = GoodSpec();
  spec.optimizer.name = "adam";
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.optimizer.nesterov = true;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(ToString(Warnings(spec)[0]),
            "spec.optimizer.nesterov: is not used by adam; use optimizer sgd or sgd-pytorch, or "
            "remove nesterov");
}

TEST(Warnings, TellOfAnOverlapThatClippingTakesAway) {
  JobSpec spec = GoodSpec();
  spec.optimizer.clip_norm = 1;
  EXPECT_THAT(Warnings(spec), IsEmpty()) << "one worker has nothing to overlap with";
  spec.workers.max = 4;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.optimizer.clip_norm");
  spec.exchange.algorithm = "allreduce";
  EXPECT_THAT(Warnings(spec), IsEmpty());
  spec.exchange.algorithm = "reduce-scatter";
  EXPECT_THAT(Warnings(spec), SizeIs(1));
}

TEST(Warnings, TellOfALossScaleThatNothingNeeds) {
  JobSpec spec = GoodSpec();
  spec.train.loss_scale = 1024;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(
      ToString(Warnings(spec)[0]),
      "spec.train.loss_scale: is not used by precision fp32; remove it, or use precision fp16");
  spec.train.precision = "fp16";
  EXPECT_THAT(Warnings(spec), IsEmpty());
}

TEST(Warnings, TellOfCudaGraphsWithoutAGpu) {
  JobSpec spec = GoodSpec();
  spec.train.cuda_graphs = true;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.train.cuda_graphs");
  spec.workers.device = "cuda";
  EXPECT_THAT(Warnings(spec), IsEmpty());
}

TEST(Warnings, TellOfAWarmUpThatNeverEnds) {
  JobSpec spec = GoodSpec();
  spec.train.epochs = 2;
  spec.learning_rate.warmup_epochs = 2;
  ASSERT_THAT(Warnings(spec), SizeIs(1));
  EXPECT_EQ(Warnings(spec)[0].path, "spec.learning_rate.warmup_epochs");
  spec.train.epochs = -1;  // The error about this value says it all.
  EXPECT_THAT(Warnings(spec), IsEmpty());
}

}  // namespace
}  // namespace gg
