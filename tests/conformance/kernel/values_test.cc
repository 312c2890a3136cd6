// SPDX-License-Identifier: Apache-2.0
//
// Values for which PyTorch's answer is one of several that are right, or does not say enough: ties, zeros, NaN, means far from
// zero.
#include <algorithm>
#include <cmath>
#include <limits>

#include "kernels/check/kernel_run.h"
#include "model/ops/elementwise.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "model/ops/window.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

constexpr float kNan = std::numeric_limits<float>::quiet_NaN();

Case BatchNorm(model::Shape shape) {
  return {"batch_norm",
          "test",
          std::make_shared<model::BatchNorm>(model::BatchNormOptions{}),
          {{std::move(shape)}}};
}

Case Pool(model::PoolOptions::Kind kind, model::Window window, model::Shape shape) {
  return {"pool",
          "test",
          std::make_shared<model::Pool>(model::PoolOptions{.kind = kind, .window = window}),
          {{std::move(shape)}}};
}

Case Relu(model::Shape shape) {
  return {"unary",
          "test",
          std::make_shared<model::Unary>(model::UnaryOptions{model::UnaryOptions::kRelu}),
          {{std::move(shape)}}};
}

class ValuesTest : public DeviceTest {
 protected:
  // A failure of the test where anything fails.
  StepResult Step(const Case& c, const Values& values) {
    auto run = KernelRun::Make(device(), c, {});
    EXPECT_TRUE(run.ok()) << run.status();
    if (!run.ok()) return {};
    auto result = (*run)->Step(values);
    EXPECT_TRUE(result.ok()) << result.status();
    return result.ok() ? *std::move(result) : StepResult();
  }
};
GG_FOR_ALL_DEVICES(ValuesTest);

TEST_P(ValuesTest, TheGradientOfEqualMaximaGoesToOneOfThem) {
  const Case c = Pool(model::PoolOptions::kMax, model::Square(2, 2), {2, 16, 4, 4});
  Values values = ValuesOf(c);
  std::fill(values.inputs[0].begin(), values.inputs[0].end(), 1.0f);
  std::fill(values.output_gradient.begin(), values.output_gradient.end(), 1.0f);
  const Tensor dx = Step(c, values).input_gradients.at(0);
  const auto windows = static_cast<std::ptrdiff_t>(values.output_gradient.size());
  EXPECT_EQ(std::count(dx.begin(), dx.end(), 1.0f), windows);
  EXPECT_EQ(std::count(dx.begin(), dx.end(), 0.0f),
            static_cast<std::ptrdiff_t>(dx.size()) - windows);
}

TEST_P(ValuesTest, SlopesAtCornersArePyTorchs) {
  using Options = model::UnaryOptions;
  struct Corners {
    Options function;
    Tensor x, slopes;
  };
  for (const Corners& at :
       {Corners{{Options::kClip, 0, 6}, {0, 1, 6}, {0, 1, 0}},
        Corners{{Options::kClip, -1, 1}, {-1, 0, 1}, {0, 1, 0}},
        Corners{{Options::kClip, 1, 2}, {1, 1.5f, 2}, {0, 1, 0}},
        Corners{{Options::kMinMax, 0, 6}, {0, 1, 6}, {0.5f, 1, 0.5f}},
        Corners{{Options::kHardSwish}, {-3, 0, 3}, {0, 0.5f, 1}},
        Corners{{Options::kHardSigmoid, 1.0 / 6, 0.5}, {-3, 0, 3}, {0, 1.0f / 6, 0}},
        Corners{{Options::kLeakyRelu, 0.25}, {-1, 0, 1}, {0.25f, 0.25f, 1}}}) {
    const Case c = {"unary", "test", std::make_shared<model::Unary>(at.function), {{{1, 3}}}};
    Values values = ValuesOf(c);
    values.inputs = {at.x};
    values.output_gradient = {1, 1, 1};
    EXPECT_EQ(Step(c, values).input_gradients.at(0), at.slopes) << c.op->Text();
  }
}

TEST_P(ValuesTest, AReluIsFlatAtZeroAndShowsNan) {
  const Case c = Relu({1, 5});
  Values values = ValuesOf(c);
  values.inputs = {{-1, 0, 2, kNan, -0.0f}};
  values.output_gradient = {5, 6, 7, 8, 9};
  const StepResult got = Step(c, values);
  ASSERT_EQ(got.output.size(), 5u);
  EXPECT_EQ(got.output[0], 0);
  EXPECT_EQ(got.output[1], 0);
  EXPECT_EQ(got.output[2], 2);
  EXPECT_TRUE(std::isnan(got.output[3])) << "a diverged value must not be hidden";
  EXPECT_EQ(got.output[4], 0);
  EXPECT_EQ(got.input_gradients.at(0), (Tensor{0, 0, 7, 8, 0}));
}

// A diverged run must show.
TEST_P(ValuesTest, APoolShowsNanInEveryWindowThatHasOne) {
  for (const auto kind : {model::PoolOptions::kMax, model::PoolOptions::kAverage}) {
    for (const int64_t place : {0, 1, 2, 3}) {
      const Case c = Pool(kind, model::Square(2, 2), {2, 16, 4, 4});
      Values values = ValuesOf(c);
      // One pixel of the window of output (1, 5, 1, 0).
      values.inputs[0][static_cast<size_t>((16 + 5) * 16 + (2 + place / 2) * 4 + place % 2)] = kNan;
      const Tensor y = Step(c, values).output;
      for (size_t i = 0; i < y.size(); ++i) {
        EXPECT_EQ(std::isnan(y[i]), i == (16 + 5) * 4 + 2) << kind << " " << place << " " << i;
      }
    }
  }
}

// A sum of 120 equal values in fp32 loses some of the last bits of their mean, which the deviation, of the root of epsilon, shows; the reference device keeps its
// statistics in double.
TEST_P(ValuesTest, EqualValuesAreNormalisedToTheBias) {
  constexpr float kValue = 123.4f;
  const double tolerance =
      device().name() == "reference" ? 1e-5 : 32 * kValue / std::sqrt(1e-5) * 0x1p-24;
  for (const model::Shape& shape : {model::Shape{6, 4}, {6, 4, 5, 4}}) {
    const Case c = BatchNorm(shape);
    Values values = ValuesOf(c);
    std::fill(values.inputs[0].begin(), values.inputs[0].end(), kValue);
    const StepResult got = Step(c, values);
    const size_t spatial = values.inputs[0].size() / 24;
    for (size_t i = 0; i < got.output.size(); ++i) {
      EXPECT_NEAR(got.output[i], values.parameters[1][i / spatial % 4], tolerance) << i;
    }
    for (const float g : got.input_gradients.at(0)) EXPECT_TRUE(std::isfinite(g));
  }
}

TEST_P(ValuesTest, NanOfOneChannelShowsInThatChannelOnly) {
  for (const model::Shape& shape : {model::Shape{4, 3}, {4, 3, 5, 4}, {4, 32, 5, 4}}) {
    const Case c = BatchNorm(shape);
    const auto channels = static_cast<size_t>(shape[1]);
    Values values = ValuesOf(c);
    const size_t spatial = values.inputs[0].size() / (4 * channels);
    values.inputs[0][(channels + 1) * spatial] = kNan;  // of sample 1, channel 1
    const StepResult got = Step(c, values);
    for (size_t i = 0; i < got.output.size(); ++i) {
      ASSERT_EQ(std::isnan(got.output[i]), i / spatial % channels == 1) << i;
    }
    for (const Tensor& running : got.buffers) {
      for (size_t i = 0; i < channels; ++i) EXPECT_EQ(std::isnan(running[i]), i == 1) << i;
    }
  }
}

// Multiples of 1/256 around zero and, without a bit lost, around 2^14: only the running mean may notice. A mean in fp32 is some of
// its last bits off, which the deviation of 0.6 shows; the reference device keeps its statistics in double.
TEST_P(ValuesTest, BatchNormDoesNotCareWhereTheMeanIs) {
  constexpr float kMean = 16384;
  const double tolerance = device().name() == "reference" ? 1e-5 : 8 * kMean / 0.6 * 0x1p-24;
  for (const model::Shape& shape : {model::Shape{64, 30}, {64, 3, 24, 24}, {16, 32, 8, 8}}) {
    const Case c = BatchNorm(shape);
    Values here = ValuesOf(c);
    for (float& x : here.inputs[0]) x = std::round(x * 256) / 256;
    Values there = here;
    for (float& x : there.inputs[0]) x += kMean;
    const StepResult want = Step(c, here), got = Step(c, there);
    EXPECT_LE(ErrorAgainst(want.output, got.output), tolerance);
    EXPECT_LE(ErrorAgainst(want.input_gradients.at(0), got.input_gradients.at(0)), tolerance);
    EXPECT_LE(ErrorAgainst(want.parameter_gradients.at(0), got.parameter_gradients.at(0)),
              tolerance);
    EXPECT_LE(ErrorAgainst(want.buffers.at(1), got.buffers.at(1)), tolerance);
  }
}

}  // namespace
}  // namespace gg::kernel_test
