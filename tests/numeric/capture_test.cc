// SPDX-License-Identifier: Apache-2.0
//
// Training steps that the device has captured have the bits of those that are enqueued call by call. `cuda` as in
// network_device_test.cc.
#include <string>
#include <vector>

#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/device.h"
#include "model/zoo/zoo.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

constexpr int64_t kRows = 2;
constexpr uint64_t kStepsCaptured = 4;

struct Case {
  const char* network;
  std::vector<int64_t> input;
  double dropout = 0;
  DataType precision = DataType::kFloat32;
  int64_t later_rows = 0;  // unless 0, as many steps follow with this batch size
};

struct Outcome {
  std::vector<double> losses;
  std::vector<float> weights, buffers, gradients;
  std::string text;
  bool operator==(const Outcome& other) const {
    return losses == other.losses && weights == other.weights && buffers == other.buffers &&
           gradients == other.gradients;
  }
};

std::vector<float> Host(Device& device, Stream& stream, ConstFlat values) {
  std::vector<float> copy(values.size());
  EXPECT_TRUE(
      device.CopyBytes(stream, values.data(), copy.data(), values.size() * sizeof(float)).ok());
  EXPECT_TRUE(stream.Synchronize().ok());
  return copy;
}

// Other samples in each step, updates between the pieces of the backward pass as an exchange makes them, and an evaluation, which
// has its own activations in the same memory.
Outcome Train(const Case& c, Device& device) {
  Outcome outcome;
  model::ZooOptions options = {.input = c.input, .classes = 5};
  if (c.dropout > 0) options.dropout = c.dropout;
  auto graph = model::MakeZooModel(c.network, options);
  EXPECT_TRUE(graph.ok()) << graph.status();
  if (!graph.ok()) return outcome;
  NetworkOptions network;
  network.input = {c.input[0], c.input[1], c.input[2]};
  network.classes = 5;
  network.batch_size = kRows;
  network.seed = 3;
  network.precision = c.precision;
  auto made = MakePlannedNetwork(device, *graph, network);
  EXPECT_TRUE(made.ok()) << made.status();
  if (!made.ok()) return outcome;
  Network& net = **made;
  ParamArena& arena = net.arena();
  const SgdParams sgd = {.learning_rate = 0.002f, .momentum = 0, .weight_decay = 0};
  std::vector<int32_t> labels = {2, 4};
  for (uint64_t step = 0; step < (c.later_rows > 0 ? 2 : 1) * kStepsCaptured; ++step) {
    if (step == kStepsCaptured) {
      EXPECT_EQ(net.SetBatchSize(c.later_rows), absl::OkStatus());
      labels.resize(static_cast<size_t>(c.later_rows));
    }
    std::vector<float> x(labels.size() * static_cast<size_t>(network.input.floats()));
    Rng rng(3, "images", step);
    for (float& v : x) v = rng.Normal();
    auto loss = net.Forward(step, x, labels, [](BlockIndex) { return absl::OkStatus(); });
    EXPECT_TRUE(loss.ok()) << loss.status();
    if (!loss.ok()) return outcome;
    outcome.losses.push_back(loss->loss_sum);
    const absl::Status status = net.Backward([&](BlockIndex b) {
      return device.SgdMomentum(net.stream(), sgd, arena.gradients(b), Flat(), arena.weights(b));
    });
    EXPECT_TRUE(status.ok()) << status;
    if (step == 2) outcome.losses.push_back(net.Evaluate(x, labels).value().loss_sum);
  }
  outcome.weights = Host(device, net.stream(), arena.weights());
  outcome.gradients = Host(device, net.stream(), arena.gradients());
  outcome.buffers = Host(device, net.stream(), arena.buffers());
  outcome.text = net.CaptureText();
  return outcome;
}

TEST(CaptureTest, ACapturedStepHasTheSameBits) {
  const Case cases[] = {{"lenet", {1, 16, 16}, 0, DataType::kFloat32, 1},
                        {"lenet-bn", {1, 16, 16}, 0, DataType::kFloat16},
                        {"cifarnet-full", {3, 12, 12}},
                        {"mlp", {1, 4, 4}, 0.5, DataType::kFloat32, 7},
                        {"mlp", {1, 4, 4}, 0.5, DataType::kBfloat16},
                        {"resnet20", {3, 8, 8}}};
  for (const Case& c : cases) {
    SCOPED_TRACE(c.network);
    auto plain = MakeDevice("cuda", {.deterministic = true});
    auto capturing = MakeDevice("cuda", {.deterministic = true, .capture = true});
    if (absl::IsUnavailable(plain.status())) GTEST_SKIP() << plain.status();
    ASSERT_TRUE(plain.ok() && capturing.ok()) << plain.status() << capturing.status();
    const Outcome want = Train(c, **plain), got = Train(c, **capturing);
    EXPECT_TRUE(got == want);
    EXPECT_EQ(want.text, "");
    EXPECT_EQ(got.text.substr(0, 30), "a training step is captured in") << got.text;
  }
}

}  // namespace
}  // namespace gg
