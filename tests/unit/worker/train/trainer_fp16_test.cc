// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs in fp16, on the NVIDIA device without a GPU (tests/support/cuda_on_host), whose memory is the processor's.
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/worker/train/trainer_jobs.h"

namespace gg {
namespace {

std::unique_ptr<Device> Capturing(Rank) {
  return MakeDevice("cuda", {.capture = true}).value();
}

TEST(TrainerFp16, LearnsWhatFp32Learns) {
  for (const char* algorithm : {"gossip-grad", "allreduce-layerwise", "allreduce"}) {
    JobSpec spec = SmallJob();
    spec.exchange.algorithm = algorithm;
    spec.optimizer.name = "adam";
    spec.learning_rate.base = 0.005;
    for (const int size : {1, 2}) {
      SCOPED_TRACE(std::string(algorithm) + " of " + std::to_string(size));
      spec.train.precision = "fp32";
      const auto full = RunJob(spec, size);
      spec.train.precision = "fp16";
      const auto half = RunJob(spec, size, {}, Capturing);
      for (size_t r = 0; r < half.size(); ++r) {
        const auto &want = full[r].recorder.epochs, &got = half[r].recorder.epochs;
        ASSERT_EQ(got.size(), 3u);
        EXPECT_LT(got[2].train_loss, got[0].train_loss);
        EXPECT_NEAR(got[2].train_loss, want[2].train_loss, 0.01);
        EXPECT_TRUE(half[r].recorder.incidents.empty());
        EXPECT_EQ(half[r].result.model_checksum, half[0].result.model_checksum);
        EXPECT_NE(half[r].weights, full[r].weights) << "this was no fp16";
      }
    }
  }
}

TEST(TrainerFp16, WeighsUnequalSharesAsFp32DoesOnTheCpu) {
  JobSpec spec = SmallJob();
  spec.exchange.algorithm = "allreduce";
  const std::vector<int64_t> shares = {1024, 256};
  const auto full = RunJob(spec, 2, {}, nullptr, shares);
  spec.train.precision = "fp16";
  const auto half = RunJob(spec, 2, {}, Capturing, shares);
  EXPECT_THAT(half[1].weights, testing::Pointwise(testing::FloatNear(0.005f), full[1].weights));
}

}  // namespace
}  // namespace gg
