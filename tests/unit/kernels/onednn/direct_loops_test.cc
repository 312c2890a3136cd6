// SPDX-License-Identifier: Apache-2.0
//
// The channels-last loops, with every vector width that this CPU has. Values are small integers,
// so sums are exact in any order.
#include "kernels/onednn/base/direct_loops.h"

#include <array>
#include <cmath>
#include <limits>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/check/kernel_run.h"
#include "kernels/onednn/ops/rows/direct_passes.h"
#include "kernels/onednn/ops/rows/group_convolution.h"
#include "kernels/onednn/ops/rows/row_loops.h"
#include "kernels/reference/cpu_device.h"
#include "model/ops/linear.h"
#include "tests/unit/kernels/onednn/op_cases.h"

namespace gg::onednn {
namespace {

std::vector<float> WholeNumbers(const char* name, int64_t count) {
  Rng rng(3, name);
  std::vector<float> values(static_cast<size_t>(count));
  for (float& value : values) value = static_cast<float>(rng.Below(7)) - 3;
  return values;
}

void ExpectExactGemm(const DirectLoops& loops, int64_t rows, int64_t columns, int64_t terms,
                     bool turn_a, bool turn_b) {
  const int64_t a_stride = (turn_a ? rows : terms) + 1, b_stride = (turn_b ? terms : columns) + 2;
  const int64_t c_stride = columns + 3;
  const auto a = WholeNumbers("a", (turn_a ? terms : rows) * a_stride);
  const auto b = WholeNumbers("b", (turn_b ? columns : terms) * b_stride);
  const auto bias = WholeNumbers("bias", columns);
  std::vector<float> c(rows * c_stride, 0.5f), want = c, sums(rows, 0.5f), want_sums(rows);
  std::vector<float> scratch(DirectGemmFloats(columns, terms), NAN);
  loops.gemm({rows,
              columns,
              terms,
              {a.data(), a_stride, turn_a},
              {b.data(), b_stride, turn_b},
              c.data(),
              c_stride,
              bias.data(),
              turn_a ? sums.data() : nullptr},
             scratch.data());
  for (int64_t r = 0; r < rows; ++r) {
    std::copy(bias.begin(), bias.end(), &want[r * c_stride]);
    for (int64_t k = 0; k < terms; ++k) {
      const float left = a[turn_a ? k * a_stride + r : r * a_stride + k];
      want_sums[r] += left;
      for (int64_t j = 0; j < columns; ++j) {
        want[r * c_stride + j] += left * b[turn_b ? j * b_stride + k : k * b_stride + j];
      }
    }
  }
  EXPECT_EQ(c, want);
  if (turn_a) {
    EXPECT_EQ(sums, want_sums);
  }
}

TEST(DirectLoopsTest, GemmIsExactAndWritesOnlyItsResult) {
  // The last has several blocks of columns and of terms.
  const std::array<int64_t, 3> sizes[] = {{1, 1, 1},   {8, 48, 16},  {13, 17, 5},
                                          {3, 64, 33}, {21, 65, 65}, {5, 491, 601}};
  for (const DirectLoops& loops : AllDirectLoops()) {
    for (const auto& [rows, columns, terms] : sizes) {
      for (int turns = 0; turns < 4; ++turns) {
        SCOPED_TRACE(absl::StrCat(loops.name, " ", rows, "x", columns, "x", terms, " ", turns));
        ExpectExactGemm(loops, rows, columns, terms, turns % 2 == 1, turns >= 2);
      }
    }
  }
}

// The reference device, but for the kernel under test.
class OneKernelDevice final : public CpuDevice {
 public:
  explicit OneKernelDevice(std::function<PreparedKernel(const Request&)> make)
      : make_(std::move(make)), moves_(MakeDevice("onednn", {}).value()) {}
  absl::string_view name() const override { return "one kernel"; }
  PreparedKernel Prepare(const KernelRequest& request) override {
    return make_({request, DescribeRequest(request).value()});
  }
  absl::StatusOr<std::unique_ptr<TensorMove>> PrepareReorder(const TensorDesc& from,
                                                             const TensorDesc& to) override {
    return moves_->PrepareReorder(from, to);
  }

 private:
  const std::function<PreparedKernel(const Request&)> make_;
  const std::unique_ptr<Device> moves_;
};

void ExpectTheReferenceStep(Device& device, std::shared_ptr<const model::Op> op,
                            const model::Shape& shape) {
  const kernel_test::Case c{std::string(op->kind()), "direct", op, {{.shape = shape}}};
  const model::OpDesc desc = c.Describe();
  kernel_test::Values values;
  values.inputs = {WholeNumbers("x", model::Elements(shape))};
  for (const model::ParameterDesc& p : desc.parameters) {
    values.parameters.push_back(WholeNumbers(p.name.c_str(), model::Elements(p.shape)));
  }
  values.output_gradient = WholeNumbers("dy", model::Elements(desc.outputs[0]));
  const auto reference = MakeDevice("reference", {}).value();
  const auto want = kernel_test::KernelRun::Make(*reference, c, {}).value()->Step(values);
  const auto run = kernel_test::KernelRun::Make(device, c, {});
  ASSERT_TRUE(run.ok()) << run.status();
  const auto got = (*run)->Step(values);
  ASSERT_TRUE(got.ok() && want.ok()) << got.status() << want.status();
  EXPECT_EQ(got->output, want->output);
  EXPECT_EQ(got->input_gradients, want->input_gradients);
  EXPECT_EQ(got->parameter_gradients, want->parameter_gradients);
}

TEST(DirectLoopsTest, NarrowGroupsEqualTheReference) {
  const Context context{dnnl::engine(dnnl::engine::kind::cpu, 0), ThreadsAllowed(3)};
  const std::pair<model::Window, std::array<int64_t, 2>> windows[] = {
      {model::Square(3, 1, 1), {37, 41}},  // in bands
      {model::Square(3, 2, 1), {61, 44}},
      {model::Square(5, 2, 2), {7, 8}},
      {model::Square(7, 1, 3), {2, 3}},
      {model::Square(1, 3), {8, 2}},  // pixels that no tap meets
      {model::Square(2, 1, 3), {1, 1}},
      {{.kernel = {2, 4}, .stride = {3, 2}, .dilation = {2, 2}, .pad = {0, 2, 1, 3}}, {9, 10}}};
  for (const DirectLoops& loops : AllDirectLoops()) {
    OneKernelDevice device([&](const Request& request) {
      const auto& op = static_cast<const model::Convolution&>(*request.kernel.op);
      return PrepareGroupConvolution(context, request, op, loops);
    });
    for (int64_t group = 1; group < loops.width; group *= 2) {
      const int64_t groups = loops.width / group + 1, channels = groups * group;
      for (const auto& [window, size] : windows) {
        SCOPED_TRACE(absl::StrCat(loops.name, ", groups of ", group, ", ", ToString(window)));
        ExpectTheReferenceStep(device, onednn_test::Conv(channels, window, groups),
                               {2, channels, size[0], size[1]});
      }
    }
  }
}

TEST(DirectLoopsTest, ThreadsShareRowsColumnsOrTerms) {
  const Context context{dnnl::engine(dnnl::engine::kind::cpu, 0), ThreadsAllowed(3)};
  OneKernelDevice device([&](const Request& request) -> PreparedKernel {
    auto kernel = std::make_unique<ProgramKernel>(context, request.kernel, request.desc);
    KernelTraits& traits = kernel->edit_traits();
    traits.inputs = {request.x()};
    traits.outputs = {{.shape = request.y()}};
    traits.keeps_input = {true};
    const DirectPasses passes{&context, request.y()[0], request.x().shape[1], request.y()[1]};
    passes.AddForward(*kernel, Fused::kNone);
    passes.AddBackwardParameters(*kernel, {Place::kOutputGradient, 0});
    passes.AddBackwardData(*kernel, {Place::kOutputGradient, 0});
    kernel->Seal();
    return kernel;
  });
  const std::array<int64_t, 3> sizes[] = {{601, 21, 37}, {35, 51, 203}, {35, 203, 51}, {3, 5, 7}};
  for (const auto& [rows, in, out] : sizes) {
    SCOPED_TRACE(absl::StrCat(rows, "x", in, " to ", out));
    ExpectTheReferenceStep(
        device, std::make_shared<model::Linear>(model::LinearOptions{.out_features = out}),
        {rows, in});
  }
}

TEST(DirectLoopsTest, SmoothFunctionsAreAccurateFarFromZero) {
  std::vector<float> x = {-1e12f, -1e4f, 1e4f, 1e12f};
  for (int i = -9500; i <= 9500; ++i) x.push_back(static_cast<float>(i) / 100);
  const auto count = static_cast<int64_t>(x.size());
  std::vector<float> y(x.size()), dx(x.size(), 1);
  rows::Gelu(count, /*tanh=*/false, x.data(), y.data());
  rows::GeluBackward(count, /*tanh=*/false, x.data(), dx.data(), dx.data());
  for (size_t i = 0; i < x.size(); ++i) {
    const double z = x[i], phi = std::erfc(-z / std::sqrt(2.0)) / 2, s = 1 / (1 + std::exp(-z));
    const double tolerance = 5e-7 * std::max(1.0, z);
    ASSERT_NEAR(y[i], z * phi, tolerance) << z;
    ASSERT_NEAR(dx[i], phi + z * std::exp(-z * z / 2) / std::sqrt(2 * M_PI), 1e-6) << z;
    ASSERT_NEAR(ending::Swished().Value(x[i]), z * s, tolerance) << z;
    ASSERT_NEAR(ending::Swished().Back(1, x[i]), s * (1 + z * (1 - s)), 2e-6) << z;
  }
}

}  // namespace
}  // namespace gg::onednn
