// SPDX-License-Identifier: Apache-2.0
//
// The gradients of the reference device against central differences of L = sum(dy y): the truth does not rest on one
// library alone. Inputs are all different, so that a small step changes no maximum and crosses no kink.
#include <algorithm>
#include <cmath>
#include <numeric>

#include "gtest/gtest.h"
#include "kernels/check/fill.h"
#include "kernels/check/kernel_run.h"
#include "model/ops/elementwise.h"
#include "model/ops/pooling.h"

namespace gg::kernel_test {
namespace {

// What PyTorch does not have.
std::vector<Case> OwnCases() {
  using Options = model::PoolOptions;
  const auto pool = [](const char* name, Options options, model::Shape in) {
    return Case{"pool", name, std::make_shared<model::Pool>(options), {{std::move(in)}}};
  };
  const model::Window holes = {
      .kernel = {2, 3}, .stride = {2, 1}, .dilation = {3, 2}, .pad = {2, 1, 0, 2}};
  model::Window over_edge = holes;
  over_edge.ceil_mode = true;
  return {
      pool("average_dilation", {Options::kAverage, holes}, {2, 2, 8, 9}),
      pool("average_dilation_include_pad", {Options::kAverage, holes, false, true}, {2, 2, 8, 9}),
      pool("average_dilation_ceil", {Options::kAverage, over_edge}, {1, 2, 7, 9}),
      pool("average_dilation_ceil_include_pad", {Options::kAverage, over_edge, false, true},
           {1, 2, 7, 9}),
      pool("max_dilation_ceil", {Options::kMax, over_edge}, {1, 2, 7, 9})};
}

std::vector<Case> Everything() {
  std::vector<Case> cases = AllCases();
  for (Case& c : OwnCases()) cases.push_back(std::move(c));
  return cases;
}

class FiniteDifferenceTest : public testing::TestWithParam<Case> {
 protected:
  static constexpr size_t kSamples = 16;  // elements of each tensor

  void SetUp() override {
    device_ = MakeDevice("reference", {}).value();
    auto run = KernelRun::Make(*device_, c(), {});
    ASSERT_TRUE(run.ok()) << run.status();
    run_ = *std::move(run);
    values_ = ValuesOf(c());
    for (size_t i = 0; i < values_.inputs.size(); ++i) {
      if (c().inputs[i].whole_below == 0) Spread(c().inputs[i], values_.inputs[i]);
    }
  }

  const Case& c() const { return GetParam(); }

  // The elements keep their order and get equal distances.
  static void Spread(const CaseInput& input, Tensor& values) {
    std::vector<size_t> order(values.size());
    std::iota(order.begin(), order.end(), 0);
    std::sort(order.begin(), order.end(),
              [&](size_t a, size_t b) { return values[a] < values[b]; });
    const float n = static_cast<float>(values.size());
    for (size_t rank = 0; rank < order.size(); ++rank) {
      const float unit = (2 * static_cast<float>(rank) + 0.6f - n) / n;
      values[order[rank]] = input.centre + input.bound * unit;
    }
  }

  double Loss() {
    // Batch normalisation's loss is that of training.
    auto result = c().family == "batch_norm" ? run_->Step(values_) : run_->Infer(values_);
    EXPECT_TRUE(result.ok()) << result.status();
    if (!result.ok()) return 0;
    double sum = 0;
    for (size_t i = 0; i < result->output.size(); ++i) {
      sum += static_cast<double>(values_.output_gradient[i]) * result->output[i];
    }
    return sum;
  }

  // `values` are part of values_.
  void ExpectGradient(const std::string& what, Tensor& values, const Tensor& gradient,
                      float delta) {
    ASSERT_EQ(values.size(), gradient.size());
    double scale = 1;
    for (const float g : gradient) scale = std::max(scale, static_cast<double>(std::abs(g)));
    const size_t stride = std::max<size_t>(1, values.size() / kSamples);
    for (size_t i = 0; i < values.size(); i += stride) {
      const float value = values[i], up = value + delta, down = value - delta;
      values[i] = up;
      const double above = Loss();
      values[i] = down;
      const double below = Loss();
      values[i] = value;
      const double slope = (above - below) / (static_cast<double>(up) - down);
      ASSERT_NEAR(gradient[i], slope, 3e-3 * scale) << what << "[" << i << "]";
    }
  }

  std::unique_ptr<Device> device_;
  std::unique_ptr<KernelRun> run_;
  Values values_;
};
INSTANTIATE_TEST_SUITE_P(All, FiniteDifferenceTest, testing::ValuesIn(Everything()),
                         [](const auto& i) { return i.param.family + "_" + i.param.name; });

TEST_P(FiniteDifferenceTest, GradientsAreSlopes) {
  const bool kinked = c().family == "pool" || c().family == "unary";
  auto step = run_->Step(values_);
  ASSERT_TRUE(step.ok()) << step.status();
  for (size_t i = 0; i < values_.inputs.size(); ++i) {
    if (c().inputs[i].whole_below != 0) continue;  // no slope between whole numbers
    const float bound = c().inputs[i].bound;
    const float delta =
        kinked ? 0.1f * bound / static_cast<float>(values_.inputs[i].size()) : 0.01f * bound;
    ExpectGradient("input " + std::to_string(i), values_.inputs[i], step->input_gradients[i],
                   delta);
  }
  for (size_t i = 0; i < values_.parameters.size(); ++i) {
    ExpectGradient("parameter " + std::to_string(i), values_.parameters[i],
                   step->parameter_gradients[i], 0.05f);
  }
}

}  // namespace
}  // namespace gg::kernel_test
