// SPDX-License-Identifier: Apache-2.0
//
// What ggctl shows of a job's use of its machines' speed.
#include "ggctl/client/follow.h"
#include "ggctl/output/views/job_report.h"
#include "ggctl/screens/top_screen.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/json/documents.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::Contains;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

// worker-1 has a quarter of the speed of worker-0.
v1::SpeedUse SpeedUseOf(double used_ratio) {
  v1::SpeedUse use;
  use.set_used_ratio(used_ratio);
  for (const int rank : {0, 1}) {
    v1::SpeedUse::Machine& machine = *use.add_machines();
    machine.set_worker_id(absl::StrCat("worker-", rank));
    machine.set_samples(32);
    machine.set_relative_speed(rank == 0 ? 1 : 0.25);
    machine.set_used_ratio(rank == 0 ? 0.25 : 1);
  }
  v1::SpeedUse::Limit& limit = *use.add_limits();
  limit.set_cause("data");
  limit.set_worker_id("worker-1");
  limit.set_lost_ratio(1 - used_ratio);
  limit.set_message("worker-1 waits for its data");
  return use;
}

v1::Job EndedWith(const v1::SpeedUse& use) {
  v1::Job job = FinishedJob("over");
  *job.mutable_progress()->mutable_total_speed_use() = use;
  *job.mutable_result()->mutable_speed_use() = use;
  return job;
}

TEST(SpeedUseViews, TopShowsTheLastSecondsAndEachMachine) {
  TopData data;
  data.job = RunningJob("one");
  data.name = data.job.id();
  *data.job.mutable_progress()->mutable_speed_use() = SpeedUseOf(0.4);
  *data.job.mutable_progress()->mutable_total_speed_use() = SpeedUseOf(0.7);
  TopScreen screen(data.name);
  screen.Update(data);
  TopStyle style;
  style.width = 80;
  const std::vector<std::string> lines = screen.Draw(style);
  EXPECT_THAT(lines, Contains("speed       uses 40% of its machines' summed speed; 70% so far"));
  EXPECT_THAT(lines, Contains("held back   60% is lost because worker-1 waits for its data"));
  EXPECT_THAT(lines, Contains(HasSubstr("SAMPLES/STEP  SPEED  USED")));
  EXPECT_THAT(lines, Contains(ContainsRegex("worker-1 .* 32 +25% +100%")));
}

TEST(SpeedUseViews, TheResultHasTheWholeJobInEveryForm) {
  const v1::Job job = EndedWith(SpeedUseOf(0.4));
  const std::string reason = "60% is lost because worker-1 waits for its data";
  EXPECT_THAT(Summary(job), HasSubstr("speed          used 40% of its machines' summed speed\n"
                                      "held back      " +
                                      reason));
  const nlohmann::ordered_json json = JobToJson(job)["status"]["result"]["speed_use"];
  EXPECT_EQ(json["used_ratio"], 0.4);
  EXPECT_EQ(json["held_back"], reason);
  EXPECT_EQ(json["machines"][1]["relative_speed"], 0.25);
  EXPECT_EQ(json["limits"][0]["worker"], "worker-1");
  JobReport report;
  report.job = job;
  EXPECT_THAT(ReportToHtml(report), ContainsRegex("Use of the machines.*" + reason + ".*25%"));
}

TEST(SpeedUseViews, ASmallLossGetsNoSentenceAndAJobWithoutFiguresNothing) {
  EXPECT_THAT(Summary(EndedWith(SpeedUseOf(0.97))), HasSubstr("used 97%"));
  EXPECT_THAT(Summary(EndedWith(SpeedUseOf(0.97))), Not(HasSubstr("held back")));
  EXPECT_THAT(Summary(FinishedJob("old")), Not(HasSubstr("summed speed")));
  EXPECT_THAT(JobToJson(FinishedJob("old")).dump(), Not(HasSubstr("speed_use")));
}

using SpeedUseVerbsTest = VerbsTest;

TEST_F(SpeedUseVerbsTest, DescribeShowsItOfARunningJob) {
  v1::Job job = RunningJob("one");
  *job.mutable_progress()->mutable_speed_use() = SpeedUseOf(0.4);
  fake_.AddJob(job);
  ASSERT_EQ(Ggctl({"describe", "job", "one"}), 0);
  EXPECT_THAT(out(), HasSubstr("\nSpeed:     uses 40% of its machines' summed speed\n"
                               "Held back: 60% is lost because"));
}

}  // namespace
}  // namespace gg
