// SPDX-License-Identifier: Apache-2.0
//
// Every op of the oneDNN device in every layout and type that its inputs may come in, against the reference device.
#include <algorithm>
#include <cmath>
#include <limits>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "gtest/gtest.h"
#include "kernels/check/kernel_run.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/prepare.h"
#include "kernels/tensor.h"
#include "model/ops/convolution.h"
#include "model/ops/tensors.h"
#include "tests/unit/kernels/onednn/op_cases.h"

namespace gg {
namespace {

using kernel_test::KernelRun;
using kernel_test::RunOptions;
using kernel_test::StepResult;
using kernel_test::Tensor;
using kernel_test::Values;
using model::Shape;
using onednn::Format;
using onednn_test::Cases;
using onednn_test::Conv;
using onednn_test::OpCase;

struct Param {
  OpCase op;
  Format format;
  DataType type;
  int threads;
};

void PrintTo(const Param& p, std::ostream* out) {
  *out << p.op.name;
}

class OneDnnOps : public testing::TestWithParam<Param> {};

void ExpectNear(const std::string& what, const Tensor& got, const Tensor& want, DataType type) {
  ASSERT_EQ(got.size(), want.size()) << what;
  double most = 1e-3, worst = 0, squares = 1e-6, difference = 0;
  for (size_t i = 0; i < want.size(); ++i) {
    ASSERT_FALSE(std::isnan(got[i])) << what << " " << i;
    const double d = std::abs(got[i] - want[i]);
    most = std::max<double>(most, std::abs(want[i]));
    worst = std::max(worst, d);
    squares += want[i] * want[i];
    difference += d * d;
  }
  if (type == DataType::kFloat32) {
    // Sums of up to some thousand products; Winograd's transforms cost three bits more.
    EXPECT_LE(worst / most, 2e-4) << what;
  } else {
    // A value rounded to 8 bits may be on the other side of zero, or no longer the greatest of its window: single
    // gradients are quite another then.
    EXPECT_LE(std::sqrt(difference / squares), 0.06) << what;
  }
}

std::unique_ptr<Device> MakeOneDnn(int threads, bool deterministic) {
  auto device = MakeDevice("onednn", {.threads = threads, .deterministic = deterministic});
  EXPECT_TRUE(device.ok()) << device.status();
  return *std::move(device);
}

// Multiples of 1/128 in -1 .. 1, which bf16 has as they are; the same for the same name.
Tensor RandomTensor(const std::string& name, const Shape& shape) {
  Rng rng(7, name);
  Tensor values(static_cast<size_t>(model::Elements(shape)));
  for (float& value : values) value = static_cast<float>(rng.Below(257)) / 128 - 1;
  return values;
}

// Of the op alone.
kernel_test::Case CaseOf(const OpCase& c) {
  kernel_test::Case made{std::string(c.op->kind()), c.name, c.op, {}};
  for (const Shape& shape : c.inputs) made.inputs.push_back({.shape = shape});
  if (c.adds) made.inputs.pop_back();
  return made;
}

Values ValuesOf(const OpCase& c) {
  const model::OpDesc desc = CaseOf(c).Describe();
  Values values;
  for (size_t i = 0; i < c.inputs.size(); ++i) {
    values.inputs.push_back(RandomTensor(absl::StrCat("input ", i), c.inputs[i]));
  }
  for (const model::ParameterDesc& parameter : desc.parameters) {
    values.parameters.push_back(RandomTensor(parameter.name, parameter.shape));
  }
  for (const model::BufferDesc& buffer : desc.buffers) {
    values.buffers.emplace_back(static_cast<size_t>(model::Elements(buffer.shape)), 0.5f);
  }
  values.output_gradient = RandomTensor("gradient", desc.outputs[0]);
  return values;
}

RunOptions OptionsOf(const OpCase& c, Format format = Format::kDense,
                     DataType type = DataType::kFloat32) {
  RunOptions options = {.precision = type, .activation = c.activation.get(), .adds_input = c.adds};
  for (const Shape& shape : c.inputs) {
    // A layout of images is none of other shapes.
    const bool image = shape.size() == 4;
    const auto desc = onednn::DescOf(shape, type, image ? format : Format::kDense);
    options.inputs.push_back(onednn::TensorOf(desc, shape, type));
  }
  if (c.first) options.wants_gradient.assign(c.inputs.size(), false);
  return options;
}

struct Outcome {
  std::string implementation;
  TensorDesc output;  // as the kernel makes it
  StepResult step;
  Tensor inferred;
};

absl::StatusOr<Outcome> RunCase(Device& device, const OpCase& c, const RunOptions& options,
                                const Values& values) {
  GG_ASSIGN_OR_RETURN(const auto run, KernelRun::Make(device, CaseOf(c), options));
  Outcome outcome{run->traits().implementation, run->traits().outputs[0], {}, {}};
  GG_ASSIGN_OR_RETURN(StepResult inference, run->Infer(values));
  outcome.inferred = std::move(inference.output);
  GG_ASSIGN_OR_RETURN(outcome.step, run->Step(values));
  return outcome;
}

// The op, the sum and the activation one after the other, and backward through them.
Outcome OneAfterTheOther(const OpCase& c) {
  const Values values = ValuesOf(c);
  const auto plus_addend = [&](Tensor sum) {
    for (size_t i = 0; c.adds && i < sum.size(); ++i) sum[i] += values.inputs.back()[i];
    return sum;
  };
  const auto run = [](const OpCase& part, const Values& given) {
    auto device = MakeDevice("reference", {});
    auto outcome = RunCase(**device, part, {}, given);
    EXPECT_TRUE(outcome.ok()) << outcome.status();
    return *std::move(outcome);
  };
  const OpCase op{c.name, c.op, {c.inputs[0]}};
  Values of_op = values;
  of_op.inputs.resize(1);
  Outcome result = run(op, of_op);
  result.step.output = plus_addend(result.step.output);
  result.inferred = plus_addend(result.inferred);
  if (c.activation != nullptr) {
    const OpCase activation{"Activation", c.activation, {c.inputs[0]}};
    Values of_sum;
    of_sum.inputs = {result.inferred};
    of_sum.output_gradient = values.output_gradient;
    const Tensor inferred = run(activation, of_sum).step.output;
    of_sum.inputs = {result.step.output};
    const Outcome activated = run(activation, of_sum);
    of_op.output_gradient = activated.step.input_gradients[0];
    result = run(op, of_op);
    result.step.output = activated.step.output;
    result.inferred = inferred;
  }
  if (c.adds) result.step.input_gradients.push_back(of_op.output_gradient);
  if (c.first) {
    for (Tensor& gradient : result.step.input_gradients) gradient.clear();
  }
  return result;
}

// The op and its activation on the reference device, dense and in fp32.
Outcome Expected(const OpCase& c) {
  auto device = MakeDevice("reference", {});
  if (c.adds || (c.activation != nullptr && !(*device)->CanFuse(*c.op, *c.activation))) {
    return OneAfterTheOther(c);
  }
  RunOptions options = OptionsOf(c);
  options.inputs.clear();
  auto outcome = RunCase(**device, c, options, ValuesOf(c));
  EXPECT_TRUE(outcome.ok()) << outcome.status();
  return *std::move(outcome);
}

TEST_P(OneDnnOps, AgreesWithTheReference) {
  const auto& [c, format, type, threads] = GetParam();
  // All ways are made where nothing is said about the layout; making them takes longest.
  auto device = MakeOneDnn(threads, format != Format::kDense);
  if (!device->Supports(type)) GTEST_SKIP() << "no bf16 on this processor";
  const Outcome want = Expected(c);
  const auto got = RunCase(*device, c, OptionsOf(c, format, type), ValuesOf(c));
  ASSERT_TRUE(got.ok()) << got.status();
  EXPECT_FALSE(absl::StrContains(got->implementation, "ref:")) << got->implementation;
  ExpectNear("y", got->step.output, want.step.output, type);
  ExpectNear("inference", got->inferred, want.inferred, type);
  const auto expect_all_near = [precision = type](const char* what,
                                                  const std::vector<Tensor>& of_got,
                                                  const std::vector<Tensor>& of_want) {
    ASSERT_EQ(of_got.size(), of_want.size()) << what;
    for (size_t i = 0; i < of_want.size(); ++i) {
      ExpectNear(absl::StrCat(what, " ", i), of_got[i], of_want[i], precision);
    }
  };
  expect_all_near("gradient of input", got->step.input_gradients, want.step.input_gradients);
  expect_all_near("gradient of parameter", got->step.parameter_gradients,
                  want.step.parameter_gradients);
  expect_all_near("buffer", got->step.buffers, want.step.buffers);
}

std::vector<Param> Params() {
  std::vector<Param> params;
  for (const OpCase& c : Cases()) {
    for (const Format format : {Format::kDense, Format::kChannelsLast, Format::kChannelBlocks,
                                Format::kSamplesInnermost}) {
      if (format != Format::kDense && c.inputs[0].size() != 4) continue;
      for (const DataType type : {DataType::kFloat32, DataType::kBfloat16}) {
        // Both numbers of threads, in turns for each type.
        params.push_back({c, format, type, params.size() / 2 % 2 == 0 ? 1 : 2});
      }
    }
  }
  return params;
}

std::string NameOf(const testing::TestParamInfo<Param>& info) {
  constexpr const char* kFormats[] = {"Dense", "ChannelsLast", "Blocks", "Samples"};
  return absl::StrCat(info.param.op.name, kFormats[static_cast<int>(info.param.format)],
                      info.param.type == DataType::kFloat32 ? "" : "Bf16");
}

INSTANTIATE_TEST_SUITE_P(All, OneDnnOps, testing::ValuesIn(Params()), NameOf);

TEST(OneDnnKernels, NanPassesThroughWhatIsFused) {
  auto device = MakeOneDnn(1, true);
  for (const OpCase& c : Cases()) {
    if (c.activation == nullptr && c.op->kind() != "unary" && c.op->kind() != "pool") continue;
    for (const Format format : {Format::kDense, Format::kChannelsLast, Format::kChannelBlocks,
                                Format::kSamplesInnermost}) {
      for (const DataType type : {DataType::kFloat32, DataType::kBfloat16}) {
        if (!device->Supports(type)) continue;
        Values values = ValuesOf(c);
        std::fill(values.inputs[0].begin(), values.inputs[0].end(),
                  std::numeric_limits<float>::quiet_NaN());
        const auto outcome = RunCase(*device, c, OptionsOf(c, format, type), values);
        ASSERT_TRUE(outcome.ok()) << c.name << ": " << outcome.status();
        const Tensor& y = outcome->step.output;
        EXPECT_TRUE(std::all_of(y.begin(), y.end(), [](float v) { return std::isnan(v); }))
            << c.name << " as " << outcome->output.Text() << ": " << outcome->implementation << ": "
            << y[0];
        EXPECT_TRUE(std::isnan(outcome->inferred[0])) << c.name << ": " << outcome->inferred[0];
      }
    }
  }
}

// What is given in bf16 stays so, on processors too that do not multiply it.
TEST(OneDnnKernels, BatchNormKeepsTheTypeOfItsInput) {
  auto device = MakeOneDnn(1, true);
  for (const OpCase& c : Cases()) {
    if (c.op->kind() != "batch_norm") continue;
    RunOptions options = OptionsOf(c, Format::kDense, DataType::kBfloat16);
    options.precision = DataType::kFloat32;
    const auto got = RunCase(*device, c, options, ValuesOf(c));
    ASSERT_TRUE(got.ok()) << c.name << ": " << got.status();
    EXPECT_EQ(got->output.type, DataType::kBfloat16) << c.name;
    const Outcome want = Expected(c);
    ExpectNear(c.name + " y", got->step.output, want.step.output, DataType::kBfloat16);
    ExpectNear(c.name + " inference", got->inferred, want.inferred, DataType::kBfloat16);
    for (size_t i = 0; i < want.step.input_gradients.size(); ++i) {
      ExpectNear(absl::StrCat(c.name, " gradient of input ", i), got->step.input_gradients[i],
                 want.step.input_gradients[i], DataType::kBfloat16);
    }
  }
}

TEST(OneDnnKernels, DeterministicTakesTheFirstWayWithoutTiming) {
  const OpCase c{"Conv", Conv(32, model::Square(3, 1, 1)), {{4, 32, 14, 14}}};
  Tensor first;
  std::string implementation;
  for (int i = 0; i < 3; ++i) {
    auto device = MakeOneDnn(2, true);
    const auto outcome = RunCase(*device, c, OptionsOf(c), ValuesOf(c));
    ASSERT_TRUE(outcome.ok()) << outcome.status();
    if (i == 0) {
      first = outcome->step.output;
      implementation = outcome->implementation;
    }
    EXPECT_EQ(outcome->step.output, first);
    EXPECT_EQ(outcome->implementation, implementation);
  }
}

TEST(OneDnnKernels, NoProductOfTwoValuesIsLeftToPlainLoops) {
  auto device = MakeOneDnn(1, true);
  for (const kernel_test::Case& c : kernel_test::AllCases()) {
    if (c.family != "matmul") continue;
    const auto run = KernelRun::Make(*device, c, {});
    ASSERT_TRUE(run.ok()) << run.status();
    EXPECT_NE((*run)->traits().implementation, "reference") << c.name;
  }
}

TEST(OneDnnKernels, FewChannelsLieWithSamplesInnermost) {
  auto device = MakeOneDnn(1, true);
  const OpCase c{"Conv", Conv(20, model::Square(5)), {{32, 1, 28, 28}}};
  const auto outcome = RunCase(*device, c, OptionsOf(c), ValuesOf(c));
  ASSERT_TRUE(outcome.ok()) << outcome.status();
  EXPECT_EQ(outcome->output.Text(), "32x20x24x24 fp32, 16 samples innermost");
}

TEST(OneDnnKernels, AccumulatesAcrossLayouts) {
  auto device = MakeOneDnn(2, true);
  const Shape shape = {16, 32, 5, 5};
  const TensorDesc dense{.shape = shape};
  const auto blocks = onednn::TensorOf(
      onednn::DescOf(shape, DataType::kFloat32, Format::kChannelBlocks), shape, DataType::kFloat32);
  const Tensor a = RandomTensor("a", shape), b = RandomTensor("b", shape);
  auto stream = device->MakeStream();
  Tensor sum(a.size());
  auto memory = device->Allocate(blocks.bytes());
  const auto in = device->PrepareReorder(dense, blocks),
             out = device->PrepareReorder(blocks, dense);
  const auto accumulate = device->PrepareAccumulate(dense, blocks);
  ASSERT_TRUE(in.ok() && out.ok() && accumulate.ok());
  auto scratch = device->Allocate((*accumulate)->scratch_bytes());
  ASSERT_TRUE((*in)->Run(**stream, a.data(), (*memory)->data(), nullptr).ok());
  ASSERT_TRUE((*accumulate)->Run(**stream, b.data(), (*memory)->data(), (*scratch)->data()).ok());
  ASSERT_TRUE((*out)->Run(**stream, (*memory)->data(), sum.data(), nullptr).ok());
  for (size_t i = 0; i < a.size(); ++i) ASSERT_EQ(sum[i], a[i] + b[i]) << i;
}

}  // namespace
}  // namespace gg
