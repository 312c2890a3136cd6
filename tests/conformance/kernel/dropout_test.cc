// SPDX-License-Identifier: Apache-2.0
//
// Dropout draws from the job's random stream: which elements are left out is part of what a run repeats.
#include "kernels/check/kernel_run.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

class DropoutTest : public DeviceTest {};
GG_FOR_ALL_DEVICES(DropoutTest);

TEST_P(DropoutTest, DrawsOneNumberForEachElementOfTheStepsStream) {
  for (const double probability : {0.1, 0.5, 0.9}) {
    for (const model::Shape& shape : {model::Shape{3, 37}, {1, 1}, {2, 5, 3, 7}}) {
      const Case c = DropoutCase(probability, shape);
      const Values values = ValuesOf(c);
      for (const bool in_place : {false, true}) {
        RunOptions options = {.seed = 99, .random_stream = "dropout/drop6/3"};
        auto run = KernelRun::Make(device(), c, options);
        ASSERT_TRUE(run.ok()) << run.status();
        if (in_place) {
          options.forward_in_place = (*run)->traits().forward_in_place;
          options.backward_in_place = (*run)->traits().backward_in_place;
          run = KernelRun::Make(device(), c, options);
          ASSERT_TRUE(run.ok()) << run.status();
        }
        for (const uint64_t step : {0u, 7u, 8u}) {
          auto result = (*run)->Step(values, step);
          ASSERT_TRUE(result.ok()) << result.status();
          const StepResult want = DroppedOut(probability, values, options, step);
          ASSERT_EQ(result->output, want.output);
          ASSERT_EQ(result->input_gradients, want.input_gradients);
        }
      }
    }
  }
}

TEST_P(DropoutTest, LeavesInferenceAlone) {
  const Case c = DropoutCase(0.5, {3, 37});
  const Values values = ValuesOf(c);
  for (const bool training : {true, false}) {
    auto run = KernelRun::Make(device(), c, {.training = training});
    ASSERT_TRUE(run.ok()) << run.status();
    EXPECT_EQ((*run)->traits().identity, !training);
    auto result = (*run)->Infer(values);
    ASSERT_TRUE(result.ok()) << result.status();
    EXPECT_EQ(result->output, values.inputs[0]);
  }
}

TEST_P(DropoutTest, OfNothingIsAnIdentity) {
  auto run = KernelRun::Make(device(), DropoutCase(0, {3, 5}), {});
  ASSERT_TRUE(run.ok()) << run.status();
  EXPECT_TRUE((*run)->traits().identity);
}

}  // namespace
}  // namespace gg::kernel_test
