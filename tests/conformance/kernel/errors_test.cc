// SPDX-License-Identifier: Apache-2.0
#include <cmath>

#include "kernels/check/kernel_run.h"
#include "model/ops/convolution.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/tensors.h"
#include "model/ops/window.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

class ErrorsTest : public DeviceTest {
 protected:
  static void ExpectSays(const absl::Status& status, std::initializer_list<const char*> parts,
                         absl::StatusCode code = absl::StatusCode::kInvalidArgument) {
    EXPECT_EQ(status.code(), code) << status;
    for (const char* part : parts) {
      EXPECT_NE(status.message().find(part), absl::string_view::npos) << part << " in " << status;
    }
  }
};
GG_FOR_ALL_DEVICES(ErrorsTest);

TEST_P(ErrorsTest, ShapesThatTheOpRefusesNameOpAndDimension) {
  const model::Convolution convolution(
      {.out_channels = 4, .window = model::Square(3), .groups = 2});
  ExpectSays(device().Prepare({.op = &convolution, .inputs = {{{2, 3, 8, 8}}}}).status(),
             {"convolution", "3"});
  ExpectSays(device().Prepare({.op = &convolution, .inputs = {{{2, 4, 2, 8}}}}).status(),
             {"convolution", "2x8"});
  ExpectSays(device().Prepare({.op = &convolution, .inputs = {{{0, 4, 8, 8}}}}).status(),
             {"convolution", "0"});
  const model::Linear linear({.out_features = 4});
  ExpectSays(device().Prepare({.op = &linear, .inputs = {{{5}}}}).status(), {"linear", "5"});
  const model::MatMul matmul({});
  ExpectSays(device().Prepare({.op = &matmul, .inputs = {{{2, 3}}, {{4, 5}}}}).status(),
             {"matmul", "2x3", "4x5"});
}

TEST_P(ErrorsTest, WrongCountsOfInputsAreNamed) {
  const model::Linear linear({.out_features = 4});
  ExpectSays(device().Prepare({.op = nullptr}).status(), {"op"});
  ExpectSays(device().Prepare({.op = &linear}).status(), {"linear", "1 input", "0"});
  ExpectSays(device().Prepare({.op = &linear, .inputs = {{{2, 3}}, {{2, 3}}}}).status(),
             {"linear", "1 input", "2"});
  ExpectSays(device()
                 .Prepare({.op = &linear, .inputs = {{{2, 3}}}, .wants_gradient = {true, false}})
                 .status(),
             {"linear", "wants_gradient", "2"});
}

TEST_P(ErrorsTest, APrecisionThatTheDeviceHasNotIsUnimplemented) {
  const model::Linear linear({.out_features = 4});
  for (const DataType precision : kPrecisions) {
    const auto kernel =
        device().Prepare({.op = &linear, .inputs = {{{2, 3}}}, .precision = precision});
    if (device().Supports(precision)) {
      EXPECT_TRUE(kernel.ok()) << kernel.status();
    } else {
      ExpectSays(kernel.status(), {std::string(ToString(precision)).c_str()},
                 absl::StatusCode::kUnimplemented);
    }
  }
}

TEST_P(ErrorsTest, AnOpThatNobodyKnowsIsUnimplemented) {
  class Unknown : public model::Op {
   public:
    absl::string_view kind() const override { return "perpetuum"; }
    absl::StatusOr<model::OpDesc> Describe(absl::Span<const model::Shape> inputs) const override {
      model::OpDesc desc;
      desc.outputs = {inputs[0]};
      return desc;
    }
  };
  const Unknown op;
  ExpectSays(device().Prepare({.op = &op, .inputs = {{{2, 3}}}}).status(), {"perpetuum"},
             absl::StatusCode::kUnimplemented);
}

TEST_P(ErrorsTest, ATrainingBatchOfOneValueHasNoVariance) {
  const model::BatchNorm op({});
  ExpectSays(device().Prepare({.op = &op, .inputs = {{{1, 3}}}}).status(),
             {"batch_norm", "1x3", "variance"});
  EXPECT_TRUE(device().Prepare({.op = &op, .inputs = {{{1, 3}}}, .training = false}).ok());
}

// Memory of a pass with one thing wrong at a time.
TEST_P(ErrorsTest, WrongMemoryIsNamed) {
  const Case c = {"linear",
                  "errors",
                  std::make_shared<model::Linear>(model::LinearOptions{.out_features = 4}),
                  {{{2, 3}}}};
  auto run = KernelRun::Make(device(), c, {});
  ASSERT_TRUE(run.ok()) << run.status();
  ASSERT_TRUE((*run)->Step(ValuesOf(c)).ok());
  Kernel& kernel = (*run)->kernel();
  const KernelMemory good = (*run)->memory();
  KernelMemory bad = good;
  bad.inputs = {};
  ExpectSays(kernel.Forward(stream(), bad), {"linear", "0 inputs", "1"});
  bad = good;
  const void* const no_input[] = {nullptr};
  bad.inputs = no_input;
  ExpectSays(kernel.Forward(stream(), bad), {"linear", "input 0"});
  bad = good;
  void* const no_output[] = {nullptr};
  bad.outputs = no_output;
  ExpectSays(kernel.Infer(stream(), bad), {"linear", "output 0"});
  bad = good;
  bad.parameters = good.parameters.subspan(0, 1);
  ExpectSays(kernel.Forward(stream(), bad), {"linear", "1 parameters", "2"});
  bad = good;
  Flat short_one[] = {good.parameters[0].subspan(0, 11), good.parameters[1]};
  bad.parameters = short_one;
  ExpectSays(kernel.Forward(stream(), bad), {"linear", "weight", "11", "12"});
  bad = good;
  bad.parameter_gradients = short_one;
  ExpectSays(kernel.Backward(stream(), bad), {"linear", "weight", "11", "12"});
  bad = good;
  bad.input_gradients = {};
  ExpectSays(kernel.Backward(stream(), bad), {"linear", "0 input gradients", "1"});
  bad = good;
  bad.output_gradients = {};
  ExpectSays(kernel.Backward(stream(), bad), {"linear", "0 output gradients", "1"});
}

TEST_P(ErrorsTest, MissingStateScratchAndPackedMemoryIsNamed) {
  for (const Case& c : AllCases()) {
    auto run = KernelRun::Make(device(), c, {});
    ASSERT_TRUE(run.ok()) << run.status();
    const KernelTraits& traits = (*run)->traits();
    if (traits.identity) continue;
    ASSERT_TRUE((*run)->Step(ValuesOf(c)).ok());
    Kernel& kernel = (*run)->kernel();
    KernelMemory bad = (*run)->memory();
    bad.state = nullptr;
    if (traits.state_bytes > 0) ExpectSays(kernel.Forward(stream(), bad), {"state"});
    bad = (*run)->memory();
    bad.scratch = nullptr;
    if (traits.forward_scratch_bytes > 0) ExpectSays(kernel.Forward(stream(), bad), {"scratch"});
    if (traits.backward_scratch_bytes > 0) ExpectSays(kernel.Backward(stream(), bad), {"scratch"});
    bad = (*run)->memory();
    bad.packed = nullptr;
    if (traits.packed_bytes > 0) ExpectSays(kernel.Load(stream(), bad), {"packed"});
  }
}

TEST_P(ErrorsTest, AnEmbeddingOfWhatIsNoRowNamesThePlace) {
  const Case c = {
      "embedding",
      "errors",
      std::make_shared<model::Embedding>(model::EmbeddingOptions{.count = 5, .width = 2}),
      {{.shape = {2, 3}, .whole_below = 5}}};
  auto run = KernelRun::Make(device(), c, {});
  ASSERT_TRUE(run.ok()) << run.status();
  for (const float wrong : {5.0f, -1.0f, 1.5f, std::nanf(""), 1e30f}) {
    Values values = ValuesOf(c);
    values.inputs[0][4] = wrong;
    ExpectSays((*run)->Step(values).status(), {"embedding", "element 4", "4"});
  }
}

TEST_P(ErrorsTest, MovesOfDifferentShapesAreRefused) {
  const TensorDesc a = {.shape = {2, 3}}, b = {.shape = {3, 2}};
  ExpectSays(device().PrepareReorder(a, b).status(), {"2x3", "3x2"});
  ExpectSays(device().PrepareAccumulate(a, b).status(), {"2x3", "3x2"});
  const TensorDesc nothing = {.shape = {2, 0}};
  ExpectSays(device().PrepareReorder(nothing, nothing).status(), {"2x0"});
}

}  // namespace
}  // namespace gg::kernel_test
