// SPDX-License-Identifier: Apache-2.0
//
// Which ops the NVIDIA device gives to cuDNN, which it keeps, and what becomes of a refusal; with the libraries that compute on
// the processor.
#include <cmath>
#include <limits>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "kernels/cuda/cuda_device.h"
#include "model/ops/elementwise.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "tests/conformance/kernel/kernel_test.h"
#include "tests/support/cuda_on_host/card.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"

namespace gg::kernel_test {
namespace {

constexpr char kByCudnn[] = "cuDNN", kForwardByCudnn[] = "cuDNN, own backward", kByOwn[] = "cuda";

// The implementation of a kernel, or why there is none.
std::string WayOf(Device& device, const model::Op& op, const model::Shape& shape,
                  KernelRequest request = {}) {
  request.op = &op;
  request.inputs = {{.shape = shape}};
  const auto kernel = device.Prepare(request);
  return kernel.ok() ? (*kernel)->traits().implementation : kernel.status().ToString();
}

// Empty: the op has one way only.
std::string ExpectedWay(const Case& c, DataType precision) {
  const auto is = [&](const std::set<std::string>& names) { return names.contains(c.name); };
  if (c.family == "pool") {
    return is({"max_dilation", "max_asymmetric_pad", "average_asymmetric_pad",
               "average_asymmetric_include_pad", "average_include_pad_ceil"})
               ? kByOwn
               : kByCudnn;
  }
  if (c.family == "batch_norm") return is({"vectors", "two_values", "batch"}) ? kByOwn : kByCudnn;
  if (c.family == "lrn") {
    return precision != DataType::kFloat32 || is({"even_size"}) ? kByOwn : kByCudnn;
  }
  if (c.family != "unary") return "";
  if (is({"relu", "relu_images", "relu_one"})) return kForwardByCudnn;
  return is({"sigmoid", "sigmoid_images", "tanh", "silu"}) ? kByCudnn : kByOwn;
}

class CudaWaysTest : public testing::Test {
 protected:
  // A device whose libraries are `libraries_` as they are now.
  std::unique_ptr<Device> Changed() const {
    return MakeCudaDevice({}, std::make_shared<cuda::Libraries>(libraries_), cuda_on_host::Direct(),
                          "")
        .value();
  }

  cuda::Libraries libraries_ = *cuda_on_host::AllLibraries();
  const std::unique_ptr<Device> device_ = MakeDevice("cuda", {}).value();
  const model::Shape images_ = {2, 3, 4, 4};
  const model::BatchNorm batch_norm_{{}};
  const model::Unary relu_{{model::UnaryOptions::kRelu}};
};

TEST_F(CudaWaysTest, EachCaseTakesItsWay) {
  const auto refusing = MakeDevice("cuda_own", {}).value();
  for (const DataType precision : kPrecisions) {
    for (const Case& c : AllCases()) {
      const std::string want = ExpectedWay(c, precision);
      if (want.empty()) continue;
      SCOPED_TRACE(testing::Message() << c.FullName() << " " << ToString(precision));
      const model::Shape& shape = c.inputs[0].shape;
      EXPECT_EQ(WayOf(*device_, *c.op, shape, {.precision = precision}), want);
      EXPECT_EQ(WayOf(*device_, *c.op, shape, {.precision = precision, .training = false}),
                want == kByOwn ? kByOwn : kByCudnn);
      const std::string refused = WayOf(*refusing, *c.op, shape, {.precision = precision});
      EXPECT_EQ(refused.substr(0, refused.find(" (")),
                want == kByOwn ? kByOwn : "cuda, cuDNN refused");
    }
  }
}

TEST_F(CudaWaysTest, WhatIsBeyondTheLimitsOfCudnnIsNotTried) {
  EXPECT_EQ(WayOf(*device_, model::Lrn({.size = 15, .beta = 0.01, .bias = 1e-5}), images_),
            kByCudnn);
  EXPECT_EQ(WayOf(*device_, model::Lrn({.size = 17}), images_), kByOwn);
  EXPECT_EQ(WayOf(*device_, model::Lrn({.beta = 0.009}), images_), kByOwn);
  EXPECT_EQ(WayOf(*device_, model::Lrn({.bias = 9e-6}), images_), kByOwn);
  EXPECT_EQ(WayOf(*device_, batch_norm_, {65535, 1, 2}), kByCudnn);
  EXPECT_EQ(WayOf(*device_, batch_norm_, {65536, 1, 2}), kByOwn);
  EXPECT_EQ(WayOf(*device_, batch_norm_, {4, 3, 1, 1}), kByOwn);
  EXPECT_EQ(WayOf(*device_, relu_, {2, int64_t{1} << 30}), kByOwn);
}

TEST_F(CudaWaysTest, AClipFromZeroIsCudnnsAndIsFlatAtItsBounds) {
  const Case c = {"unary",
                  "test",
                  std::make_shared<model::Unary>(
                      model::UnaryOptions{model::UnaryOptions::kClip, /*a=*/0, /*b=*/6}),
                  {{{1, 6}}}};
  const auto run = KernelRun::Make(*device_, c, {}).value();
  EXPECT_EQ(run->traits().implementation, kForwardByCudnn);
  Values values = ValuesOf(c);
  values.inputs = {{-1, 0, 2, 6, 7, std::numeric_limits<float>::quiet_NaN()}};
  values.output_gradient = {1, 2, 3, 4, 5, 6};
  StepResult got = run->Step(values).value();
  EXPECT_TRUE(std::isnan(got.output.back()));
  got.output.pop_back();
  EXPECT_EQ(got.output, (Tensor{0, 0, 2, 6, 6}));
  EXPECT_EQ(got.input_gradients.at(0), (Tensor{0, 0, 3, 0, 0, 6}));
}

TEST_F(CudaWaysTest, AFusedKernelNamesBothWaysAndAMaximumKeepsItsOutput) {
  EXPECT_EQ(WayOf(*device_, batch_norm_, {4, 3}, {.activation = &relu_}),
            "cuda + cuDNN, own backward");
  const model::Pool maximum({.window = model::Square(2, 2)});
  EXPECT_FALSE(device_->CanFuse(maximum, relu_));
  EXPECT_TRUE(
      absl::StartsWith(WayOf(*device_, maximum, images_, {.activation = &relu_}), "UNIMPLEMENTED"));
}

TEST_F(CudaWaysTest, ARefusalOfAnyPassShowsAtPreparation) {
  const cuda::CudnnTable all = libraries_.cudnn;
  const auto expect_own = [&](auto function, const char* name) {
    libraries_.cudnn = all;
    libraries_.cudnn.*function = [](auto...) { return CUDNN_STATUS_BAD_PARAM; };
    const std::string way = WayOf(*Changed(), batch_norm_, images_);
    EXPECT_TRUE(absl::StartsWith(way, "cuda, cuDNN refused") && absl::StrContains(way, name))
        << way;
  };
  expect_own(&cuda::CudnnTable::cudnnSetTensor4dDescriptor, "SetTensor4dDescriptor");
  expect_own(&cuda::CudnnTable::cudnnBatchNormalizationForwardInference, "ForwardInference");
  expect_own(&cuda::CudnnTable::cudnnBatchNormalizationForwardTraining, "ForwardTraining");
  expect_own(&cuda::CudnnTable::cudnnBatchNormalizationBackward, "Backward");
}

TEST_F(CudaWaysTest, LackOfMemoryIsAnErrorAndNoOtherWay) {
  libraries_.cudnn.cudnnBatchNormalizationBackward = [](auto...) {
    return CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED;
  };
  EXPECT_TRUE(absl::StartsWith(WayOf(*Changed(), batch_norm_, images_), "RESOURCE_EXHAUSTED"));
  libraries_.runtime.cudaMalloc = [](void**, size_t) { return cudaErrorMemoryAllocation; };
  EXPECT_TRUE(absl::StartsWith(WayOf(*Changed(), relu_, images_), "RESOURCE_EXHAUSTED"));
}

}  // namespace
}  // namespace gg::kernel_test
