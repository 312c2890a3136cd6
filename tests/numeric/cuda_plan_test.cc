// SPDX-License-Identifier: Apache-2.0
//
// Plans of whole networks on the NVIDIA device, with the libraries that compute on the processor.
#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/cuda/cuda_device.h"
#include "model/ops/convolution.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"
#include "model/zoo/net.h"
#include "tests/support/cuda_on_host/card.h"
#include "tests/support/cuda_on_host/cudnn_parts.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"
#include "worker/nn/plan/planned_network.h"
#include "worker/nn/plan/program.h"

namespace gg {
namespace {

struct Arithmetic {
  DataType precision;
  bool tf32 = false;

  bool plain() const { return precision == DataType::kFloat32 && !tf32; }
};
constexpr Arithmetic kArithmetics[] = {
    {DataType::kFloat32}, {DataType::kFloat32, true}, {DataType::kBfloat16}, {DataType::kFloat16}};

// A GPU of any size that computes nothing: convolutions only check their arguments, and the other
// ops take the own kernels, which need no trial.
std::unique_ptr<Device> PlanningDevice(const DeviceOptions& options) {
  auto libraries = std::make_shared<cuda::Libraries>(*cuda_on_host::AllLibraries());
  libraries->cudnn = cuda_on_host::CudnnOfConvolutionsOnly();
  cuda_on_host::AddConvolutions(libraries->cudnn, /*computes=*/false);
  libraries->runtime.cudaMalloc = [](void** pointer, size_t) {
    alignas(256) static char address;
    *pointer = &address;
    return cudaSuccess;
  };
  libraries->runtime.cudaFree = [](void*) { return cudaSuccess; };
  libraries->runtime.cudaMemsetAsync = [](auto...) { return cudaSuccess; };
  return MakeCudaDevice(options, libraries, cuda_on_host::Direct(), "").value();
}

model::Graph ImageNetModel(const char* name) {
  return model::MakeZooModel(name, {.input = {3, 224, 224}, .classes = 10}).value();
}

// Blocks of MobileNet and EfficientNet, with the padding of their TensorFlow versions, and one of ConvNeXt.
model::Graph MobileModel() {
  using model::BinaryOptions, model::Convolution, model::Square, model::Unary, model::UnaryOptions;
  model::zoo::Net net("mobile", {.input = {3, 32, 32}});
  net.Add<Convolution>(
      "stem",
      {.out_channels = 8, .window = {.kernel = {3, 3}, .stride = {2, 2}, .pad = {0, 0, 1, 1}}});
  net.Add<model::BatchNorm>("norm", {});
  net.Add<Unary>("relu6", {UnaryOptions::kClip, 0, 6});
  const model::ValueId block = net.value();
  net.Add<Convolution>("expand", {.out_channels = 16});
  net.Add<Unary>("hard_swish", {UnaryOptions::kHardSwish});
  net.Add<model::Pad>("pad", {.before = {0, 0, 1, 1}, .after = {0, 0, 1, 1}});
  net.Add<Convolution>("depthwise", {.out_channels = 16, .window = Square(3), .groups = 16});
  net.Add<Unary>("silu", {UnaryOptions::kSilu});
  const model::ValueId features = net.value();
  net.Add<model::Reduce>("squeeze", {.axes = {2, 3}});
  net.Add<Convolution>("excite", {.out_channels = 16});
  net.Add<Unary>("gate", {UnaryOptions::kSigmoid});
  net.Join<model::Binary>("scale", {BinaryOptions::kMultiply}, {net.value(), features});
  net.Add<Convolution>("project", {.out_channels = 8});
  net.Add<model::Dropout>("dropout", {0.1});
  net.Add<model::Transpose>("to_last", {{0, 2, 3, 1}});
  net.Add<model::LayerNorm>("layer_norm", {});
  net.Add<model::Linear>("mix", {.out_features = 8});
  net.Add<model::Transpose>("to_first", {{0, 3, 1, 2}});
  net.Join<model::Binary>("residual", {BinaryOptions::kAdd}, {block, net.value()});
  net.Add<model::Pool>("pool", model::zoo::GlobalMean());
  net.Flatten("flatten");
  net.Add<model::Linear>("classifier", {.out_features = 10});
  net.Head();
  return std::move(net).Build().value();
}

// Returns the largest scratch of a convolution.
size_t ExpectPlan(const model::Graph& graph, const Arithmetic& arithmetic, int64_t batch,
                  bool deterministic, size_t reorders) {
  SCOPED_TRACE(testing::Message() << graph.name << " "
                                  << (arithmetic.tf32 ? "tf32" : ToString(arithmetic.precision))
                                  << (deterministic ? ", deterministic" : ""));
  const auto device = PlanningDevice({.deterministic = deterministic, .tf32 = arithmetic.tf32});
  const auto program =
      plan::MakeProgram(*device, graph, {.precision = arithmetic.precision, .batch = batch});
  EXPECT_TRUE(program.ok()) << program.status();
  if (!program.ok()) return 0;
  std::vector<std::string> reordered;
  size_t scratch = 0;
  for (const plan::Operation& operation : program->operations) {
    const KernelTraits& traits = operation.traits();
    if (operation.op == nullptr) reordered.push_back(operation.name);
    if (operation.op == nullptr || operation.op->kind() != "convolution") continue;
    scratch = std::max(scratch, traits.backward_scratch_bytes);
    const bool one_pixel = traits.outputs[0].shape[2] == 1;
    EXPECT_EQ(traits.outputs[0].dense(), arithmetic.plain() || one_pixel) << operation.name;
    if (deterministic || arithmetic.precision != DataType::kFloat32) {
      EXPECT_FALSE(absl::StrContains(traits.implementation, "without")) << operation.name;
    }
  }
  EXPECT_EQ(reordered.size(), arithmetic.plain() ? 0 : reorders)
      << testing::PrintToString(reordered);
  return scratch;
}

TEST(CudaPlanTest, ResNet50At256ReordersOnlyItsInput) {
  const model::Graph graph = ImageNetModel("resnet50");
  for (const Arithmetic& arithmetic : kArithmetics) {
    for (const bool deterministic : {false, true})
      ExpectPlan(graph, arithmetic, 256, deterministic, 1);
  }
}

TEST(CudaPlanTest, Vgg16At128ReordersOnlyItsInputAndWhatItFlattens) {
  const model::Graph graph = ImageNetModel("vgg16");
  for (const Arithmetic& arithmetic : kArithmetics) {
    ExpectPlan(graph, arithmetic, 128, /*deterministic=*/false, 2);
    const size_t scratch = ExpectPlan(graph, arithmetic, 128, /*deterministic=*/true, 2);
    // No deterministic dw of its first layers fits into the preferred workspace.
    if (arithmetic.precision == DataType::kFloat32) {
      EXPECT_GT(scratch, size_t{1} << 30);
    }
  }
}

TEST(CudaPlanTest, BranchesGatesAndShortcutsStayChannelsLast) {
  const model::Graph resnet20 = model::MakeZooModel("resnet20", {.input = {3, 32, 32}}).value();
  for (const Arithmetic& arithmetic : kArithmetics) {
    ExpectPlan(MobileModel(), arithmetic, 64, false, 1);
    ExpectPlan(resnet20, arithmetic, 64, false, 1);
    ExpectPlan(ImageNetModel("googlenet"), arithmetic, 64, false, 3);  // two heads flatten images
  }
}

std::vector<float> MobileGradients(Device& device) {
  NetworkOptions options;
  options.input = {3, 32, 32};
  options.classes = 10;
  options.batch_size = 2;
  const auto net = MakePlannedNetwork(device, MobileModel(), options).value();
  Rng rng(1, "images");
  std::vector<float> x(static_cast<size_t>(options.batch_size * options.input.floats()));
  for (float& value : x) value = rng.Normal();
  const std::vector<int32_t> labels = {3, 7};
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  EXPECT_TRUE(net->Forward(0, x, labels, none).ok());
  EXPECT_TRUE(net->Backward(none).ok());
  const Flat on_device = net->arena().gradients();
  std::vector<float> gradients(on_device.size());
  EXPECT_TRUE(device
                  .CopyBytes(net->stream(), on_device.data(), gradients.data(),
                             gradients.size() * sizeof(float))
                  .ok());
  EXPECT_TRUE(net->stream().Synchronize().ok());
  return gradients;
}

TEST(CudaPlanTest, GradientsKeepTheirCanonicalLayout) {
  const std::vector<float> want = MobileGradients(*MakeDevice("reference", {}).value());
  const std::vector<float> got = MobileGradients(*MakeDevice("cuda", {.tf32 = true}).value());
  ASSERT_EQ(got.size(), want.size());
  double distance = 0, norm = 0;
  for (size_t i = 0; i < want.size(); ++i) {
    distance += std::pow(got[i] - want[i], 2);
    norm += std::pow(want[i], 2);
  }
  EXPECT_LT(std::sqrt(distance), 5e-3 * std::sqrt(norm));
}

}  // namespace
}  // namespace gg
