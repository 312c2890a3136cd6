// SPDX-License-Identifier: Apache-2.0
//
// Networks of the zoo with the smallest images that suit them: loss, every gradient, running statistics and logits of one step
// against what PyTorch computed in double precision from their publications (scripts/goldens/zoo.py). Those that are small
// enough for three steps are in network_goldens_test.cc.
#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/numeric/device_test.h"
#include "tests/numeric/golden.h"
#include "tests/numeric/golden_graph.h"

namespace gg {
namespace {

// Of a tensor's largest value: three times what fp32 was seen to be off by. Batch normalisation of eight values, as in the last
// layers of small images, enlarges rounding.
constexpr double kTolerance = 2e-5;
constexpr double kNormalised = 1e-4;

class ZooGoldensTest : public NumericTest {
 protected:
  // Timing the kernels of so many layers would take longer than all the steps.
  ZooGoldensTest() : NumericTest({.deterministic = true}) {}

  void ExpectStep(const std::string& name, double tolerance) {
    const Golden golden("zoo", name);
    if (HasFailure()) return;
    const std::vector<double>& shape = golden.values("input.shape");
    model::ZooOptions options;
    options.classes = static_cast<int64_t>(golden.values("inference.log_softmax").size());
    for (const size_t i : {1, 2, 3}) options.input.push_back(static_cast<int64_t>(shape[i]));
    const auto batch = static_cast<int64_t>(shape[0]);
    auto made = MakeGoldenNetwork(*device_, name, options, batch, golden.scalar("weight.gain"));
    ASSERT_TRUE(made.ok()) << made.status();
    Network& net = **made;
    const auto floats = static_cast<size_t>(model::Elements(options.input));
    const std::vector<float> x =
        Filled(absl::StrCat("x", golden.scalar("input.seed")), static_cast<size_t>(batch) * floats,
               static_cast<float>(golden.scalar("input.bound")));

    const auto none = [](BlockIndex) { return absl::OkStatus(); };
    auto loss = net.Forward(0, x, GoldenLabels(batch), none);
    ASSERT_TRUE(loss.ok()) << loss.status();
    golden.Expect("loss", {static_cast<float>(loss->loss_sum)}, tolerance);
    ASSERT_TRUE(net.Backward(none).ok());
    ptrdiff_t compared = 0;
    ForEachTensor(net.arena(), [&](const TensorInfo& t) {
      golden.Expect(absl::StrCat("grad.", t.name), net.arena().gradients(t), tolerance);
      ++compared;
    });
    EXPECT_EQ(compared,
              std::count_if(golden.tensors().begin(), golden.tensors().end(),
                            [](const auto& t) { return absl::StartsWith(t.first, "grad."); }));
    if (!net.arena().buffers().empty()) {
      const std::vector<model::Buffer> running = net.Snapshot()->buffers;
      for (const model::Buffer& buffer : running) {
        golden.Expect(absl::StrCat("final.", buffer.name), *buffer.values, tolerance);
      }
    }

    // The loss of the first sample, were its class this one or that.
    std::vector<float> logits;
    for (int32_t label = 0; label < options.classes; ++label) {
      auto one = net.Evaluate(ConstFlat(x).subspan(0, floats), Targets({label}, {}));
      ASSERT_TRUE(one.ok()) << one.status();
      logits.push_back(static_cast<float>(-one->loss_sum));
    }
    golden.Expect("inference.log_softmax", logits, tolerance);
  }
};
INSTANTIATE_TEST_SUITE_P(Devices, ZooGoldensTest, testing::Values("reference", "onednn"),
                         [](const auto& tested) { return std::string(tested.param); });

TEST_P(ZooGoldensTest, CifarNetFull) {
  ExpectStep("cifarnet-full", kTolerance);
}

TEST_P(ZooGoldensTest, CdDnn) {
  ExpectStep("cd-dnn", kTolerance);
}

TEST_P(ZooGoldensTest, ResNet20) {
  ExpectStep("resnet20", kNormalised);
}

TEST_P(ZooGoldensTest, ResNet18) {
  ExpectStep("resnet18", kNormalised);
}

TEST_P(ZooGoldensTest, ResNet50) {
  ExpectStep("resnet50", kNormalised);
}

TEST_P(ZooGoldensTest, GoogLeNet) {
  ExpectStep("googlenet", kTolerance);
}

TEST_P(ZooGoldensTest, VggA) {
  ExpectStep("vgg-a", kTolerance);
}

TEST_P(ZooGoldensTest, Vgg16) {
  ExpectStep("vgg16", kTolerance);
}

TEST_P(ZooGoldensTest, AlexNet) {
  ExpectStep("alexnet", kTolerance);
}

TEST_P(ZooGoldensTest, OverFeatFast) {
  ExpectStep("overfeat-fast", kTolerance);
}

TEST(ZooGoldens, EveryNetworkIsCompared) {
  std::set<std::string> compared;
  for (const char* file : {"networks", "zoo"}) {
    for (const auto& [name, tensors] : GoldenFile(file)) compared.insert(name);
  }
  for (const model::ZooEntry& entry : model::Zoo()) {
    EXPECT_EQ(compared.count(std::string(entry.name)), 1u)
        << entry.name << ": to be written in scripts/goldens/zoo.py, and a test here";
  }
}

}  // namespace
}  // namespace gg
