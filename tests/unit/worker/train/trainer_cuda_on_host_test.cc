// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs on the NVIDIA device, without a GPU (tests/support/cuda_on_host).
#include <algorithm>
#include <cmath>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/shape_ops.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"
#include "tests/support/graph_maker.h"
#include "tests/support/inproc_peers.h"
#include "tests/unit/worker/train/trainer_jobs.h"
#include "worker/elastic/batch_shares.h"
#include "worker/engine/speed.h"

namespace gg {
namespace {

struct Method {
  const char* algorithm;
  const char* overlap = "none";
  const char* optimizer = "sgd";
};

class TrainerOnCuda : public testing::TestWithParam<std::tuple<Method, int>> {
 protected:
  static JobSpec Job() {
    const Method& method = std::get<0>(GetParam());
    JobSpec spec = SmallJob();
    spec.exchange.algorithm = method.algorithm;
    spec.exchange.overlap = method.overlap;
    spec.exchange.payload = "weights";
    spec.exchange.period = 3;
    spec.exchange.asynchronous = false;  // easgd
    spec.optimizer.name = method.optimizer;
    spec.optimizer.clip_norm = 5;
    spec.data.exchange = "ring";
    return spec;
  }
  static int size() { return std::get<1>(GetParam()); }
};

// Products are summed in another order, so that the last bits differ.
TEST_P(TrainerOnCuda, LearnsWhatItDoesOnTheProcessorAndTwiceTheSameBits) {
  JobSpec spec = Job();
  const std::vector<WorkerRun> expected = RunJob(spec, size());
  spec.workers.device = "cuda";
  const std::vector<WorkerRun> runs = RunJob(spec, size()), again = RunJob(spec, size());
  for (size_t r = 0; r < runs.size(); ++r) {
    ASSERT_EQ(runs[r].weights.size(), expected[r].weights.size());
    EXPECT_EQ(runs[r].weights, again[r].weights);
    EXPECT_EQ(runs[r].result.model_checksum, WeightsChecksum(runs[r].weights));
    double largest = 0;
    for (size_t i = 0; i < runs[r].weights.size(); ++i) {
      const double d = double{runs[r].weights[i]} - double{expected[r].weights[i]};
      largest = std::max(largest, std::abs(d));
    }
    EXPECT_LT(largest, 1e-4);
    EXPECT_NEAR(runs[r].recorder.epochs.back().train_loss,
                expected[r].recorder.epochs.back().train_loss, 1e-4);
    EXPECT_EQ(runs[r].result.skipped_exchanges, 0u);
  }
}

// What a longer job has more is that of its steps.
TEST_P(TrainerOnCuda, StepsDoNotWaitForTheWholeDeviceAndCopyBatchesFromPinnedMemory) {
  constexpr int64_t kMoreSteps = 24;
  JobSpec spec = Job();
  spec.workers.device = "cuda";
  spec.train.epochs = 1;
  spec.exchange.average_every = 2;
  const auto stalls_of = [&](int64_t steps) {
    spec.data.train_samples = steps * spec.train.batch_size * size();
    const cuda_on_host::Stalls before = cuda_on_host::StallsSoFar();
    RunJob(spec, size());
    const cuda_on_host::Stalls after = cuda_on_host::StallsSoFar();
    return cuda_on_host::Stalls{after.device_waits - before.device_waits,
                                after.pageable_bytes - before.pageable_bytes};
  };
  const cuda_on_host::Stalls few = stalls_of(6), many = stalls_of(6 + kMoreSteps);
  ASSERT_GT(few.device_waits, 0) << "the counter sees nothing";
  // A pool of pushes takes a few buffers more or less, as they happen to come; it frees them at the end.
  EXPECT_LT(many.device_waits - few.device_waits, kMoreSteps * size() / 4);
  const int64_t labels = kMoreSteps * size() * spec.train.batch_size * sizeof(int32_t);
  EXPECT_LE(many.pageable_bytes - few.pageable_bytes, labels);
}

INSTANTIATE_TEST_SUITE_P(
    All, TrainerOnCuda,
    testing::Combine(testing::Values(Method{"gossip-grad", "layerwise"},
                                     Method{"gossip-grad", "step"},
                                     Method{"allreduce-layerwise", "none", "lars"},
                                     Method{"reduce-scatter"}, Method{"easgd"}, Method{"local-sgd"},
                                     Method{"cocod"}, Method{"sign-mean"}, Method{"sgp"},
                                     Method{"d-psgd"}),
                     testing::Values(2, 4)),
    [](const auto& test) {
      const Method& m = std::get<0>(test.param);
      return absl::StrReplaceAll(
          absl::StrCat(m.algorithm, "_", m.overlap, "_p", std::get<1>(test.param)), {{"-", "_"}});
    });

// A second passes whenever somebody looks.
class HastyClock : public Clock {
 public:
  absl::Time Now() override { return now_ += absl::Seconds(1); }
  bool Await(Monitor&, absl::FunctionRef<bool()> ready, absl::Time) override { return ready(); }

 private:
  absl::Time now_ = absl::FromUnixSeconds(1000);
};

// What the host reads and writes of a network before and after training.
TEST(NetworkOnCuda, TheHostReadsTheModelAndASpeedTestLeavesItAsItWas) {
  GraphMaker maker({1, 2, 2});
  auto v = maker.Add<model::Reshape>("flatten", {.shape = {0, -1}}, {maker.input()});
  v = maker.Add<model::Linear>("fc1", {.out_features = 5}, {v});
  v = maker.Add<model::BatchNorm>("bn1", {}, {v});
  maker.AddHead({.value = maker.Add<model::Linear>("fc2", {.out_features = 3}, {v})});
  const auto graph = std::make_shared<const model::Graph>(maker.Build());
  const auto device = MakeDevice("cuda", {}).value();
  auto network =
      MakeNetwork(*device,
                  {.model = {}, .graph = graph, .input = {1, 2, 2}, .classes = 3, .batch_size = 4})
          .value();
  const auto values = [&] {
    std::vector<std::vector<float>> all;
    const model::Graph read = network->Snapshot().value();
    for (const model::Parameter& parameter : read.parameters) all.push_back(*parameter.values);
    for (const model::Buffer& buffer : read.buffers) all.push_back(*buffer.values);
    return all;
  };
  const auto before = values();
  EXPECT_EQ(before[before.size() - 1].size(), 5u);
  MemoryDataset data;
  data.shape = {1, 2, 2};
  data.classes = 3;
  for (int i = 0; i < 16; ++i) data.pixels.push_back(static_cast<uint8_t>(i * 37 % 251));
  data.labels = {0, 1, 2, 1};
  HastyClock clock;
  const auto speed =
      MeasureSpeed(*device, *network, data, {}, clock, [] { return absl::OkStatus(); });
  ASSERT_TRUE(speed.ok()) << speed.status();
  EXPECT_EQ(values(), before);
}

TEST(SpeedTableOnCuda, EverybodyLearnsTheSameValues) {
  const auto device = MakeDevice("cuda", {}).value();
  InprocPeers peers(3);
  peers.Run([&](Rank r) {
    SpeedTable table(*device, peers.group(r), RealClock());
    const auto speeds = table.Run(100 * (r + 1), RealClock().Now() + absl::Seconds(60));
    ASSERT_TRUE(speeds.ok()) << speeds.status();
    for (size_t i = 0; i < 3; ++i) EXPECT_NEAR((*speeds)[i], 100.0 * (i + 1), 1e-3);
  });
  peers.Close();
}

}  // namespace
}  // namespace gg
