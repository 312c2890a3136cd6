// SPDX-License-Identifier: Apache-2.0
//
// Every op of the model, in many shapes, against PyTorch; and what a planner relies on whatever the op.
#include <algorithm>
#include <set>

#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/kernel_test.h"

namespace gg::kernel_test {
namespace {

class CasesTest : public KernelTest {};
GG_FOR_ALL_CASES(CasesTest);

TEST_P(CasesTest, IsRight) {
  // The first layer of a network gets fp32, the others what the one before them made.
  for (const DataType input_type : std::set{DataType::kFloat32, precision()}) {
    SCOPED_TRACE(ToString(input_type));
    const auto errors = CompareCase(device(), precision(), input_type, test_case());
    ASSERT_TRUE(errors.ok()) << errors.status();
    ExpectSmall(*errors, tolerance());
  }
}

// Whatever lay in the memory before.
TEST_P(CasesTest, GivesTheSameBitsEachTime) {
  auto run = Prepared();
  ASSERT_NE(run, nullptr);
  const StepResult first = Step(*run);
  EXPECT_TRUE(Step(*run, kOtherPoison) == first);
  EXPECT_TRUE(Step(*run) == first);
}

TEST_P(CasesTest, WorksInPlaceWhereItSaysSo) {
  auto run = Prepared();
  ASSERT_NE(run, nullptr);
  if (run->traits().identity) return;  // has no other way
  const StepResult apart = Step(*run);
  const bool forward = run->traits().forward_in_place, backward = run->traits().backward_in_place;
  for (const RunOptions& options :
       {RunOptions{.forward_in_place = forward}, RunOptions{.backward_in_place = backward},
        RunOptions{.forward_in_place = forward, .backward_in_place = backward}}) {
    auto in_place = Prepared(options);
    ASSERT_NE(in_place, nullptr);
    EXPECT_TRUE(Step(*in_place) == apart);
  }
}

// They lie in an arena one behind the other.
TEST_P(CasesTest, TakesParametersAtTheAddressOfAnyFloat) {
  if (test_case().Describe().parameters.empty()) return;
  auto run = Prepared();
  ASSERT_NE(run, nullptr);
  const StepResult want = Step(*run);
  for (const size_t off : {1u, 7u}) {
    auto moved = Prepared({.parameters_off = off});
    ASSERT_NE(moved, nullptr);
    ExpectSmall(CompareSteps(test_case(), want, Step(*moved)), tolerance());
  }
}

TEST_P(CasesTest, ComputesOnlyTheGradientsThatAreWanted) {
  auto all = Prepared();
  ASSERT_NE(all, nullptr);
  const StepResult want = Step(*all);
  for (size_t unwanted = 0; unwanted < inputs(); ++unwanted) {
    std::vector<bool> wants(inputs(), true);
    wants[unwanted] = false;
    auto run = Prepared({.wants_gradient = wants});
    ASSERT_NE(run, nullptr);
    StepResult expected = want;
    expected.input_gradients[unwanted].clear();
    ExpectSmall(CompareSteps(test_case(), expected, Step(*run)), tolerance());
  }
}

TEST_P(CasesTest, NoOutputGradientMeansZeros) {
  auto run = Prepared();
  ASSERT_NE(run, nullptr);
  if (run->traits().identity) return;  // is not called
  Values without = values();
  without.output_gradient.clear();
  auto result = run->Step(without);
  ASSERT_TRUE(result.ok()) << result.status();
  const auto expect_zeros = [](const std::vector<Tensor>& tensors) {
    for (const Tensor& tensor : tensors) {
      EXPECT_TRUE(std::all_of(tensor.begin(), tensor.end(), [](float v) { return v == 0; }));
    }
  };
  expect_zeros(result->input_gradients);
  expect_zeros(result->parameter_gradients);
}

// Batch normalisation infers with other statistics: IsRight compares it.
TEST_P(CasesTest, InfersWhatTrainingComputes) {
  auto training = Prepared(), inference = Prepared({.training = false});
  ASSERT_NE(training, nullptr);
  ASSERT_NE(inference, nullptr);
  auto from_training = training->Infer(values());
  auto from_inference = inference->Infer(values());
  ASSERT_TRUE(from_training.ok()) << from_training.status();
  ASSERT_TRUE(from_inference.ok()) << from_inference.status();
  EXPECT_LE(ErrorAgainst(from_training->output, from_inference->output), tolerance());
  if (test_case().family == "batch_norm") return;
  EXPECT_LE(ErrorAgainst(Step(*training).output, from_inference->output), tolerance());
}

TEST_P(CasesTest, InfersInPlaceWhereItSaysSo) {
  auto apart = Prepared({.training = false});
  ASSERT_NE(apart, nullptr);
  if (apart->traits().identity || !apart->traits().forward_in_place) return;
  auto in_place = Prepared({.training = false, .forward_in_place = true});
  ASSERT_NE(in_place, nullptr);
  auto want = apart->Infer(values()), got = in_place->Infer(values());
  ASSERT_TRUE(want.ok() && got.ok()) << want.status() << got.status();
  EXPECT_TRUE(*want == *got);
}

TEST_P(CasesTest, TraitsHoldTogether) {
  for (const bool training : {true, false}) {
    auto run = Prepared({.training = training});
    ASSERT_NE(run, nullptr);
    const KernelTraits& t = run->traits();
    ASSERT_EQ(t.inputs.size(), inputs());
    ASSERT_EQ(t.outputs.size(), 1u);
    for (size_t i = 0; i < inputs(); ++i) {
      EXPECT_EQ(t.inputs[i].shape, test_case().inputs[i].shape);
    }
    EXPECT_EQ(t.outputs[0].shape, test_case().Describe().outputs[0]);
    ASSERT_EQ(t.keeps_input.size(), inputs());
    ASSERT_EQ(t.keeps_output.size(), 1u);
    EXPECT_FALSE(t.implementation.empty());
    const bool keeps =
        t.keeps_output[0] || std::count(t.keeps_input.begin(), t.keeps_input.end(), true) > 0;
    if (!training) {
      EXPECT_FALSE(keeps);
      EXPECT_EQ(t.state_bytes, 0u);
      EXPECT_EQ(t.backward_scratch_bytes, 0u);
    }
    if (t.identity) {
      ASSERT_EQ(inputs(), 1u);
      EXPECT_FALSE(keeps);
      EXPECT_EQ(t.inputs[0].bytes(), t.outputs[0].bytes());
      EXPECT_EQ(t.state_bytes + t.packed_bytes, 0u);
    }
    if (!t.identity && (t.forward_in_place || t.backward_in_place)) {
      ASSERT_GE(inputs(), 1u);
      EXPECT_EQ(t.inputs[0], t.outputs[0]);
      EXPECT_FALSE(t.forward_in_place && t.keeps_input[0]);
    }
  }
}

// What a kernel wants it takes.
TEST_P(CasesTest, WantsWhatItIsGivenThen) {
  auto run = Prepared();
  ASSERT_NE(run, nullptr);
  auto again = device().Prepare(
      {.op = test_case().op.get(), .inputs = run->traits().inputs, .precision = precision()});
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ((*again)->traits().inputs, run->traits().inputs);
  EXPECT_EQ((*again)->traits().outputs, run->traits().outputs);
}

// A device that is not there is skipped here, with its reason.
class DevicesTest : public DeviceTest {};
GG_FOR_ALL_DEVICES(DevicesTest);

TEST_P(DevicesTest, ComputesInFp32) {
  EXPECT_TRUE(device().Supports(DataType::kFloat32));
}

TEST(CaseListTest, HasAllGoldenCasesAndEachOnce) {
  std::set<std::string> names;
  std::set<std::string> families;
  for (const Case& c : AllCases()) {
    EXPECT_TRUE(names.insert(c.FullName()).second) << c.FullName() << " twice";
    families.insert(c.family);
  }
  for (const std::string& family : families) {
    for (const auto& golden : GoldenFamily(family)) {
      EXPECT_EQ(names.count(family + "." + golden.first), 1u)
          << "no case for the golden " << family << "." << golden.first;
    }
  }
}

}  // namespace
}  // namespace gg::kernel_test
