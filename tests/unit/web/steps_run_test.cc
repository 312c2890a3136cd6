// SPDX-License-Identifier: Apache-2.0
#include "proto/json/steps_run.h"

#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

using ::testing::ElementsAre;

// Unless a test says otherwise, an epoch has 20 steps on three workers and 30 on two.
struct Reported {
  uint64_t step;
  double epoch;
  uint32_t workers;
  uint64_t first_view = 0;
  uint64_t total_steps = 0;
};

std::vector<uint64_t> CountSteps(const std::vector<Reported>& reports,
                                 const gossipgrad::v1::JobProgress& progress = {}) {
  gossipgrad::v1::JobHistory history;
  for (const Reported& report : reports) {
    gossipgrad::v1::HistoryPoint& point = *history.add_points();
    point.set_step(report.step);
    point.set_epoch(report.epoch);
    point.set_workers(report.workers);
    point.set_first_view(report.first_view);
    point.set_total_steps(report.total_steps);
  }
  return StepsRun(history, progress);
}

TEST(StepsRunTest, ALostWorkerAddsNoSteps) {
  EXPECT_THAT(CountSteps({{158, 7.9, 3}, {160, 8, 2}, {241, 241 / 30.0, 2}, {270, 9, 2}}),
              ElementsAre(158, 160, 161, 190));
}

TEST(StepsRunTest, AJoiningWorkerRemovesNoSteps) {
  EXPECT_THAT(CountSteps({{240, 8, 2}, {162, 8.1, 3}, {180, 9, 3}}), ElementsAre(240, 242, 260));
}

TEST(StepsRunTest, AConstantGlobalBatchKeepsTheScriptsNumbers) {
  // The epochs differ in length.
  EXPECT_THAT(CountSteps({{20, 1, 3, 1, 150}, {50, 2, 2, 1, 150}, {150, 4, 4, 1, 150}}),
              ElementsAre(20, 50, 150));
}

TEST(StepsRunTest, SmallerSharesAddNoSteps) {
  EXPECT_THAT(CountSteps({{160, 8, 3, 1, 200}, {270, 9, 3, 1, 300}}), ElementsAre(160, 180));
}

TEST(StepsRunTest, TheNumbersMayJumpAfterALongStandstill) {
  std::vector<Reported> reports = {{160, 8, 3}};
  reports.insert(reports.end(), 20, {160, 8, 2});
  reports.push_back({241, 241 / 30.0, 2});
  EXPECT_EQ(CountSteps(reports).back(), 161u);
}

TEST(StepsRunTest, TheStartsOfADdpProgramAddUp) {
  EXPECT_THAT(CountSteps({{190, 0, 2, 1}, {5, 0, 2, 2}, {650, 0, 2, 2}, {50, 0, 1, 3}}),
              ElementsAre(190, 195, 840, 890));
}

TEST(StepsRunTest, ADdpProgramThatTellsWhereItResumesKeepsItsNumbers) {
  gossipgrad::v1::JobProgress progress;
  progress.set_lost_steps(10);
  EXPECT_THAT(CountSteps({{190, 0, 2, 1}, {185, 0, 2, 2}, {650, 0, 1, 3}}, progress),
              ElementsAre(190, 185, 650));
}

TEST(StepsRunTest, ARestartCountsOnFromItsCheckpoint) {
  EXPECT_THAT(CountSteps({{100, 5, 3}, {160, 8, 3}, {240, 8, 2}, {300, 10, 2}, {121, 6.05, 3}}),
              ElementsAre(100, 160, 160, 220, 121));
  EXPECT_THAT(CountSteps({{160, 8, 3}, {240, 8, 2}, {300, 10, 2}, {270, 9, 2}, {3, 0.1, 2}}),
              ElementsAre(160, 160, 220, 190, 3));
}

TEST(StepsRunTest, NumbersThatNeverJumpedStay) {
  // Epochs differ in length.
  EXPECT_THAT(CountSteps({{0, 0, 2}, {10, 1, 2}, {30, 2, 2}, {90, 3, 2}}),
              ElementsAre(0, 10, 30, 90));
  // The global batch is fixed.
  EXPECT_THAT(CountSteps({{20, 1, 3}, {47, 2.35, 2}}), ElementsAre(20, 47));
  // The job has no epochs.
  EXPECT_THAT(CountSteps({{20, 0, 3}, {47, 0, 2}, {5, 0, 2}}), ElementsAre(20, 47, 5));
}

}  // namespace
}  // namespace gg
