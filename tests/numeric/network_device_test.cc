// SPDX-License-Identifier: Apache-2.0
//
// Networks of the zoo on a device of its own memory, against the reference device: the same losses over a few steps, and the same
// weights after them. `cuda` here is the GPU's device, or the same sources on the processor (tests/support/cuda_on_host).
#include <cmath>
#include <ostream>

#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/device.h"
#include "model/zoo/zoo.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

struct Small {
  const char* name;
  InputShape input;

  friend std::ostream& operator<<(std::ostream& out, const Small& s) { return out << s.name; }
};

constexpr int64_t kClasses = 5, kBatch = 4;
constexpr uint64_t kSteps = 3;

struct Trained {
  std::vector<double> losses;
  std::vector<float> weights;
  double inference = 0;
};

// Steps of plain SGD on the same samples.
void TrainOn(Device& device, const Small& small, DataType precision, Trained& trained) {
  const InputShape& in = small.input;
  auto graph = model::MakeZooModel(
      small.name, {.input = {in.channels, in.height, in.width}, .classes = kClasses});
  ASSERT_TRUE(graph.ok()) << graph.status();
  NetworkOptions options;
  options.input = in;
  options.classes = kClasses;
  options.batch_size = kBatch;
  options.seed = 3;
  options.precision = precision;
  auto made = MakePlannedNetwork(device, *graph, options);
  ASSERT_TRUE(made.ok()) << made.status();
  Network& net = **made;
  Rng rng(3, "images");
  std::vector<float> x(static_cast<size_t>(kBatch * in.floats()));
  for (float& v : x) v = rng.Normal();
  const std::vector<int32_t> labels = {2, 4, 0, 1};
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  const SgdParams sgd = {.learning_rate = 0.002f, .momentum = 0, .weight_decay = 0};
  for (uint64_t step = 0; step < kSteps; ++step) {
    auto result = net.Forward(step, x, labels, none);
    ASSERT_TRUE(result.ok()) << result.status();
    trained.losses.push_back(result->loss_sum);
    ASSERT_TRUE(net.Backward(none).ok());
    const Flat gradients = net.arena().gradients(), weights = net.arena().weights();
    ASSERT_TRUE(device.SgdMomentum(net.stream(), sgd, gradients, Flat(), weights).ok());
  }
  auto score = net.Evaluate(x, labels);
  ASSERT_TRUE(score.ok()) << score.status();
  trained.inference = score->loss_sum;
  const Flat weights = net.arena().weights();
  trained.weights.resize(weights.size());
  ASSERT_TRUE(device
                  .CopyBytes(net.stream(), weights.data(), trained.weights.data(),
                             weights.size() * sizeof(float))
                  .ok());
  ASSERT_TRUE(net.stream().Synchronize().ok());
}

class NetworkDeviceTest : public testing::TestWithParam<Small> {
 protected:
  void SetUp() override {
    auto device = MakeDevice("cuda", {});
    if (absl::IsUnavailable(device.status())) GTEST_SKIP() << device.status();
    ASSERT_TRUE(device.ok()) << device.status();
    device_ = *std::move(device);
    auto reference = MakeDevice("reference", {});
    ASSERT_TRUE(reference.ok()) << reference.status();
    TrainOn(**reference, GetParam(), DataType::kFloat32, want_);
  }

  void ExpectNear(const Trained& got, double tolerance) {
    ASSERT_EQ(got.losses.size(), want_.losses.size());
    for (size_t i = 0; i < got.losses.size(); ++i) {
      EXPECT_NEAR(got.losses[i], want_.losses[i], tolerance * (1 + want_.losses[i])) << i;
    }
    EXPECT_NEAR(got.inference, want_.inference, tolerance * (1 + want_.inference));
    double distance = 0, norm = 0;
    for (size_t i = 0; i < got.weights.size(); ++i) {
      const double d = static_cast<double>(got.weights[i]) - want_.weights[i];
      distance += d * d;
      norm += static_cast<double>(want_.weights[i]) * want_.weights[i];
    }
    EXPECT_LE(std::sqrt(distance), tolerance * std::sqrt(norm));
  }

  std::unique_ptr<Device> device_;
  Trained want_;
};
INSTANTIATE_TEST_SUITE_P(Networks, NetworkDeviceTest,
                         testing::Values(Small{"lenet", {1, 16, 16}},
                                         Small{"lenet-bn", {1, 16, 16}},
                                         Small{"cifarnet", {3, 12, 12}}, Small{"mlp", {1, 4, 4}},
                                         Small{"cd-dnn", {29, 1, 1}},
                                         Small{"resnet20", {3, 8, 8}}));

TEST_P(NetworkDeviceTest, TrainsAsTheReferenceDevice) {
  Trained got;
  TrainOn(*device_, GetParam(), DataType::kFloat32, got);
  if (!HasFatalFailure()) ExpectNear(got, 1e-4);
}

TEST_P(NetworkDeviceTest, TrainsInLowPrecision) {
  for (const DataType precision : {DataType::kBfloat16, DataType::kFloat16}) {
    SCOPED_TRACE(std::string(ToString(precision)));
    Trained got;
    TrainOn(*device_, GetParam(), precision, got);
    if (HasFatalFailure()) return;
    // Three decimal digits, over all layers and steps.
    ExpectNear(got, precision == DataType::kBfloat16 ? 0.1 : 0.03);
  }
}

}  // namespace
}  // namespace gg
