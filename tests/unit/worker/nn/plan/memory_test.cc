// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/memory.h"

#include "gmock/gmock.h"
#include "tests/unit/worker/nn/plan/programs.h"

namespace gg::plan {
namespace {

using testing::Pair;

constexpr ProgramMaker::Options kTrainedOptions = {.parameters = true, .keeps_input = true};

class MemoryTest : public testing::Test {
 protected:
  void Plan(ProgramMaker& maker, Sharing sharing = Sharing::kPlanned) {
    order_ = OrderBackward(device_, maker.program()).value();
    plan_ = PlanMemory(maker.program(), order_, sharing);
  }
  void PlanInference(ProgramMaker& maker) {
    maker.program().training = false;
    order_ = {};
    plan_ = PlanMemory(maker.program(), order_, Sharing::kPlanned);
  }

  std::pair<int, int> Time(PieceId piece) const {
    if (piece == kNoPiece) return {-1, -1};
    return {plan_.pieces[piece].begin, plan_.pieces[piece].end};
  }
  bool SamePlace(PieceId a, PieceId b) const { return plan_.offsets[a] == plan_.offsets[b]; }

  FusingDevice device_{[](const model::Op&, const model::Op&) { return false; }};
  BackwardOrder order_;
  MemoryPlan plan_;
};

// Times: 0 input, 1 fc1, 2 relu, 3 fc2, 4 loss, 5 fc2 back, 6 relu back, 7 fc1 back.
TEST_F(MemoryTest, ActivationsLiveUntilTheirLastReaderForwardOrBackward) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, kTrainedOptions);
  const auto relu = m.Add("relu", {fc1}, {.keeps_output = true});
  const auto fc2 = m.Add("fc2", {relu}, {.parameters = true});
  m.AddLoss(fc2);
  Plan(m);
  EXPECT_THAT(Time(plan_.tensors[m.input()]), Pair(0, 7));  // fc1 keeps it
  EXPECT_THAT(Time(plan_.tensors[fc1]), Pair(1, 2));
  EXPECT_THAT(Time(plan_.tensors[relu]), Pair(2, 6));  // relu keeps its output
  EXPECT_THAT(Time(plan_.tensors[fc2]), Pair(3, 4));
  EXPECT_THAT(Time(plan_.gradients[fc2]), Pair(4, 5));
  EXPECT_THAT(Time(plan_.gradients[relu]), Pair(5, 6));
  EXPECT_THAT(Time(plan_.gradients[fc1]), Pair(6, 7));
  EXPECT_EQ(plan_.gradients[m.input()], kNoPiece);
}

TEST_F(MemoryTest, StatesAndPackedParametersLiveFromForwardToBackwardScratchForAMoment) {
  ProgramMaker m;
  const auto fixed = m.Add("fixed", {m.input()}, {.state = 8});
  const auto fc1 = m.Add("fc1", {fixed},
                         {.parameters = true,
                          .packed = 100,
                          .state = 200,
                          .forward_scratch = 300,
                          .backward_scratch = 400});
  m.AddLoss(fc1, /*scratch_bytes=*/500);
  Plan(m);
  EXPECT_THAT(Time(plan_.operations[0].state), Pair(1, 1)) << "there is no backward pass";
  EXPECT_THAT(Time(plan_.operations[1].packed), Pair(2, 4));
  EXPECT_THAT(Time(plan_.operations[1].state), Pair(2, 4));
  EXPECT_THAT(Time(plan_.operations[1].scratch), Pair(2, 2));
  EXPECT_THAT(Time(plan_.losses[0].scratch), Pair(3, 3));
  EXPECT_THAT(Time(plan_.steps[0].scratch), Pair(4, 4));
  EXPECT_EQ(plan_.pieces[plan_.steps[0].scratch].bytes, 400u);
}

TEST_F(MemoryTest, AtInferencePackedParametersKeepFromSliceToSlice) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true, .packed = 100});
  const auto fc2 = m.Add("fc2", {fc1}, {.parameters = true, .packed = 100});
  m.AddLoss(fc2);
  PlanInference(m);
  for (const auto& of_operation : plan_.operations) {
    EXPECT_EQ(Time(of_operation.packed).first, 0);
    EXPECT_GE(Time(of_operation.packed).second, 3);
  }
  EXPECT_FALSE(SamePlace(plan_.operations[0].packed, plan_.operations[1].packed));
}

TEST_F(MemoryTest, AChainInPlaceHasOnePlaceBothWays) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, kTrainedOptions);
  const auto relu = m.Add("relu", {fc1}, {.keeps_output = false, .in_place = true});
  const auto drop = m.Add("drop", {relu}, {.in_place = true});
  const auto fc2 = m.Add("fc2", {drop}, kTrainedOptions);
  m.AddLoss(fc2);
  Plan(m);
  EXPECT_TRUE(SamePlace(plan_.tensors[fc1], plan_.tensors[relu]));
  EXPECT_TRUE(SamePlace(plan_.tensors[fc1], plan_.tensors[drop]));
  EXPECT_TRUE(SamePlace(plan_.gradients[fc1], plan_.gradients[relu]));
  EXPECT_TRUE(SamePlace(plan_.gradients[fc1], plan_.gradients[drop]));
  // drop is kept for fc2's gradient, so that the place is taken until then.
  EXPECT_FALSE(SamePlace(plan_.gradients[drop], plan_.tensors[drop]));
}

TEST_F(MemoryTest, NotInPlaceWhereTheInputIsKept) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true, .keeps_output = true});
  const auto relu = m.Add("relu", {fc1}, {.in_place = true});
  m.AddLoss(relu);
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[relu]));
  EXPECT_TRUE(SamePlace(plan_.gradients[fc1], plan_.gradients[relu]));
}

TEST_F(MemoryTest, NotInPlaceWhereTheInputIsReadLater) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true});
  const auto relu = m.Add("relu", {fc1}, {.in_place = true});
  const auto add = m.Add("add", {relu, fc1}, {.in_place = true});
  m.AddLoss(add);
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[relu]));
  EXPECT_TRUE(SamePlace(plan_.tensors[relu], plan_.tensors[add]));
}

TEST_F(MemoryTest, NotInPlaceWhereALossReadsTheInput) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true});
  const auto relu = m.Add("relu", {fc1}, {.in_place = true});
  m.AddLoss(relu);
  m.AddLoss(fc1);
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[relu]));
}

TEST_F(MemoryTest, NotInPlaceWhereAnInputIsReadTwiceOrAnotherNameOfItIs) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true});
  const auto square = m.Add("square", {fc1, fc1}, {.in_place = true});
  const auto flat = m.Add("flatten", {square}, {.identity = true});
  const auto sum = m.Add("sum", {square, flat}, {.in_place = true});
  m.AddLoss(sum);
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[square]));
  EXPECT_FALSE(SamePlace(plan_.tensors[square], plan_.tensors[sum]));
}

TEST_F(MemoryTest, NotInPlaceWhereAnotherNameOfTheInputIsReadLater) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true});
  const auto flat = m.Add("flatten", {fc1}, {.identity = true});
  const auto relu = m.Add("relu", {fc1}, {.in_place = true});
  m.AddLoss(m.Add("add", {relu, flat}, {}));
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[relu]));
  EXPECT_EQ(plan_.tensors[flat], kNoPiece) << "it has no memory of its own";
}

TEST_F(MemoryTest, NotInPlaceWhereSizesDiffer) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.floats = 4, .parameters = true});
  const auto wide = m.Add("wide", {fc1}, {.floats = 64, .in_place = true});
  m.AddLoss(wide);
  Plan(m);
  EXPECT_FALSE(SamePlace(plan_.tensors[fc1], plan_.tensors[wide]));
  EXPECT_FALSE(SamePlace(plan_.gradients[fc1], plan_.gradients[wide]));
}

// What is added to another gradient cannot lie where the output's gradient does: the sum would.
TEST_F(MemoryTest, AddendsHaveMemoryForAMomentAndAreNotInPlace) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, kTrainedOptions);
  const auto left = m.Add("left", {fc1}, {.in_place = true});
  const auto right = m.Add("right", {fc1}, {.in_place = true});
  m.AddLoss(m.Add("add", {left, right}, {}));
  Plan(m);
  ASSERT_EQ(order_.steps.size(), 4u);  // add, right, left, fc1
  const PieceId addend = plan_.steps[2].writes[0].addend;
  EXPECT_THAT(Time(addend), Pair(8, 8));
  EXPECT_THAT(Time(plan_.gradients[fc1]), Pair(7, 9));
  EXPECT_TRUE(SamePlace(plan_.gradients[right], plan_.gradients[fc1]));
  EXPECT_FALSE(SamePlace(plan_.gradients[left], addend));
  EXPECT_FALSE(SamePlace(plan_.gradients[fc1], addend));
}

TEST_F(MemoryTest, WithoutSharingNothingHasAPlaceInCommon) {
  ProgramMaker m;
  const auto fc1 = m.Add("fc1", {m.input()}, {.parameters = true, .packed = 8, .state = 8});
  const auto relu = m.Add("relu", {fc1}, {.in_place = true});
  m.AddLoss(m.Add("fc2", {relu}, kTrainedOptions));
  Plan(m, Sharing::kNone);
  for (size_t i = 0; i < plan_.offsets.size(); ++i) {
    for (size_t j = 0; j < i; ++j) EXPECT_NE(plan_.offsets[i], plan_.offsets[j]);
  }
  EXPECT_EQ(plan_.bytes, plan_.sum_bytes);
  const size_t sum = plan_.sum_bytes;
  Plan(m);
  EXPECT_EQ(plan_.sum_bytes, sum);
  EXPECT_LT(plan_.bytes, sum);
}

TEST_F(MemoryTest, SharingAlikeCostsMemoryOnlyInSmallNetworks) {
  const auto bytes = [&](int64_t floats, Sharing sharing) {
    ProgramMaker m;
    auto value = m.input();
    for (int i = 0; i < 8; ++i) {
      value = m.Add("fc" + std::to_string(i), {value}, {.floats = floats + i, .parameters = true});
    }
    m.AddLoss(value);
    Plan(m, sharing);
    return plan_.bytes;
  };
  EXPECT_GT(bytes(1 << 10, Sharing::kAlike), 2 * bytes(1 << 10, Sharing::kPlanned));
  EXPECT_EQ(bytes(1 << 24, Sharing::kAlike), bytes(1 << 24, Sharing::kPlanned));
}

// Forty layers in place need the memory of a few.
TEST_F(MemoryTest, DeepNetworksWithoutMemoryOfTheirOwnStaySmall) {
  ProgramMaker m;
  auto value = m.Add("fc1", {m.input()}, {.floats = 1024, .parameters = true});
  for (int i = 0; i < 40; ++i) {
    value = m.Add("drop" + std::to_string(i), {value}, {.floats = 1024, .in_place = i % 2 == 0});
  }
  m.AddLoss(value);
  Plan(m);
  EXPECT_GT(plan_.sum_bytes, 80u * 4096);
  EXPECT_LE(plan_.bytes, 4u * 4096);
}

}  // namespace
}  // namespace gg::plan
