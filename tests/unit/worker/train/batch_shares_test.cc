// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/batch_shares.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <utility>

#include "tests/support/fake_clock.h"
#include "tests/support/inproc_peers.h"
#include "worker/engine/speed.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Takes its time for each pass, trains buffers as batch normalisation does.
class TimedNetwork : public Network {
 public:
  TimedNetwork(FakeClock& clock, Device& device, std::vector<absl::Duration> steps)
      : clock_(clock), steps_(std::move(steps)) {
    BlockInfo block{.name = "fc1"};
    block.tensors.push_back({.name = "fc1.weight", .shape = {3}});
    arena_ = ParamArena::Create(device, {block}, 2).value();
    arena_->weights()[1] = 0.5f;
    arena_->buffers()[0] = 0.25f;
    stream_ = device.MakeStream().value();
  }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t batch_size() const override { return 8; }
  absl::StatusOr<LossResult> Forward(uint64_t, ConstFlat x, Targets targets, BlockNeeded) override {
    const absl::Span<const int32_t> labels = targets.labels;
    EXPECT_EQ(x.size(), 8u * 6);
    EXPECT_EQ(labels.size(), 8u);
    clock_.Advance(steps_[std::min(done++, steps_.size() - 1)]);
    arena_->buffers()[0] += 1;
    return LossResult();
  }
  absl::Status Backward(GradientReady) override { return absl::OkStatus(); }
  absl::StatusOr<LossResult> Evaluate(ConstFlat, Targets) override {
    return absl::UnimplementedError("not asked for");
  }
  void ScaleLoss(const float*) override {}
  std::string PlanText() const override { return "no plan"; }
  absl::StatusOr<model::Graph> Snapshot() const override { return model::Graph(); }
  size_t done = 0;  // steps

 private:
  FakeClock& clock_;
  const std::vector<absl::Duration> steps_;
  std::unique_ptr<ParamArena> arena_;
  std::unique_ptr<Stream> stream_;
};

class MeasureSpeedTest : public ::testing::Test {
 protected:
  MeasureSpeedTest() : device_(MakeDevice("reference", {}).value()) {
    data_.shape = {1, 2, 3};
    data_.classes = 2;
    data_.pixels.resize(5 * 6);  // fewer than a batch
    data_.labels.resize(5);
  }
  absl::StatusOr<double> Measure(TimedNetwork& network) {
    return MeasureSpeed(*device_, network, data_, {}, clock_, [this] { return may_continue_; });
  }
  const std::unique_ptr<Device> device_;
  FakeClock clock_;
  MemoryDataset data_;
  absl::Status may_continue_;
};

TEST_F(MeasureSpeedTest, CountsTenStepsWithoutTheFirstTwo) {
  TimedNetwork network(clock_, *device_,
                       {absl::Seconds(9), absl::Seconds(5), absl::Milliseconds(250)});
  const auto speed = Measure(network);
  ASSERT_TRUE(speed.ok()) << speed.status();
  EXPECT_EQ(*speed, 32);
  EXPECT_EQ(network.done, 12u);
}

TEST_F(MeasureSpeedTest, TakesAtLeastASecond) {
  TimedNetwork network(clock_, *device_, {absl::Milliseconds(2)});
  const auto speed = Measure(network);
  ASSERT_TRUE(speed.ok()) << speed.status();
  EXPECT_EQ(*speed, 4000);
  EXPECT_EQ(network.done, 502u);
}

TEST_F(MeasureSpeedTest, LeavesWeightsAndBuffersAsTheyAre) {
  TimedNetwork network(clock_, *device_, {absl::Milliseconds(250)});
  ASSERT_TRUE(Measure(network).ok());
  EXPECT_EQ(network.arena().buffers()[0], 0.25f);
  EXPECT_EQ(network.arena().weights()[1], 0.5f);
}

TEST_F(MeasureSpeedTest, EndsWhenTheJobIsStopped) {
  TimedNetwork network(clock_, *device_, {absl::Milliseconds(250)});
  may_continue_ = absl::CancelledError("by the user");
  const absl::Status status = Measure(network).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kCancelled) << status;
  EXPECT_EQ(network.done, 0u);
}

TEST(ShareBatches, InProportionAndTheSizeOfTheJobOnTheAverage) {
  EXPECT_THAT(ShareBatches({1000, 1000}, 64, 1).value(), ElementsAre(64, 64));
  EXPECT_THAT(ShareBatches({3000, 1000}, 64, 1).value(), ElementsAre(96, 32));
  EXPECT_THAT(ShareBatches({0.5f, 1.5f}, 2, 1).value(), ElementsAre(1, 3));
  EXPECT_THAT(ShareBatches({0, 1e6f}, 8, 1).value(), ElementsAre(1, 15)) << "nobody is left out";
  EXPECT_THAT(ShareBatches({INFINITY, 1}, 8, 1).value(), ElementsAre(15, 1));
  EXPECT_EQ(ShareBatches({1, NAN}, 8, 1).status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(ShareBatches, NobodyGetsLessThanTheNetworkNeeds) {
  EXPECT_THAT(ShareBatches({0, 1e6f}, 8, 2).value(), ElementsAre(2, 14));
  EXPECT_THAT(ShareBatches({0, 0, 1e6f, 1e6f}, 3, 2).value(), ElementsAre(2, 2, 4, 4));
  EXPECT_THAT(ShareBatches({1, 1e6f}, 2, 2).value(), ElementsAre(2, 2));
  EXPECT_EQ(ShareBatches({1, 1}, 1, 2).status().code(), absl::StatusCode::kInvalidArgument);
}

class SpeedTableTest : public ::testing::Test {
 protected:
  static constexpr int kSize = 3;
  const std::unique_ptr<Device> device_ = MakeDevice("reference", {}).value();
  InprocPeers peers_{kSize};
};

TEST_F(SpeedTableTest, EverybodyLearnsTheSameValues) {
  std::vector<std::vector<float>> tables(kSize);
  peers_.Run([&](Rank r) {
    SpeedTable table(*device_, peers_.group(r), RealClock());
    auto speeds = table.Run(1000.1 * (r + 1), absl::InfiniteFuture());
    ASSERT_TRUE(speeds.ok()) << speeds.status();
    tables[r] = *std::move(speeds);
  });
  ASSERT_EQ(tables[0].size(), 3u);
  for (Rank r = 0; r < kSize; ++r) {
    EXPECT_NEAR(tables[0][r], 1000.1 * (r + 1), 1e-3);
    EXPECT_EQ(tables[r], tables[0]);
  }
}

TEST_F(SpeedTableTest, AMissingWorkerIsNamedAtTheDeadline) {
  SpeedTable table(*device_, peers_.group(0), RealClock());
  const auto status = table.Run(1, RealClock().Now() + absl::Milliseconds(1)).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kDeadlineExceeded) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("w2"));
}

TEST_F(SpeedTableTest, AbortEndsItWithItsReason) {
  SpeedTable table(*device_, peers_.group(0), RealClock());
  table.Abort(absl::CancelledError("by the user"));
  table.Abort(absl::InternalError("too late"));
  EXPECT_EQ(table.Run(1, absl::InfiniteFuture()).status().code(), absl::StatusCode::kCancelled);
}

}  // namespace
}  // namespace gg
