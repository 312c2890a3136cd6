// SPDX-License-Identifier: Apache-2.0
#include "worker/control/report_pacer.h"

#include "gtest/gtest.h"

namespace gg {
namespace {

ReportPacer PacerWith(double report_seconds) {
  gossipgrad::v1::Registered registered;
  registered.set_heartbeat_seconds(0.5);
  registered.set_report_seconds(report_seconds);
  ReportPacer pacer;
  pacer.Follow(registered);
  return pacer;
}

gossipgrad::v1::WorkerMessage StepsOf(uint32_t steps, double seconds, uint64_t view = 1) {
  gossipgrad::v1::WorkerMessage message;
  message.mutable_progress()->set_view(view);
  message.mutable_progress()->set_measured_steps(steps);
  message.mutable_progress()->set_step_seconds(seconds);
  return message;
}

TEST(ReportPacer, HoldsNothingInASmallCluster) {
  ReportPacer pacer = PacerWith(0);
  EXPECT_EQ(pacer.Say(StepsOf(1, 1)).size(), 1U);
  EXPECT_TRUE(pacer.Beat(absl::UnixEpoch()).has_heartbeat());
  EXPECT_EQ(pacer.due(), absl::UnixEpoch() + absl::Seconds(0.5));
}

TEST(ReportPacer, MergedProgressTakesThePlaceOfTheHeartbeat) {
  ReportPacer pacer = PacerWith(4);
  gossipgrad::v1::WorkerMessage frozen = StepsOf(1, 2.1);
  frozen.mutable_progress()->set_transport("verbs");
  EXPECT_TRUE(pacer.Say(frozen).empty());
  EXPECT_TRUE(pacer.Say(StepsOf(9, 0.1)).empty());
  const gossipgrad::v1::Progress merged = pacer.Beat(absl::UnixEpoch()).progress();
  EXPECT_EQ(merged.measured_steps(), 10U);
  EXPECT_NEAR(merged.step_seconds(), 0.3, 1e-12);
  EXPECT_EQ(merged.transport(), "verbs");
  EXPECT_EQ(pacer.due(), absl::UnixEpoch() + absl::Seconds(4));
  EXPECT_TRUE(pacer.Beat(pacer.due()).has_heartbeat());
}

TEST(ReportPacer, StepsOfAnotherViewAreNotMerged) {
  ReportPacer pacer = PacerWith(4);
  pacer.Say(StepsOf(5, 1));
  pacer.Say(StepsOf(2, 3, /*view=*/2));
  EXPECT_EQ(pacer.Beat(absl::UnixEpoch()).progress().step_seconds(), 3);
}

TEST(ReportPacer, OtherReportsGoAtOnceAndOvertakeNothing) {
  gossipgrad::v1::WorkerMessage finished, completing = StepsOf(2, 1);
  finished.mutable_finished();
  completing.mutable_progress()->set_completing(true);
  for (const gossipgrad::v1::WorkerMessage& urgent : {finished, completing}) {
    ReportPacer pacer = PacerWith(4);
    pacer.Say(StepsOf(7, 1));
    const auto now = pacer.Say(urgent);
    ASSERT_EQ(now.size(), 2U);
    EXPECT_EQ(now[0].progress().measured_steps(), 7U);
    EXPECT_EQ(now[1].SerializeAsString(), urgent.SerializeAsString());
  }
}

}  // namespace
}  // namespace gg
