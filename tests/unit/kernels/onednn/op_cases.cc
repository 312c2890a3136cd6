// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/kernels/onednn/op_cases.h"

#include <tuple>

#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"

namespace gg::onednn_test {
namespace {

std::shared_ptr<const model::Op> Function(model::UnaryOptions::Kind kind, double a = 0,
                                          double b = 0) {
  return std::make_shared<model::Unary>(model::UnaryOptions{kind, a, b});
}
std::shared_ptr<const model::Op> Pooling(model::PoolOptions options) {
  return std::make_shared<model::Pool>(options);
}

}  // namespace

std::shared_ptr<const model::Op> Conv(int64_t out, model::Window window, int64_t groups,
                                      bool bias) {
  return std::make_shared<model::Convolution>(model::ConvolutionOptions{
      .out_channels = out, .window = window, .groups = groups, .bias = bias});
}

std::vector<OpCase> Cases() {
  const auto relu = Function(model::UnaryOptions::kRelu);
  const auto sigmoid = Function(model::UnaryOptions::kSigmoid);
  const auto tanh = Function(model::UnaryOptions::kTanh);
  const auto add = std::make_shared<model::Binary>(model::BinaryOptions{});
  const auto times = std::make_shared<model::Binary>(
      model::BinaryOptions{.kind = model::BinaryOptions::kMultiply});
  const auto linear = [](int64_t out, bool bias = true) {
    return std::make_shared<model::Linear>(model::LinearOptions{.out_features = out, .bias = bias});
  };
  const auto norm = std::make_shared<model::BatchNorm>(model::BatchNormOptions{});
  model::Window uneven = model::Square(3, 2);
  uneven.pad = {0, 1, 1, 0};
  model::Window dilated = model::Square(3, 1, 2);
  dilated.dilation = {2, 2};
  model::Window over = model::Square(3, 2);
  over.ceil_mode = true;
  std::vector<OpCase> cases = {
      {"ConvFirst", Conv(20, model::Square(5)), {{32, 1, 28, 28}}, nullptr, true},
      {"ConvFew", Conv(50, model::Square(5)), {{16, 20, 12, 12}}},
      {"ConvFewPadded", Conv(10, model::Square(3, 1, 1)), {{16, 3, 7, 6}}},
      {"ConvFewRelu", Conv(10, model::Square(5, 1, 2)), {{16, 3, 9, 9}}, relu},
      {"ConvFewTanh", Conv(10, model::Square(3)), {{16, 3, 9, 9}}, tanh},
      {"ConvFewNoBias", Conv(7, model::Square(3), 1, false), {{16, 5, 9, 9}}},
      {"ConvBlocks", Conv(32, model::Square(3, 1, 1)), {{4, 32, 14, 14}}},
      {"ConvBlocksRelu", Conv(32, model::Square(3, 1, 1)), {{4, 16, 14, 14}}, relu},
      {"ConvBlocksSigmoid", Conv(32, model::Square(3, 1, 1)), {{4, 16, 14, 14}}, sigmoid},
      {"ConvNoBias", Conv(32, model::Square(1), 1, false), {{4, 16, 8, 8}}},
      {"ConvStride", Conv(24, model::Square(3, 2, 1)), {{3, 12, 15, 15}}},
      {"ConvUneven", Conv(16, uneven), {{3, 16, 11, 10}}},
      {"ConvDilated", Conv(16, dilated), {{3, 16, 11, 10}}},
      {"ConvGroups", Conv(32, model::Square(3, 1, 1), 2), {{3, 32, 9, 9}}},
      {"ConvDepthwise", Conv(32, model::Square(3, 1, 1), 32), {{3, 32, 9, 9}}},
      {"ConvDepthwiseOdd", Conv(21, model::Square(5, 2, 2), 21), {{3, 21, 9, 8}}, relu},
      {"ConvNarrowGroups", Conv(24, model::Square(3, 2, 1), 3, false), {{3, 24, 7, 7}}},
      {"ConvPointwiseOdd", Conv(37, model::Square(1)), {{3, 21, 5, 5}}},
      {"ConvOneSample", Conv(5, model::Square(2)), {{1, 3, 4, 4}}},
      {"Linear", linear(33), {{17, 65}}},
      {"LinearRelu", linear(64), {{32, 128}}, relu},
      {"LinearSigmoid", linear(64), {{32, 128}}, sigmoid},
      {"LinearNoBias", linear(10, false), {{5, 3, 12}}},
      {"LinearFirst", linear(16), {{8, 24}}, tanh, true},
      {"MatMul",
       std::make_shared<model::MatMul>(model::MatMulOptions{.transpose_b = true}),
       {{2, 4, 33, 32}, {2, 4, 33, 32}}},
      {"MatMulBroadcast",
       std::make_shared<model::MatMul>(model::MatMulOptions{.transpose_a = true}),
       {{16, 1, 24, 17}, {16, 3, 24, 20}}},
      {"MaxPool", Pooling({.window = model::Square(2, 2)}), {{16, 20, 8, 8}}},
      {"MaxPoolOverlapping", Pooling({.window = model::Square(3, 2, 1)}), {{16, 32, 9, 9}}},
      {"MaxPoolCeil", Pooling({.window = over}), {{16, 16, 8, 8}}},
      {"MeanPool",
       Pooling({.kind = model::PoolOptions::kAverage, .window = model::Square(3, 2, 1)}),
       {{16, 16, 9, 9}}},
      {"MeanPoolPadding",
       Pooling({.kind = model::PoolOptions::kAverage,
                .window = model::Square(3, 2, 1),
                .count_include_pad = true}),
       {{16, 16, 9, 9}}},
      {"MeanPoolCeil",
       Pooling({.kind = model::PoolOptions::kAverage, .window = over}),
       {{16, 16, 8, 8}}},
      {"MeanPoolCeilPadding",
       Pooling({.kind = model::PoolOptions::kAverage, .window = over, .count_include_pad = true}),
       {{16, 16, 8, 8}}},
      {"GlobalPool",
       Pooling({.kind = model::PoolOptions::kAverage, .global = true}),
       {{16, 32, 7, 7}}},
      {"BatchNorm", norm, {{16, 16, 6, 6}}},
      {"BatchNormRelu", norm, {{16, 32, 6, 6}}, relu},
      {"BatchNormOddChannels", norm, {{16, 20, 5, 5}}, relu},
      {"BatchNormVectors", norm, {{16, 24}}},
      {"BatchNormClip", norm, {{16, 32, 6, 6}}, Function(model::UnaryOptions::kClip, -0.5, 1)},
      {"BatchNormHardSwish", norm, {{16, 24, 6, 6}}, Function(model::UnaryOptions::kHardSwish)},
      {"BatchNormSilu", norm, {{5, 21, 5, 5}}, Function(model::UnaryOptions::kSilu)},
      {"BatchNormAddSilu",
       norm,
       {{4, 67, 3, 3}, {4, 67, 3, 3}},
       Function(model::UnaryOptions::kSilu),
       false,
       true},
      {"BatchNormFirst", norm, {{16, 16, 6, 6}}, relu, true},
      {"BatchNormAdd", norm, {{16, 16, 6, 6}, {16, 16, 6, 6}}, nullptr, false, true},
      {"BatchNormAddRelu", norm, {{16, 20, 5, 5}, {16, 20, 5, 5}}, relu, false, true},
      {"BatchNormAddFirst", norm, {{16, 16, 6, 6}, {16, 16, 6, 6}}, relu, true, true},
      {"BatchNormAddHardSwish",
       norm,
       {{16, 24}, {16, 24}},
       Function(model::UnaryOptions::kHardSwish),
       false,
       true},
      // Of several sums, which threads share.
      {"BatchNormAddLarge", norm, {{8, 8, 80, 80}, {8, 8, 80, 80}}, nullptr, false, true},
      {"LayerNorm", std::make_shared<model::LayerNorm>(model::LayerNormOptions{}), {{4, 6, 32}}},
      {"Lrn", std::make_shared<model::Lrn>(model::LrnOptions{.alpha = 0.5}), {{16, 32, 6, 6}}},
      {"LrnEven",
       std::make_shared<model::Lrn>(model::LrnOptions{.size = 4, .alpha = 0.5}),
       {{16, 32, 6, 6}}},
      {"Add", add, {{16, 20, 5, 5}, {16, 20, 5, 5}}},
      // Pairs of bf16 leave one over.
      {"AddOdd", add, {{3, 3, 1, 3}, {3, 3, 1, 3}}},
      {"BatchNormOdd", norm, {{3, 5, 3, 3}}, relu},
      {"AddRelu", add, {{16, 32, 5, 5}, {16, 32, 5, 5}}, relu},
      {"AddBroadcast", add, {{16, 32, 5, 5}, {1, 32, 1, 1}}},
      {"LayerScale", times, {{5, 21, 9, 9}, {1, 21, 1, 1}}},
      {"LayerScaleOfTokens", times, {{19}, {3, 7, 19}}},
      {"AddPositions", add, {{11, 5, 9}, {1, 5, 9}}},
      {"SumOfPixels",
       std::make_shared<model::Reduce>(
           model::ReduceOptions{.kind = model::ReduceOptions::kSum, .axes = {2, 3}}),
       {{3, 21, 17, 17}}},
      {"MeanOfTokens",
       std::make_shared<model::Reduce>(model::ReduceOptions{.axes = {-2}, .keep = false}),
       {{3, 7, 19}}},
      {"ToChannelsLast",
       std::make_shared<model::Transpose>(model::TransposeOptions{{0, 2, 3, 1}}),
       {{3, 21, 4, 5}}},
      {"ToChannelsFirst",
       std::make_shared<model::Transpose>(model::TransposeOptions{{0, 3, 1, 2}}),
       {{3, 4, 5, 21}}},
      {"SplitHeads",
       std::make_shared<model::Transpose>(model::TransposeOptions{{2, 0, 3, 1, 4}}),
       {{2, 5, 3, 1, 7}}},
      {"Gate", times, {{16, 20, 5, 5}, {16, 20, 1, 1}}},
      {"GateFirst", times, {{16, 16, 1, 1}, {16, 16, 9, 8}}},
      {"Concat",
       std::make_shared<model::Concat>(model::ConcatOptions{}),
       {{16, 16, 4, 4}, {16, 32, 4, 4}}},
      {"ConcatOdd",
       std::make_shared<model::Concat>(model::ConcatOptions{}),
       {{16, 5, 4, 4}, {16, 3, 4, 4}, {16, 8, 4, 4}}},
      {"ConcatRows",
       std::make_shared<model::Concat>(model::ConcatOptions{.axis = -2}),
       {{16, 8, 4, 4}, {16, 8, 2, 4}}},
      {"Softmax", std::make_shared<model::Softmax>(model::SoftmaxOptions{}), {{16, 10}}},
      {"LogSoftmax",
       std::make_shared<model::Softmax>(model::SoftmaxOptions{.log = true}),
       {{16, 10}}},
  };
  for (const auto& [name, kind, a, b] :
       std::vector<std::tuple<std::string, model::UnaryOptions::Kind, double, double>>{
           {"Relu", model::UnaryOptions::kRelu, 0, 0},
           {"LeakyRelu", model::UnaryOptions::kLeakyRelu, 0.1, 0},
           {"Sigmoid", model::UnaryOptions::kSigmoid, 0, 0},
           {"Tanh", model::UnaryOptions::kTanh, 0, 0},
           {"Gelu", model::UnaryOptions::kGelu, 0, 0},
           {"GeluTanh", model::UnaryOptions::kGeluTanh, 0, 0},
           {"Silu", model::UnaryOptions::kSilu, 0, 0},
           {"HardSwish", model::UnaryOptions::kHardSwish, 0, 0},
           {"Clip", model::UnaryOptions::kClip, -0.5, 0.5},
           {"Affine", model::UnaryOptions::kAffine, 2, -1}}) {
    cases.push_back({name, Function(kind, a, b), {{16, 20, 5, 5}}});
  }
  return cases;
}

}  // namespace gg::onednn_test
