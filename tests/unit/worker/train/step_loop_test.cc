// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/step_loop.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kernels/reference/reference_device.h"
#include "tests/unit/worker/train/step_world.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(StepLoop, RunsTheLifeOfAStepInItsFixedOrder) {
  StepFixture f;
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2);
  f.timer.Start();
  loop.BeginEpoch(0);
  ASSERT_TRUE(loop.Step(0).ok());
  EXPECT_THAT(f.world.calls, ElementsAre("StartNext0",                                   //
                                         "Next0", "Commit", "StartNext1", "Begin[5,9]",  //
                                         "BeginStep0",                                   //
                                         "needed1", "forward1", "needed0", "forward0",   //
                                         "backward0", "ready0", "update0",               //
                                         "backward1", "ready1", "update1",               //
                                         "EndStep0"));
}

// A block each.
std::unique_ptr<ParamArena> TwoWeights(Device& device) {
  return ParamArena::Create(device, {{.name = "b", .tensors = {{.name = "b.w", .shape = {1}}}},
                                     {.name = "a", .tensors = {{.name = "a.w", .shape = {1}}}}})
      .value();
}

TEST(StepLoop, NoGradientIsUsedBeforeItIsClipped) {
  const auto device = MakeReferenceDevice();
  const auto stream = device->MakeStream().value();
  const auto arena = TwoWeights(*device);
  OptimizerSpec spec;
  spec.clip_value = 4;
  for (const double norm : {0.0, 1.0}) {
    StepFixture f;
    spec.clip_norm = norm;
    arena->gradients(0)[0] = -9;  // cut to -4
    arena->gradients(1)[0] = 3;
    GradientClip clip(spec, *device, *stream, *arena);
    StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 1, 100, &clip);
    f.timer.Start();
    loop.BeginEpoch(0);
    ASSERT_TRUE(loop.Step(0).ok());
    std::vector<std::string> backward(f.world.calls.end() - 7, f.world.calls.end());
    if (norm == 0) {
      EXPECT_THAT(backward, ElementsAre("backward0", "ready0", "update0", "backward1", "ready1",
                                        "update1", "EndStep0"));
    } else {
      EXPECT_THAT(backward, ElementsAre("backward0", "backward1", "ready0", "update0", "ready1",
                                        "update1", "EndStep0"));
    }
    const float scale = norm == 0 ? 1 : 0.2f;
    EXPECT_NEAR(arena->gradients(0)[0], -4 * scale, 1e-5);
    EXPECT_NEAR(arena->gradients(1)[0], 3 * scale, 1e-5);
  }
}

// What the exchange and the bounds see is the gradient of the loss itself; an overflow is told with the next step.
TEST(StepLoop, NoGradientIsUsedBeforeItIsUnscaled) {
  const auto device = MakeReferenceDevice();
  const auto stream = device->MakeStream().value();
  const auto arena = TwoWeights(*device);
  OptimizerSpec spec;
  spec.clip_value = 4;
  for (const bool whole : {false, true}) {
    StepFixture f;
    GradientClip clip(spec, *device, *stream, *arena);
    const auto scaler =
        LossScaler::Create({.initial = 8, .whole = whole}, *device, *stream, *arena).value();
    StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2, 100, &clip, scaler.get());
    f.timer.Start();
    loop.BeginEpoch(0);
    arena->gradients(0)[0] = -72;  // -9, cut to -4
    arena->gradients(1)[0] = 24;
    ASSERT_TRUE(loop.Step(0).ok());
    EXPECT_EQ(arena->gradients(0)[0], -4);
    EXPECT_EQ(arena->gradients(1)[0], 3);
    const std::vector<std::string> backward(f.world.calls.end() - 7, f.world.calls.end());
    if (whole) {
      EXPECT_THAT(backward, ElementsAre("backward0", "backward1", "ready0", "update0", "ready1",
                                        "update1", "EndStep0"));
    } else {
      EXPECT_THAT(backward, ElementsAre("backward0", "ready0", "update0", "backward1", "ready1",
                                        "update1", "EndStep0"));
    }
    arena->gradients(0)[0] = 16;
    arena->gradients(1)[0] = std::numeric_limits<float>::infinity();
    ASSERT_TRUE(loop.Step(1).ok());
    EXPECT_EQ(arena->gradients(0)[0], whole ? 0 : 2);
    EXPECT_EQ(arena->gradients(1)[0], 0);
    EXPECT_EQ(f.sink.nonfinite, 0);
    ASSERT_TRUE(loop.Step(2).ok());
    EXPECT_EQ(f.sink.nonfinite, 1);
    EXPECT_THAT(f.sink.loss_scales, ElementsAre(8, 8, 4));
  }
}

TEST(StepLoop, AsksForNoBatchBeyondTheLastStep) {
  StepFixture f;
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 1);
  f.timer.Start();
  loop.BeginEpoch(0);
  ASSERT_TRUE(loop.Step(0).ok());
  EXPECT_THAT(f.world.calls, ::testing::Not(::testing::Contains("StartNext1")));
}

// The batch of the first step was assembled while the last trade of the epoch was under way: it
// could hold a sample that had been handed on, and miss the one that replaced it.
TEST(StepLoop, AnEpochBeginsWhenTheTradesOfTheLastAreComplete) {
  StepFixture f;
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 4, /*steps_per_epoch=*/2);
  f.timer.Start();
  for (uint64_t step = 0; step < 4; ++step) {
    if (step % 2 == 0) loop.BeginEpoch(step);
    ASSERT_TRUE(loop.Step(step).ok());
    if (step % 2 == 1) {
      ASSERT_TRUE(loop.EndEpoch(step + 1).ok());
    }
  }
  std::vector<std::string> data;
  for (const std::string& call : f.world.calls) {
    for (const char* which : {"StandAside", "Drain", "StartNext", "Next", "Begin["}) {
      if (call.rfind(which, 0) == 0) data.push_back(call);
    }
  }
  // The last trades are for the owner of the ring, who waits longer for them.
  EXPECT_THAT(data, ElementsAre("StartNext0", "Next0", "StartNext1", "Begin[5,9]",  //
                                "Next1", "Begin[5,9]", "StandAside", "Drain",       //
                                "StartNext2", "Next2", "StartNext3", "Begin[5,9]",  //
                                "Next3", "Begin[5,9]", "StandAside"));
}

TEST(StepLoop, WhenTheRingIsDrainedAllHaveMet) {
  for (const bool trades : {false, true}) {
    for (const bool late : {false, true}) {
      StepFixture f;
      f.world.trade_stats.trades_begun = trades ? 1 : 0;
      if (late) f.world.drain_status = absl::DeadlineExceededError("worker b is late");
      StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 4, /*steps_per_epoch=*/1);
      f.timer.Start();
      ASSERT_TRUE(loop.Step(0).ok());
      ASSERT_TRUE(loop.EndEpoch(1).ok());
      EXPECT_EQ(f.world.calls.back(), trades && !late ? "AllMet" : "Drain");
    }
  }
}

TEST(StepLoop, ARingThatIsOverIsReportedOnce) {
  StepFixture f;
  f.world.commit_status = absl::UnavailableError("worker b is gone");
  f.world.drain_status = absl::UnavailableError("nothing to drain");
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 4, /*steps_per_epoch=*/1);
  f.timer.Start();
  ASSERT_TRUE(loop.Step(0).ok());
  f.world.commit_status = absl::OkStatus();  // as a ring that is over
  for (uint64_t step = 1; step < 4; ++step) {
    ASSERT_TRUE(loop.EndEpoch(step).ok());
    loop.BeginEpoch(step);
    ASSERT_TRUE(loop.Step(step).ok());
  }
  EXPECT_THAT(f.world.reporter.troubles, ElementsAre("0: worker b is gone"));
}

TEST(StepLoop, ShowsWhetherTheBatchLayReadyWhenTheStepAskedForIt) {
  StepFixture f;
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 1);
  f.timer.Start();
  loop.BeginEpoch(0);  // asks for the batch: the fake has it at once
  ASSERT_TRUE(loop.Step(0).ok());
  EXPECT_THAT(f.sink.depths, ElementsAre(1));
}

TEST(StepLoop, NonFiniteLossEndsTheRunBeforeAnythingIsExchanged) {
  for (const double bad :
       {std::numeric_limits<double>::quiet_NaN(), std::numeric_limits<double>::infinity()}) {
    StepFixture f;
    f.world.loss_sum = bad;
    StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2);
    f.timer.Start();
    const auto result = loop.Step(0);
    EXPECT_EQ(result.status().code(), absl::StatusCode::kInternal);
    EXPECT_THAT(std::string(result.status().message()), HasSubstr("learning_rate"));
    EXPECT_THAT(f.world.calls, ::testing::Not(::testing::Contains("backward0")));
    EXPECT_EQ(f.sink.nonfinite, 1);
  }
}

TEST(StepLoop, ALostRingNeighbourIsReportedAndTrainingGoesOn) {
  for (const absl::Status& trouble : {absl::UnavailableError("worker b is gone"),
                                      absl::DeadlineExceededError("trade 3 is late")}) {
    StepFixture f;
    f.world.commit_status = trouble;
    StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2);
    f.timer.Start();
    EXPECT_TRUE(loop.Step(0).ok());
    EXPECT_THAT(f.world.reporter.troubles, ElementsAre(absl::StrCat("0: ", trouble.message())));
  }
}

TEST(StepLoop, ANeighbourThatLeavesTheViewFirstIsNotReported) {
  StepFixture f;
  f.world.is_leaving = true;
  f.world.commit_status = absl::UnavailableError("worker b has left view 1");
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2);
  f.timer.Start();
  EXPECT_TRUE(loop.Step(0).ok());
  EXPECT_TRUE(loop.ring_over());
  EXPECT_THAT(f.world.reporter.troubles, ::testing::IsEmpty());
}

TEST(StepLoop, AMistakeOfTheLoopItselfIsNotTolerated) {
  StepFixture f;
  f.world.commit_status = absl::InvalidArgumentError("slot 7 does not exist");
  StepLoop loop = f.world.MakeLoop(f.timer, f.sink, 2);
  f.timer.Start();
  EXPECT_EQ(loop.Step(0).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(f.world.reporter.troubles.empty());
}

}  // namespace
}  // namespace gg
