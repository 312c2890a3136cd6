// SPDX-License-Identifier: Apache-2.0
//
// The blocks of transformers and ConvNeXt on the oneDNN device, whose plan fuses attention and
// turns transposes into layouts, against the reference device.
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "model/ops/convolution.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"
#include "model/ops/tensors.h"
#include "tests/support/graph_maker.h"
#include "tests/unit/worker/nn/fixture.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

class BlocksTest : public testing::Test {
 protected:
  using Value = model::ValueId;
  static constexpr int64_t kSamples = 3, kTokens = 19, kHeads = 2, kHeadWidth = 9;

  void SetUp() override {
    auto device = MakeDevice("onednn", {.threads = 2, .deterministic = true});
    if (absl::IsUnavailable(device.status())) GTEST_SKIP() << device.status();
    ASSERT_TRUE(device.ok()) << device.status();
    device_ = *std::move(device);
  }

  template <typename Op>
  Value Add(std::remove_const_t<decltype(Op::options)> options, std::vector<Value> inputs) {
    return g_.Add<Op>(absl::StrCat("node", ++nodes_), std::move(options), std::move(inputs));
  }
  Value Tokens() { return Add<model::Reshape>({{0, kTokens, -1}}, {g_.input()}); }
  Value Turn(std::vector<int64_t> order, Value x) {
    return Add<model::Transpose>({std::move(order)}, {x});
  }
  Value Times(double factor, Value x) {
    return Add<model::Unary>({model::UnaryOptions::kAffine, factor}, {x});
  }
  Value Heads(Value x) {
    return Turn({0, 2, 1, 3}, Add<model::Reshape>({{0, 0, kHeads, -1}}, {x}));
  }
  Value Project(int64_t width, Value x) { return Heads(Add<model::Linear>({kHeads * width}, {x})); }
  Value Scores(Value q, Value k) { return Add<model::MatMul>({.transpose_b = true}, {q, k}); }
  Value Mix(Value scores, Value v, int64_t axis = -1) {
    return Add<model::MatMul>({}, {Add<model::Softmax>({.axis = axis}, {scores}), v});
  }
  // As timm exports it: q, k and v are the first three of so many parts of one projection.
  Value PackedAttention(int64_t parts) {
    const Value packed = Add<model::Linear>({parts * kHeads * kHeadWidth}, {Tokens()});
    const Value all =
        Turn({2, 0, 3, 1, 4}, Add<model::Reshape>({{0, 0, parts, kHeads, kHeadWidth}}, {packed}));
    const auto part = [&](int64_t i) {
      return Add<model::Reshape>({{-1, kHeads, kTokens, kHeadWidth}},
                                 {Add<model::Slice>({0, i, i + 1}, {all})});
    };
    const Value q = Times(0.5, part(0)), k = Times(0.7, Turn({0, 1, 3, 2}, part(1)));
    return Turn({0, 2, 1, 3}, Mix(Add<model::MatMul>({}, {q, k}), part(2)));
  }

  // Checks a step and an evaluation of a classifier of `features`, and returns its plan.
  std::string Compare(Value features) {
    g_.AddHead({.value = Add<model::Linear>({4}, {Add<model::Flatten>({}, {features})})});
    const model::Graph graph = g_.Build();
    NetworkOptions options;
    options.input = {3, kTokens, 5};
    options.classes = 4;
    options.batch_size = kSamples;
    const auto reference = MakeDevice("reference", {}).value();
    const auto want = MakePlannedNetwork(*reference, graph, options).value();
    const auto got = MakePlannedNetwork(*device_, graph, options).value();
    const auto x = RandomImages(static_cast<size_t>(kSamples * options.input.floats()));
    const auto labels = RandomLabels(kSamples, options.classes);
    EXPECT_NEAR(got->Evaluate(x, labels)->loss_sum, want->Evaluate(x, labels)->loss_sum, 1e-4);
    EXPECT_NEAR(got->Forward(0, x, labels, NoHook)->loss_sum,
                want->Forward(0, x, labels, NoHook)->loss_sum, 1e-4);
    EXPECT_TRUE(got->Backward(NoHook).ok() && want->Backward(NoHook).ok());
    EXPECT_THAT(got->arena().gradients(),
                testing::Pointwise(testing::FloatNear(3e-5f), want->arena().gradients()));
    return got->PlanText();
  }

  static auto Fused() { return testing::HasSubstr("attention by head"); }

  std::unique_ptr<Device> device_;
  GraphMaker g_{{3, kTokens, 5}};
  int nodes_ = 0;
};

TEST_F(BlocksTest, AttentionReadsOneProjectionInPlace) {
  const std::string plan = Compare(PackedAttention(3));
  EXPECT_THAT(plan, Fused());
  EXPECT_THAT(plan, testing::Not(testing::ContainsRegex("reorder|reference")));
}

TEST_F(BlocksTest, CrossAttentionHasOtherSizesAndAnUntrainedInput) {
  const Value queries = Add<model::Slice>({1, 2, 7}, {Tokens()});
  const Value q = Project(kHeadWidth, queries), k = Project(kHeadWidth, Tokens());
  const Value v = Heads(Add<model::Concat>({2}, {Tokens(), Tokens()}));
  EXPECT_THAT(Compare(Mix(Times(0.3, Scores(q, k)), v)), Fused());
}

TEST_F(BlocksTest, AttentionWithLargeScoresDoesNotOverflow) {
  const Value q = Project(4, Tokens()), k = Project(4, Tokens()), v = Project(3, Tokens());
  EXPECT_THAT(Compare(Times(0.01, Mix(Times(50, Scores(q, k)), v))), Fused());
}

TEST_F(BlocksTest, AttentionIsNotFusedWhereItWouldSkipGradients) {
  EXPECT_THAT(Compare(PackedAttention(4)), testing::Not(Fused()));
}

TEST_F(BlocksTest, AttentionIsNotFusedWhereGradientsOverlap) {
  const Value x = Project(kHeadWidth, Tokens());
  EXPECT_THAT(Compare(Mix(Scores(x, x), x)), testing::Not(Fused()));
}

TEST_F(BlocksTest, ASoftmaxOverQueriesIsNoAttention) {
  const Value q = Project(4, Tokens()), k = Project(4, Tokens()), v = Project(3, Tokens());
  EXPECT_THAT(Compare(Mix(Scores(q, k), v, /*axis=*/2)), testing::Not(Fused()));
}

TEST_F(BlocksTest, ConvNextStaysChannelsLast) {
  constexpr int64_t kChannels = 21;
  const auto depthwise = [&](Value x) {
    return Add<model::Convolution>(
        {.out_channels = kChannels, .window = model::Square(7, 1, 3), .groups = kChannels}, {x});
  };
  const Value x = depthwise(Add<model::Convolution>(
      {.out_channels = kChannels, .window = model::Square(1)}, {g_.input()}));
  Value y = Add<model::LayerNorm>({}, {Turn({0, 2, 3, 1}, depthwise(x))});
  y = Add<model::Unary>({model::UnaryOptions::kGelu}, {Add<model::Linear>({50}, {y})});
  y = Turn({0, 3, 1, 2}, Add<model::Linear>({kChannels}, {y}));
  const Value gamma = Add<model::ParameterValue>(
      {{1, kChannels, 1, 1}, {.kind = model::Initializer::kUniform, .bound = 1}}, {});
  y = Add<model::Binary>({},
                         {Add<model::Binary>({model::BinaryOptions::kMultiply}, {y, gamma}), x});
  const std::string plan = Compare(Add<model::Reduce>({.axes = {2, 3}}, {y}));
  const size_t begin = plan.find("groups in vectors");
  EXPECT_THAT(plan.substr(begin, plan.find("inference") - begin),
              testing::Not(testing::HasSubstr("reorder")));
}

}  // namespace
}  // namespace gg
