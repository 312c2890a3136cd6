// SPDX-License-Identifier: Apache-2.0
//
// What ggctl shows of a job's tuning.
#include "ggctl/output/tables.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/documents.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

TEST(TuningViews, TheLineNamesWhatDepartsFromTheSpec) {
  gossipgrad::v1::Job job;
  *job.mutable_tuning() = ToProto(ExchangeTuning{.encoding = "int8", .fragments = 2});
  EXPECT_EQ(TuningText(job), "equal shares, encoding int8, fragments 2");
  *job.mutable_tuning() = ToProto(ExchangeTuning{.shares = {64, 13}, .ring_paused = true});
  EXPECT_EQ(TuningText(job), "shares by speed, sample ring paused");
  job.mutable_spec()->mutable_script()->add_command("train.py");
  EXPECT_EQ(TuningText(job), "shares by speed");
}

using TuningVerbsTest = VerbsTest;

TEST_F(TuningVerbsTest, DescribeSaysThatTheTuningOverridesTheSpec) {
  gossipgrad::v1::Job tuned = RunningJob("tuned");
  *tuned.mutable_tuning() = ToProto(ExchangeTuning{.encoding = "int8"});
  fake_.AddJob(tuned);
  fake_.AddJob(RunningJob("plain"));
  ASSERT_EQ(Ggctl({"describe", "job", "tuned"}), 0);
  EXPECT_THAT(out(), ::testing::HasSubstr("\nSpec:      as submitted; Tuning, above, overrides"));
  ASSERT_EQ(Ggctl({"describe", "job", "plain"}), 0);
  EXPECT_THAT(out(), ::testing::HasSubstr("\nSpec:\n"));
}

TEST(TuningViews, JsonHasTheEffectiveValues) {
  gossipgrad::v1::Job job;
  *job.mutable_spec() = ToProto(JobSpec());
  EXPECT_FALSE(JobToJson(job)["status"].contains("tuning"));
  *job.mutable_tuning() = ToProto(ExchangeTuning{.shares = {64, 13}, .encoding = "int8"});
  EXPECT_EQ(JobToJson(job)["status"]["tuning"].dump(),
            R"({"mode":"lock-step","shares":[64,13],"algorithm":"gossip-grad",)"
            R"("payload":"weights","overlap":"layerwise","encoding":"int8",)"
            R"("partners":1,"fragments":1,"period":1,"ring_paused":false})");
}

TEST(TuningViews, ALargeSiteShowsItsFirstRanks) {
  gossipgrad::v1::Job job;
  for (int rank = 0; rank < 100; ++rank) {
    gossipgrad::v1::WorkerStatus& worker = *job.add_workers();
    worker.set_rank(rank);
    worker.set_transport(rank < 98 ? "grpc; site: east" : "grpc; site: west");
  }
  EXPECT_EQ(SiteTable(job), (Rows{{"SITE", "RANKS"},
                                  {"east", "0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15 and 82 more"},
                                  {"west", "98,99"}}));
}

}  // namespace
}  // namespace gg
