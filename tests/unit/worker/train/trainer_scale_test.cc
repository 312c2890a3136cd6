// SPDX-License-Identifier: Apache-2.0
//
// Jobs whose loss is scaled, with overflows where a test wants them. The reference device computes in fp32, in which a scale
// that is a power of two changes no bit; what fp16 makes of it is in tests/numeric/loss_scaling_test.cc.
#include <cmath>
#include <limits>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/reference/cpu_device.h"
#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/engine/updater.h"

namespace gg::trainer_scale_test {
namespace {

// In these calls of Unscale, counted from 0, the gradient has an infinite value in its last element.
class OverflowingDevice final : public CpuDevice {
 public:
  explicit OverflowingDevice(std::set<int> calls) : calls_(std::move(calls)) {}
  absl::string_view name() const override { return "overflowing"; }
  absl::Status Unscale(Stream& stream, LossScale* scale, Flat g) override {
    if (calls_.contains(call_++)) g[g.size() - 1] = std::numeric_limits<float>::infinity();
    return CpuDevice::Unscale(stream, scale, g);
  }

 private:
  const std::set<int> calls_;
  int call_ = 0;
};

// `calls` of rank 0, none of the others.
MakeDeviceOf FirstOverflows(const std::set<int>& calls) {
  return [calls](Rank r) {
    return std::make_unique<OverflowingDevice>(r == 0 ? calls : std::set<int>());
  };
}

MakeDeviceOf AllOverflow(const std::set<int>& calls) {
  return [calls](Rank) { return std::make_unique<OverflowingDevice>(calls); };
}

JobSpec ScaledJob() {
  JobSpec spec = SmallJob();
  spec.train.precision = "fp16";
  spec.train.epochs = 1;
  spec.optimizer.weight_decay = 0.01;
  return spec;
}

struct Method {
  const char* algorithm;
  const char* payload = "weights";
  const char* overlap = "layerwise";
};

constexpr Method kMethods[] = {{"gossip-grad"},
                               {"gossip-grad", "gradients"},
                               {"gossip-grad", "weights", "step"},
                               {"allreduce"},
                               {"allreduce-layerwise"},
                               {"reduce-scatter"},
                               {"d-psgd"},
                               {"easgd"}};

JobSpec WithMethod(JobSpec spec, const Method& method) {
  spec.exchange.algorithm = method.algorithm;
  spec.exchange.payload = method.payload;
  spec.exchange.overlap = method.overlap;
  spec.exchange.bucket_bytes = 0;
  if (spec.exchange.algorithm == "easgd") spec.exchange.period = 1;
  spec.exchange.asynchronous = false;  // the same bits each time
  return spec;
}

bool AllFiniteIn(const WorkerRun& run) {
  for (const float w : run.weights) {
    if (!std::isfinite(w)) return false;
  }
  return true;
}

TEST(TrainerScale, TheScaleOfACheckpointCountsUnlessTheJobFixesOne) {
  OverflowingDevice device({});
  UpdaterParts parts;
  parts.spec = ScaledJob();
  const std::unique_ptr<Network> network = Build(device, parts.spec, 0);
  parts.device = &device;
  parts.network = network.get();
  parts.stream = &network->stream();
  parts.metrics = &NullMetricSink();
  parts.loss_scale = 4096;
  EXPECT_EQ(Updater::Create(parts).value()->loss_scale(), 4096);
  parts.spec.train.loss_scale = 128;
  EXPECT_EQ(Updater::Create(parts).value()->loss_scale(), 128);
}

TEST(TrainerScale, WithoutAnOverflowItIsTheSameTraining) {
  for (const Method& method : kMethods) {
    SCOPED_TRACE(std::string(method.algorithm) + " " + method.payload + " " + method.overlap);
    JobSpec spec = WithMethod(ScaledJob(), method);
    for (const int size : {1, 2}) {
      const auto scaled = RunJob(spec, size);
      spec.train.loss_scale = 8;
      const auto fixed = RunJob(spec, size);
      spec.train.loss_scale = 0;
      spec.train.precision = "fp32";
      const auto plain = RunJob(spec, size);
      spec.train.precision = "fp16";
      for (size_t r = 0; r < plain.size(); ++r) {
        EXPECT_EQ(scaled[r].weights, plain[r].weights) << r << " of " << size;
        EXPECT_EQ(fixed[r].weights, plain[r].weights) << r << " of " << size;
      }
    }
  }
}

TEST(TrainerScale, WhatAllHaveLostMovesNoWeight) {
  for (const char* optimizer : {"sgd", "sgd-pytorch", "adam", "adamw", "lars", "lamb"}) {
    for (const Method& method : kMethods) {
      JobSpec spec = WithMethod(ScaledJob(), method);
      spec.optimizer.name = optimizer;
      if (spec.exchange.algorithm == std::string("reduce-scatter") && optimizer[0] == 'l') continue;
      SCOPED_TRACE(std::string(optimizer) + " " + method.algorithm + " " + method.payload);
      spec.train.max_steps = 1;
      spec.exchange.final_average =
          false;  // of easgd it would be the centre, which one step does not move
      std::vector<float> initial;
      const auto device = MakeDevice("reference", {}).value();
      const auto network = Build(*device, spec, 0);
      const Flat weights = network->arena().weights();
      initial.assign(weights.begin(), weights.end());
      for (const int size : {1, 2}) {
        // Two blocks, or both at once.
        const auto lost = RunJob(spec, size, {}, AllOverflow({0, 1}));
        const auto trained = RunJob(spec, size);
        for (size_t r = 0; r < lost.size(); ++r) {
          EXPECT_EQ(lost[r].weights, initial) << r << " of " << size;
          EXPECT_NE(trained[r].weights, initial) << r << " of " << size;
        }
      }
    }
  }
}

// Methods whose replicas are equal after every step stay so when one of them loses a gradient.
TEST(TrainerScale, AnOverflowOfOneWorkerKeepsReplicasEqual) {
  for (const char* algorithm : {"allreduce", "allreduce-layerwise", "reduce-scatter"}) {
    for (const char* optimizer : {"sgd", "adam"}) {
      SCOPED_TRACE(std::string(algorithm) + " " + optimizer);
      JobSpec spec = WithMethod(ScaledJob(), {algorithm});
      spec.optimizer.name = optimizer;
      spec.exchange.final_average = false;
      const auto plain = RunJob(spec, 3);
      const auto runs = RunJob(spec, 3, {}, FirstOverflows({1, 2, 4}));
      EXPECT_NE(runs[0].weights, plain[0].weights);
      EXPECT_TRUE(AllFiniteIn(runs[0]));
      for (const WorkerRun& run : runs) EXPECT_EQ(run.weights, runs[0].weights);
    }
  }
}

TEST(TrainerScale, NothingInfiniteReachesAPeer) {
  for (const Method& method : kMethods) {
    SCOPED_TRACE(std::string(method.algorithm) + " " + method.payload + " " + method.overlap);
    const auto runs = RunJob(WithMethod(ScaledJob(), method), 2, {}, FirstOverflows({0, 3, 5}));
    for (const WorkerRun& run : runs) {
      EXPECT_TRUE(AllFiniteIn(run));
      EXPECT_TRUE(run.recorder.incidents.empty()) << run.recorder.incidents[0].detail;
      EXPECT_EQ(run.result.skipped_exchanges, 0u);
    }
  }
}

// Adam's first update moves each weight by the rate. That it is the first does not depend on how many steps were lost before.
TEST(TrainerScale, ALostStepIsNoUpdateOfAdam) {
  JobSpec spec = ScaledJob();
  spec.optimizer.name = "adam";
  spec.optimizer.weight_decay = 0;
  spec.optimizer.epsilon = 1e-20;
  spec.learning_rate.policy = "constant";
  spec.learning_rate.base = 0.001;
  spec.train.max_steps = 3;
  const auto device = MakeDevice("reference", {}).value();
  const auto network = Build(*device, spec, 0);
  const Flat initial = network->arena().weights();
  const auto runs = RunJob(spec, 1, {}, AllOverflow({0, 1}));
  size_t moved = 0;
  for (size_t i = 0; i < initial.size(); ++i) {
    const float by = std::abs(runs[0].weights[i] - initial[i]);
    if (by == 0) continue;  // of a hidden unit that no sample needs
    EXPECT_NEAR(by, 0.001, 1e-6) << i;
    ++moved;
  }
  EXPECT_GT(moved, 500u);
}

TEST(TrainerScale, AGradientThatNoScaleHelpsEndsTheJob) {
  JobSpec spec = ScaledJob();
  spec.train.epochs = 5;
  std::set<int> all;
  for (int call = 0; call < 100; ++call) all.insert(call);
  WorkerRun run;
  run.device = std::make_unique<OverflowingDevice>(all);
  RunOne(spec, Load(spec), 0, 1, nullptr, run);
  EXPECT_EQ(run.status.code(), absl::StatusCode::kInternal);
  EXPECT_EQ(run.status.message().substr(0, 39), "step 40: gradients were infinite or not");
}

}  // namespace
}  // namespace gg::trainer_scale_test
