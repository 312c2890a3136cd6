// SPDX-License-Identifier: Apache-2.0
#include <cmath>
#include <limits>

#include "kernels/check/fill.h"
#include "kernels/check/kernel_run.h"
#include "kernels/check/loss_run.h"
#include "model/graph.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

using model::Loss;

class LossTest : public DeviceTest {
 protected:
  using Result = LossStep;

  // Fails the test where anything fails.
  Result Run(const LossRequest& request, const Tensor& logits, const std::vector<int32_t>& labels,
             float scale = 1, const Tensor& float_targets = {}) {
    auto result = RunLoss(device(), request, logits, labels, scale, float_targets);
    EXPECT_TRUE(result.ok()) << result.status();
    return result.ok() ? *std::move(result) : Result();
  }
};
GG_FOR_ALL_DEVICES(LossTest);

TEST_P(LossTest, IsPyTorchs) {
  for (const LossCase& c : LossCases()) {
    SCOPED_TRACE(c.name);
    const auto errors = CompareLoss(device(), DataType::kFloat32, c);
    ASSERT_TRUE(errors.ok()) << errors.status();
    for (const TensorError& each : *errors) {
      EXPECT_LE(each.error, each.tensor == "loss" ? 1e-6 : 1e-5) << each.tensor;
    }
  }
}

// A mean over the samples that are there, so that the gradients of a small last batch count as much.
TEST_P(LossTest, TakesFewerSamplesThanPrepared) {
  for (const LossOf& of : kLosses) {
    SCOPED_TRACE(of.name);
    const auto logits = Filled("x0", 6 * 5, 3);
    const Tensor first(logits.begin(), logits.begin() + 4 * 5);
    const LossRequest whole = {.loss = of.loss, .logits = {.shape = {6, 5}}, .classes = 5};
    const LossRequest part = {.loss = of.loss, .logits = {.shape = {4, 5}}, .classes = 5};
    const Result got = Run(whole, logits, Labels(4, 5)), want = Run(part, first, Labels(4, 5));
    EXPECT_EQ(got.loss.loss_sum, want.loss.loss_sum);
    EXPECT_EQ(got.loss.correct, want.loss.correct);
    for (size_t i = 0; i < got.gradient.size(); ++i) {
      EXPECT_EQ(got.gradient[i], i < want.gradient.size() ? want.gradient[i] : 0) << i;
    }
  }
}

TEST_P(LossTest, WeighsAndScales) {
  for (const LossOf& of : kLosses) {
    SCOPED_TRACE(of.name);
    const auto logits = Filled("x0", 3 * 4, 3);
    const LossRequest plain = {.loss = of.loss, .logits = {.shape = {3, 4}}, .classes = 4};
    LossRequest weighed = plain;
    weighed.weight = 0.25;
    const Result want = Run(plain, logits, Labels(3, 4));
    const Result got = Run(weighed, logits, Labels(3, 4), 1024);
    EXPECT_NEAR(got.loss.loss_sum, 0.25 * want.loss.loss_sum, 1e-9);
    EXPECT_EQ(got.loss.correct, want.loss.correct);
    for (size_t i = 0; i < got.gradient.size(); ++i) {
      EXPECT_NEAR(got.gradient[i], 256 * want.gradient[i], 1e-3) << i;
    }
  }
}

TEST_P(LossTest, CountsTheFirstOfEqualMaximaAsThePrediction) {
  const Tensor logits = {1, 2, 2, 0, /**/ 1, 2, 2, 0, /**/ 5, 5, 5, 5};
  for (const LossOf& of : kLosses) {
    const LossRequest request = {.loss = of.loss, .logits = {.shape = {3, 4}}, .classes = 4};
    EXPECT_EQ(Run(request, logits, {1, 2, 0}).loss.correct, 2) << of.name;
  }
}

TEST_P(LossTest, HoldsLargeLogits) {
  const Tensor logits = {2000, -2000, 0, /**/ -2000, 2000, 2000};
  for (const LossOf& of : kLosses) {
    SCOPED_TRACE(of.name);
    const LossRequest request = {.loss = of.loss, .logits = {.shape = {2, 3}}, .classes = 3};
    const Result got = Run(request, logits, {0, 0});
    EXPECT_TRUE(std::isfinite(got.loss.loss_sum));
    for (const float g : got.gradient) EXPECT_TRUE(std::isfinite(g));
  }
}

TEST_P(LossTest, HoldsTheLargestLogits) {
  const Tensor logits = {3e38f, -3e38f, 0};
  const LossRequest request = {.loss = {}, .logits = {.shape = {1, 3}}, .classes = 3};
  const Result got = Run(request, logits, {0});
  EXPECT_NEAR(got.loss.loss_sum, 0, 1e-6);
  for (const float g : got.gradient) EXPECT_TRUE(std::isfinite(g));
}

TEST_P(LossTest, SmallProbabilitiesOfManyClassesKeepTheirDigits) {
  constexpr int64_t kClasses = 1003;
  Tensor logits(kClasses);
  double sum = 0;
  for (size_t c = 0; c < logits.size(); ++c) {
    logits[c] = -0.0731f * static_cast<float>(c);
    sum += std::exp(double{logits[c]});
  }
  const Result got =
      Run({.loss = {}, .logits = {.shape = {1, kClasses}}, .classes = kClasses}, logits, {0});
  EXPECT_NEAR(got.loss.loss_sum, std::log(sum), 1e-6);
  for (size_t c = 1; c < logits.size(); ++c) {
    ASSERT_NEAR(got.gradient[c] / (std::exp(double{logits[c]}) / sum), 1, 1e-5) << c;
  }
}

// A run that has diverged must show.
TEST_P(LossTest, LetsNanThrough) {
  for (const LossOf& of : kLosses) {
    SCOPED_TRACE(of.name);
    Tensor logits = {1, 2, 3, 4, 5, 6};
    logits[1] = std::nanf("");
    const LossRequest request = {.loss = of.loss, .logits = {.shape = {2, 3}}, .classes = 3};
    const Result got = Run(request, logits, {0, 2});
    EXPECT_TRUE(std::isnan(got.loss.loss_sum));
    EXPECT_EQ(got.loss.correct, 1);
    EXPECT_EQ(got.loss.top5, 1);
    EXPECT_TRUE(std::isnan(got.gradient[1]));
  }
}

// Heads that end in a pooled image.
TEST_P(LossTest, TakesLogitsWithDimensionsOfOne) {
  const auto logits = Filled("x0", 2 * 3);
  const Result image =
      Run({.loss = {}, .logits = {.shape = {2, 3, 1, 1}}, .classes = 3}, logits, {1, 2});
  const Result row = Run({.loss = {}, .logits = {.shape = {2, 3}}, .classes = 3}, logits, {1, 2});
  EXPECT_EQ(image.loss.loss_sum, row.loss.loss_sum);
  EXPECT_EQ(image.gradient, row.gradient);
}

TEST_P(LossTest, NamesALabelOutsideTheClassesAndWritesNothing) {
  auto kernel = device().PrepareLoss({.loss = {}, .logits = {.shape = {3, 4}}, .classes = 4});
  ASSERT_TRUE(kernel.ok()) << kernel.status();
  const Tensor logits(12);
  Tensor scratch((*kernel)->scratch_bytes() / sizeof(float) + 1);
  for (const int32_t wrong :
       {-1, 4, std::numeric_limits<int32_t>::max(), std::numeric_limits<int32_t>::min()}) {
    const std::vector<int32_t> labels = {0, wrong, 1};
    Tensor gradient(12, 7);
    const auto result =
        (*kernel)->Run(stream(), logits.data(), labels, nullptr, gradient.data(), scratch.data());
    EXPECT_EQ(result.status().code(), absl::StatusCode::kInvalidArgument);
    EXPECT_EQ(gradient, Tensor(12, 7));
    const std::string message(result.status().message());
    EXPECT_NE(message.find(std::to_string(wrong)), std::string::npos) << message;
    EXPECT_NE(message.find("sample 1"), std::string::npos) << message;
  }
  for (const size_t count : {0u, 4u}) {
    const std::vector<int32_t> labels(count);
    EXPECT_EQ((*kernel)
                  ->Run(stream(), logits.data(), labels, nullptr, nullptr, scratch.data())
                  .status()
                  .code(),
              absl::StatusCode::kInvalidArgument)
        << count;
  }
}

TEST_P(LossTest, RefusesImpossibleRequests) {
  const LossRequest good = {.loss = {}, .logits = {.shape = {3, 4}}, .classes = 4};
  const auto expect_refused = [&](LossRequest bad, const char* part) {
    const absl::Status status = device().PrepareLoss(bad).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << part;
    EXPECT_NE(status.message().find(part), absl::string_view::npos) << status;
  };
  LossRequest bad = good;
  bad.classes = 5;
  expect_refused(bad, "5");
  bad.classes = 0;
  expect_refused(bad, "0");
  bad = good;
  bad.logits.shape = {3, 2, 4};
  expect_refused(bad, "3x2x4");
  bad.logits.shape = {0, 4};
  expect_refused(bad, "0x4");
  for (const double smoothing : {-0.1, 1.0, std::nan("")}) {
    bad = good;
    bad.loss.label_smoothing = smoothing;
    expect_refused(bad, "label_smoothing");
  }
  bad = good;
  bad.weight = std::numeric_limits<double>::infinity();
  expect_refused(bad, "weight");
}

TEST_P(LossTest, CountsTheFiveLargestWithTheFirstOfEqualOnes) {
  const Tensor logits = {1, 9, 1, 8, 0, 1, 7, 1};
  const bool among_five[] = {true, true, true, true, false, false, true, false};
  for (const LossOf& of : kLosses) {
    const LossRequest request = {.loss = of.loss, .logits = {.shape = {1, 8}}, .classes = 8};
    for (int32_t label = 0; label < 8; ++label) {
      const LossResult got = Run(request, logits, {label}).loss;
      EXPECT_EQ(got.top5, among_five[label] ? 1 : 0) << of.name << " " << label;
      EXPECT_EQ(got.correct, label == 1 ? 1 : 0) << of.name << " " << label;
    }
  }
}

// Expected: torch's MSELoss and BCEWithLogitsLoss. The third sample is not part of the batch.
TEST_P(LossTest, TakesFloatTargetsInPlaceOfLabels) {
  const Tensor logits = {1, -2, 0.5f, 3, 7, 7}, targets = {0.25f, 1, 0, 0.5f};
  const struct {
    Loss::Kind kind;
    double mean;
    Tensor gradient;
  } cases[] = {{Loss::kMeanSquared, 4.015625, {0.375f, -1.5f, 0.25f, 1.25f, 0, 0}},
               {Loss::kBinaryCrossEntropy,
                1.4282135,
                {0.1202646f, -0.2201993f, 0.1556148f, 0.1131435f, 0, 0}}};
  for (const auto& c : cases) {
    const Result got = Run({.loss = {c.kind}, .logits = {.shape = {3, 2}}, .classes = 2}, logits,
                           {0, -1}, 1, targets);
    EXPECT_NEAR(got.loss.loss_sum / 2, c.mean, 1e-6);
    EXPECT_EQ(got.loss.correct, 0);
    EXPECT_EQ(got.loss.top5, 0);
    ASSERT_EQ(got.gradient.size(), c.gradient.size());
    for (size_t i = 0; i < c.gradient.size(); ++i)
      EXPECT_NEAR(got.gradient[i], c.gradient[i], 1e-6) << i;
  }
}

TEST_P(LossTest, TakesOneOutputWithOrWithoutItsDimension) {
  for (const model::Shape& shape : {model::Shape{2}, model::Shape{2, 1}}) {
    const Result got = Run({.loss = {Loss::kMeanSquared}, .logits = {.shape = shape}, .classes = 1},
                           {1, 2}, {0, 0}, 1, {-2, 2.5f});
    EXPECT_EQ(got.loss.loss_sum, 9.25);
    EXPECT_EQ(got.gradient, (Tensor{3, -0.5f}));
  }
}

TEST_P(LossTest, RefusesFloatTargetsOfAnotherNumberOrWithSoftmax) {
  const auto expect_refused = [&](Loss::Kind kind, size_t targets, const char* part) {
    const LossRequest request = {.loss = {kind}, .logits = {.shape = {2, 2}}, .classes = 2};
    const absl::Status status =
        RunLoss(device(), request, Tensor(4), {0, 0}, 1, Tensor(targets)).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << part;
    EXPECT_NE(status.message().find(part), absl::string_view::npos) << status;
  };
  expect_refused(Loss::kSoftmaxCrossEntropy, 4, "mean-squared-error");
  expect_refused(Loss::kMeanSquared, 3, "3 float targets for 2 samples");
}

}  // namespace
}  // namespace gg::kernel_test
