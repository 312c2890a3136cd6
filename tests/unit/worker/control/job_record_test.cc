// SPDX-License-Identifier: Apache-2.0
#include "worker/control/job_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace gg {
namespace {

using gossipgrad::v1::CoordinatorMessage;
using gossipgrad::v1::WorkerMessage;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

CoordinatorMessage AssignOrder(const std::string& job, uint64_t view) {
  CoordinatorMessage order;
  order.mutable_assign()->set_job_id(job);
  order.mutable_assign()->mutable_view()->set_number(view);
  return order;
}

CoordinatorMessage NewViewOrder(const std::string& job, uint64_t view) {
  CoordinatorMessage order;
  order.mutable_new_view()->set_job_id(job);
  order.mutable_new_view()->mutable_view()->set_number(view);
  return order;
}

CoordinatorMessage StopOrder(const std::string& job) {
  CoordinatorMessage order;
  order.mutable_stop()->set_job_id(job);
  return order;
}

WorkerMessage PreparedFor(const std::string& job) {
  WorkerMessage report;
  report.mutable_prepared()->set_job_id(job);
  return report;
}

WorkerMessage StepOf(const std::string& job, uint64_t step) {
  WorkerMessage report;
  report.mutable_progress()->set_job_id(job);
  report.mutable_progress()->set_step(step);
  return report;
}

WorkerMessage EpochOf(const std::string& job, uint32_t epoch, uint64_t step = 0) {
  WorkerMessage report;
  report.mutable_epoch()->set_job_id(job);
  report.mutable_epoch()->set_epoch(epoch);
  report.mutable_epoch()->set_step(step);
  return report;
}

WorkerMessage FinishedOf(const std::string& job) {
  WorkerMessage report;
  report.mutable_finished()->set_job_id(job);
  return report;
}

WorkerMessage FailedOf(const std::string& job) {
  WorkerMessage report;
  report.mutable_failed()->set_job_id(job);
  return report;
}

std::vector<std::string> Texts(const JobRecord& record) {
  std::vector<std::string> texts;
  for (const WorkerMessage& report : record.Again()) texts.push_back(report.ShortDebugString());
  return texts;
}

TEST(JobRecord, KnowsJobAndNewestView) {
  JobRecord record;
  EXPECT_EQ(record.job_id(), "");
  EXPECT_FALSE(record.busy());
  record.Ordered(AssignOrder("a", 3));
  EXPECT_EQ(record.job_id(), "a");
  EXPECT_TRUE(record.busy());
  record.Ordered(NewViewOrder("b", 9));
  EXPECT_EQ(record.view(), 3u);
  record.Ordered(NewViewOrder("a", 5));
  record.Ordered(NewViewOrder("a", 4));  // late
  EXPECT_EQ(record.view(), 5u);
  record.Ordered(StopOrder("b"));
  EXPECT_EQ(record.job_id(), "a");
  record.Ordered(StopOrder("a"));
  EXPECT_EQ(record.job_id(), "");
  EXPECT_EQ(record.view(), 0u);
  EXPECT_FALSE(record.busy());
}

TEST(JobRecord, SaysAgainWhatStillCountsInItsOrder) {
  JobRecord record;
  record.Ordered(AssignOrder("a", 1));
  for (const WorkerMessage& report :
       {PreparedFor("a"), StepOf("a", 5), EpochOf("a", 1, 10), EpochOf("of an older job", 7),
        StepOf("a", 12), EpochOf("a", 2, 20), EpochOf("a", 2, 18), FinishedOf("a")}) {
    record.Said(report);
    record.Written(report);
  }
  WorkerMessage incident;
  incident.mutable_incident()->set_job_id("a");
  record.Written(incident);
  EXPECT_THAT(
      Texts(record),
      ElementsAre(PreparedFor("a").ShortDebugString(), EpochOf("a", 1, 10).ShortDebugString(),
                  EpochOf("a", 2, 18).ShortDebugString(), StepOf("a", 12).ShortDebugString(),
                  FinishedOf("a").ShortDebugString()));
  record.Ordered(AssignOrder("b", 2));
  EXPECT_THAT(Texts(record), IsEmpty());
}

// The coordinator may have died before it had heard of them from all workers, or when it had read none.
TEST(JobRecord, SaysAgainWhichCheckpointsThereAreAndBeforeThatHowFarItIs) {
  const auto written = [](uint64_t number, const std::string& error = "") {
    WorkerMessage report;
    report.mutable_checkpointed()->set_job_id("a");
    report.mutable_checkpointed()->set_name(NameOf({number, 1}));
    report.mutable_checkpointed()->set_error(error);
    return report;
  };
  JobRecord record;
  CoordinatorMessage order = AssignOrder("a", 1);
  order.mutable_assign()->mutable_spec()->mutable_checkpoint()->set_keep(2);
  record.Ordered(order);
  record.Written(StepOf("a", 5));
  for (const uint64_t number : {1, 3, 2}) record.Written(written(number));
  record.Written(written(4, "full"));
  record.Said(StepOf("a", 50));  // and waits for a stream
  EXPECT_THAT(Texts(record),
              ElementsAre(StepOf("a", 50).ShortDebugString(), written(2).ShortDebugString(),
                          written(3).ShortDebugString()));
  record.Ordered(StopOrder("a"));
  EXPECT_THAT(Texts(record),
              ElementsAre(written(2).ShortDebugString(), written(3).ShortDebugString()));
}

TEST(JobRecord, AsksEveryCoordinatorForAViewUntilThereIsOne) {
  JobRecord record;
  record.Ordered(AssignOrder("a", 1));
  WorkerMessage plea;
  plea.mutable_incident()->set_job_id("a");
  plea.mutable_incident()->set_reason("unmet");
  record.Written(plea);
  EXPECT_THAT(Texts(record), ElementsAre(plea.ShortDebugString()));
  record.Ordered(NewViewOrder("a", 2));
  EXPECT_THAT(Texts(record), IsEmpty());
}

TEST(JobRecord, AJobIsAtHandUntilItsEndIsTold) {
  JobRecord record;
  record.Ordered(AssignOrder("a", 1));
  EXPECT_FALSE(record.owes_result());
  record.Said(FinishedOf("a"));
  EXPECT_TRUE(record.busy());
  EXPECT_TRUE(record.owes_result());
  record.Written(FinishedOf("a"));
  EXPECT_FALSE(record.busy());
  EXPECT_FALSE(record.owes_result());
  EXPECT_EQ(record.job_id(), "a");  // the coordinator may not have read it

  record.Ordered(AssignOrder("b", 2));
  record.Said(FailedOf("a"));
  EXPECT_TRUE(record.busy());
  record.Said(FailedOf("b"));
  EXPECT_FALSE(record.busy());
}

}  // namespace
}  // namespace gg
