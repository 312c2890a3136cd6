// SPDX-License-Identifier: Apache-2.0
#include "coordinator/history/history_sample.h"

#include <gmock/gmock.h>

#include <cmath>
#include <limits>

#include "gtest/gtest.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

const absl::Time kNow = absl::FromUnixSeconds(1'700'000'000);

JobMember MemberAt(const char* id, double loss, double distance) {
  JobMember member;
  member.worker.worker_id = id;
  member.phase = MemberPhase::kRunning;
  member.progress.step = 10;
  member.progress.loss = loss;
  member.progress.partner_distance = distance;
  member.progress.staleness_steps = 1;
  member.progress.skipped_exchanges = 2;
  member.progress.step_seconds = 0.3;
  member.progress.step_data_seconds = 0.05;
  member.progress.step_wait_seconds = 0.1;
  return member;
}

JobProgress Progress() {
  JobProgress progress;
  progress.last_updated = kNow;
  progress.step = 10;
  progress.samples_per_second = 500;
  progress.comm_wait_ratio = 0.5;
  progress.ring_wait_ratio = 0.1;
  return progress;
}

TEST(HistorySampleTest, AddsUpWhatTheMembersSay) {
  Job job;
  job.view_size = 3;
  job.members = {MemberAt("a", 1, 3), MemberAt("b", 2, 5),
                 MemberAt("c", std::numeric_limits<double>::infinity(), -1)};
  job.gone = {MemberAt("d", 9, 9)};
  const auto sample = SampleOf(job, Progress());
  ASSERT_TRUE(sample.has_value());
  const auto& point = sample->point;
  EXPECT_EQ(FromProto(point.time()), kNow);
  EXPECT_EQ(point.workers(), 3u);
  EXPECT_EQ(point.samples_per_second(), 500);
  EXPECT_EQ(point.loss(), 1.5) << "a loss that is no number is nobody's";
  EXPECT_EQ(point.loss_min(), 1);
  EXPECT_EQ(point.loss_max(), 2);
  EXPECT_EQ(point.distance_min(), 3);
  EXPECT_EQ(point.distance_median(), 4);
  EXPECT_EQ(point.distance_max(), 5);
  EXPECT_EQ(point.staleness_steps(), 1);
  EXPECT_EQ(point.skipped_exchanges(), 8u) << "with those of who is gone";
  EXPECT_NEAR(point.comm_wait_ratio(), 0.25, 1e-9) << "of the last steps, not of the run so far";
  EXPECT_NEAR(point.ring_wait_ratio(), 0.05, 1e-9);
  EXPECT_THAT(sample->workers, testing::SizeIs(3));
  EXPECT_FLOAT_EQ(sample->workers.at("a").data_seconds, 0.05f);
}

TEST(HistorySampleTest, ThereIsNoneBeforeTheFirstStep) {
  Job job;
  EXPECT_FALSE(SampleOf(job, Progress()).has_value());
  job.members.resize(2);
  EXPECT_FALSE(SampleOf(job, Progress()).has_value());
}

TEST(HistorySampleTest, WhatNobodyReportsIsUnknown) {
  Job job;
  job.members = {MemberAt("a", std::numeric_limits<double>::quiet_NaN(), -1)};
  job.members[0].progress.staleness_steps = -1;
  const auto sample = SampleOf(job, Progress());
  ASSERT_TRUE(sample.has_value());
  EXPECT_TRUE(std::isnan(sample->point.loss()));
  EXPECT_EQ(sample->point.distance_median(), -1);
  EXPECT_EQ(sample->point.staleness_steps(), -1);
  EXPECT_EQ(sample->point.test_accuracy(), -1);
}

TEST(HistorySampleTest, AJobOfAnEarlierReleaseHasAPointForEachEpoch) {
  Job job;
  job.id = "j";
  job.training = kNow;
  EpochPoint epoch;
  epoch.epoch = 2;
  epoch.step = 40;
  epoch.train_seconds = 5;
  epoch.train_loss = 0.5;
  epoch.test_accuracy = 0.9;
  job.progress.curve = {EpochPoint{}, epoch};
  const auto history = HistoryOfCurve(job);
  ASSERT_EQ(history.points_size(), 2);
  EXPECT_EQ(history.job_id(), "j");
  EXPECT_EQ(FromProto(history.points(1).time()), kNow + absl::Seconds(5));
  EXPECT_EQ(history.points(1).step(), 40u);
  EXPECT_EQ(history.points(1).loss(), 0.5);
  EXPECT_EQ(history.points(1).samples_per_second(), -1);
  EXPECT_EQ(history.points(1).test_accuracy(), 0.9);
}

TEST(HistorySampleTest, HasATestLossOnlyWhereOneIsKnown) {
  Job job;
  job.training = kNow;
  job.members = {MemberAt("a", 1, 3)};
  JobProgress progress = Progress();
  EXPECT_FALSE(SampleOf(job, progress).value_or(HistorySample()).point.has_test_loss());
  progress.test_loss = 0.25;
  EXPECT_EQ(SampleOf(job, progress).value_or(HistorySample()).point.test_loss(), 0.25);
  job.progress.curve = {EpochPoint{}, EpochPoint{.test_loss = 0.5}};
  EXPECT_FALSE(HistoryOfCurve(job).points(0).has_test_loss());
  EXPECT_EQ(HistoryOfCurve(job).points(1).test_loss(), 0.5);
}

TEST(HistorySampleTest, AScriptHasOnlyWhatItLogs) {
  Job job;
  job.spec.script.command = {"python"};
  job.members = {MemberAt("a", 0, 3)};
  JobProgress progress = Progress();
  progress.logged = {{"reward", -1}};
  const HistorySample sample = SampleOf(job, progress).value_or(HistorySample());
  EXPECT_TRUE(std::isnan(sample.point.loss()));
  EXPECT_EQ(sample.point.logged().at("reward"), -1);
  job.members[0].progress = {};
  EXPECT_FALSE(SampleOf(job, progress).has_value()) << "no step has run since the restart";
}

}  // namespace
}  // namespace gg
