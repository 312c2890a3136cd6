// SPDX-License-Identifier: Apache-2.0
//
// Small networks of the zoo over three steps of SGD against what PyTorch computed. zoo_goldens_test.cc has the others.
#include "absl/strings/str_cat.h"
#include "tests/numeric/device_test.h"
#include "tests/numeric/golden.h"
#include "tests/numeric/golden_graph.h"
#include "worker/optim/optimizer.h"

namespace gg {
namespace {

// fp32 through all layers against double. Gradients are small differences of large sums, weights
// hardly move.
constexpr double kLossTolerance = 1e-5;
constexpr double kGradientTolerance = 5e-5;
constexpr double kWeightTolerance = 1e-5;
constexpr double kNoGradient = 1e-6;

constexpr int kGoldenSteps = 3;
constexpr double kRate = 0.05;

class NetworkGoldensTest : public NumericTest {
 protected:
  void ExpectThreeSteps(const std::string& name, const model::ZooOptions& options, int64_t batch,
                        bool nesterov = false) {
    const Golden golden("networks", name + (nesterov ? "_nesterov" : ""));
    auto made = MakeGoldenNetwork(*device_, name, options, batch);
    ASSERT_TRUE(made.ok()) << made.status();
    Network& net = **made;
    ParamArena& arena = net.arena();
    auto sgd =
        MakeOptimizer({.name = "sgd", .momentum = 0.9, .weight_decay = 0.01, .nesterov = nesterov},
                      *device_, *stream_, arena);
    ASSERT_TRUE(sgd.ok()) << sgd.status();
    const auto x = Filled("x", static_cast<size_t>(batch * model::Elements(options.input)));
    const std::vector<int32_t> labels = GoldenLabels(batch);
    for (int step = 0; step < kGoldenSteps; ++step) {
      auto loss = net.Forward(step, x, labels, [](BlockIndex) { return absl::OkStatus(); });
      ASSERT_TRUE(loss.ok()) << loss.status();
      const double want = golden.scalar(absl::StrCat("step", step, ".loss"));
      EXPECT_NEAR(loss->loss_sum, want, kLossTolerance * want) << "step " << step;
      ASSERT_TRUE(net.Backward([&](BlockIndex b) { return (*sgd)->Update(b, step, kRate); }).ok());
      if (step > 0) continue;
      ForEachTensor(arena, [&](const TensorInfo& t) {
        if (HasNoEffect(name, t.name)) {
          for (const float g : arena.gradients(t)) ASSERT_NEAR(g, 0, kNoGradient) << t.name;
          return;
        }
        golden.Expect(absl::StrCat("grad.", t.name), arena.gradients(t), kGradientTolerance);
      });
    }
    ForEachTensor(arena, [&](const TensorInfo& t) {
      golden.Expect(absl::StrCat("final.", t.name), arena.weights(t), kWeightTolerance);
    });
    const std::vector<model::Buffer> running = net.Snapshot()->buffers;
    for (const model::Buffer& buffer : running) {
      golden.Expect(absl::StrCat("final.", buffer.name), *buffer.values, kWeightTolerance);
    }
    if (running.empty()) return;
    auto inference = net.Evaluate(x, labels);
    ASSERT_TRUE(inference.ok()) << inference.status();
    const double want = golden.scalar("inference.loss");
    EXPECT_NEAR(inference->loss_sum, want, kLossTolerance * want);
  }

  // Between these and the next normalisation, which removes a shift, all is linear or a maximum.
  static bool HasNoEffect(const std::string& network, const std::string& tensor) {
    return network == "lenet-bn" && (tensor == "bn1.bias" || tensor == "bn2.bias");
  }
};
INSTANTIATE_TEST_SUITE_P(Devices, NetworkGoldensTest, testing::Values("reference", "onednn"));

TEST_P(NetworkGoldensTest, LeNet) {
  ExpectThreeSteps("lenet", {.input = {1, 28, 28}}, 8);
}

TEST_P(NetworkGoldensTest, LeNetWithBatchNorm) {
  ExpectThreeSteps("lenet-bn", {.input = {1, 28, 28}}, 8);
}

TEST_P(NetworkGoldensTest, CifarNet) {
  ExpectThreeSteps("cifarnet", {.input = {3, 32, 32}}, 4);
}

TEST_P(NetworkGoldensTest, Mlp) {
  const model::ZooOptions options = {.input = {1, 8, 8}, .hidden = {32, 16}};
  ExpectThreeSteps("mlp", options, 8);
  ExpectThreeSteps("mlp", options, 8, /*nesterov=*/true);
}

}  // namespace
}  // namespace gg
