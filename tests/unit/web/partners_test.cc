// SPDX-License-Identifier: Apache-2.0
#include "web/partners.h"

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/schedule/schedule.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr uint64_t kSeed = 0xfedcba9876543210;

gossipgrad::v1::Job JobOf(int workers, const std::string& schedule) {
  gossipgrad::v1::Job job;
  job.mutable_spec()->set_name("j");
  job.mutable_spec()->mutable_exchange()->set_schedule(schedule);
  job.mutable_spec()->mutable_train()->set_seed(7);
  for (int rank = 0; rank < workers; ++rank) {
    auto* worker = job.add_workers();
    worker->set_rank(rank);
    worker->set_worker_id(absl::StrCat("w", rank));
    worker->set_host(absl::StrCat("host", rank / 2));
  }
  auto* pairing = job.mutable_progress()->mutable_pairing();
  pairing->set_seed(kSeed);
  pairing->set_workers(static_cast<uint32_t>(workers));
  pairing->set_first_step(100);
  pairing->set_last_step(107);
  pairing->set_round(3);
  auto* gone = job.add_workers();
  gone->set_rank(-1);
  gone->set_worker_id("gone");
  return job;
}

std::vector<uint64_t> StepsOf(const absl::StatusOr<Json>& json) {
  std::vector<uint64_t> steps;
  if (!json.ok()) return steps;
  for (const Json& step : (*json)["steps"]) steps.push_back(step["step"].get<uint64_t>());
  return steps;
}

// The workers began to meet anew at step 100, in round 3, and have done step 107.
TEST(PartnersTest, AreThoseOfTheWorkersOwnSchedule) {
  const auto json = PartnersToJson(JobOf(5, "dissemination"), 100, 8);
  ASSERT_TRUE(json.ok()) << json.status();
  const auto schedule = MakeSchedule("dissemination", {.size = 5, .seed = kSeed});
  ASSERT_TRUE(schedule.ok());
  EXPECT_EQ((*json)["workers"], Json({"w0", "w1", "w2", "w3", "w4"}));
  EXPECT_EQ((*json)["schedule"], "dissemination");
  EXPECT_TRUE((*json)["note"].is_null());
  EXPECT_EQ((*json)["ring"], Json({0, 1, 2, 3, 4}));
  ASSERT_EQ((*json)["steps"].size(), 8u);
  for (uint64_t i = 0; i < 8; ++i) {
    const Json& step = (*json)["steps"][i];
    EXPECT_EQ(step["step"], 100 + i);
    ASSERT_EQ(step["pairs"].size(), 5u);
    for (const Json& pair : step["pairs"]) {
      EXPECT_EQ((*schedule)->At(pair[0].get<int>(), 3 + i).send_to, pair[1].get<int>());
    }
  }
}

TEST(PartnersTest, FollowTheHeldRotationsOfALargeJob) {
  const gossipgrad::v1::Job job = JobOf(20, "dissemination");
  const auto schedule = MakeSchedule("dissemination", {.size = 20, .seed = kSeed}).value();
  const Json pairs = PartnersToJson(job, 107, 1).value()["steps"][0]["pairs"];
  ASSERT_EQ(pairs.size(), 20u);
  for (const Json& pair : pairs) {
    EXPECT_EQ(schedule->At(pair[0].get<int>(), 10).send_to, pair[1].get<int>());
  }
}

TEST(PartnersTest, OnlyStepsThatAreKnownAreThere) {
  const gossipgrad::v1::Job job = JobOf(5, "dissemination");
  EXPECT_THAT(StepsOf(PartnersToJson(job, std::nullopt, 2)), ElementsAre(106, 107));
  EXPECT_THAT(StepsOf(PartnersToJson(job, std::nullopt, 20)), SizeIs(8));
  EXPECT_THAT(StepsOf(PartnersToJson(job, std::nullopt, 0)), IsEmpty());
  EXPECT_THAT(StepsOf(PartnersToJson(job, 98, 4)), ElementsAre(100, 101));
  EXPECT_THAT(StepsOf(PartnersToJson(job, 107, 4)), ElementsAre(107));
  const auto before = PartnersToJson(job, 0, 4);
  EXPECT_THAT(StepsOf(before), IsEmpty());
  EXPECT_THAT((*before)["note"].get<std::string>(), HasSubstr("steps 100 to 107"));
  EXPECT_THAT(StepsOf(PartnersToJson(job, ~uint64_t{0}, 4)), IsEmpty());
}

TEST(PartnersTest, BeforeTheFirstReportItSaysSo) {
  gossipgrad::v1::Job job = JobOf(2, "dissemination");
  job.mutable_progress()->clear_pairing();
  const auto json = PartnersToJson(job, std::nullopt, 4);
  EXPECT_THAT(StepsOf(json), IsEmpty());
  EXPECT_THAT((*json)["note"].get<std::string>(), HasSubstr("no worker"));
  job.mutable_tuning()->set_fragments(16);  // these never report any
  EXPECT_THAT(PartnersToJson(job, std::nullopt, 4).value()["note"].get<std::string>(),
              HasSubstr("not shown with fragments"));
}

TEST(PartnersTest, WhoHasFinishedBeforeTheOthersHasNone) {
  gossipgrad::v1::Job job = JobOf(5, "dissemination");
  job.mutable_progress()->mutable_pairing()->set_workers(3);
  const auto json = PartnersToJson(job, std::nullopt, 1);
  EXPECT_EQ((*json)["workers"], Json({"w0", "w1", "w2"}));
  EXPECT_THAT((*json)["steps"][0]["pairs"], SizeIs(3));
}

TEST(PartnersTest, AScheduleThatDoesNotFitTheNumberGivesWayAsInTraining) {
  EXPECT_EQ((*PartnersToJson(JobOf(4, "hypercube"), std::nullopt, 1))["schedule"], "hypercube");
  EXPECT_EQ((*PartnersToJson(JobOf(3, "hypercube"), std::nullopt, 1))["schedule"], "dissemination");
}

TEST(PartnersTest, GroupsAreFormedByTheLabelsOfTheWorkers) {
  gossipgrad::v1::Job job = JobOf(4, "hierarchical");
  job.mutable_spec()->mutable_exchange()->set_topology("host");
  EXPECT_EQ((*PartnersToJson(job, std::nullopt, 1))["schedule"], "hierarchical");
}

TEST(PartnersTest, WhereThereAreNoneItSaysWhy) {
  gossipgrad::v1::Job job = JobOf(4, "graph");
  job.mutable_spec()->mutable_exchange()->set_graph_file("g.txt");
  const auto graph = PartnersToJson(job, std::nullopt, 1);
  ASSERT_TRUE(graph.ok());
  EXPECT_TRUE((*graph)["steps"].empty());
  EXPECT_THAT((*graph)["note"].get<std::string>(), HasSubstr("g.txt"));
  job.mutable_spec()->mutable_exchange()->set_algorithm("allreduce");
  job.mutable_spec()->mutable_data()->set_exchange("none");
  const auto nobody = PartnersToJson(job, std::nullopt, 1);
  EXPECT_TRUE((*nobody)["schedule"].is_null());
  EXPECT_TRUE((*nobody)["steps"].empty());
  EXPECT_TRUE((*nobody)["ring"].empty());
}

// Null is said of a method without partners alone.
TEST(PartnersTest, AScheduleThatNobodyFollowsNowIsNamedAndWhy) {
  const auto paused = PartnersToJson(JobOf(0, "dissemination"), std::nullopt, 1);
  EXPECT_TRUE((*paused)["workers"].empty());
  EXPECT_EQ((*paused)["schedule"], "dissemination");
  EXPECT_THAT((*paused)["note"].get<std::string>(), HasSubstr("no workers now"));
  gossipgrad::v1::Job one_group = JobOf(2, "hierarchical");
  one_group.mutable_spec()->mutable_exchange()->set_topology("host");
  one_group.mutable_progress()->clear_pairing();
  const auto grouped = PartnersToJson(one_group, std::nullopt, 1);
  EXPECT_EQ((*grouped)["schedule"], "hierarchical");
  EXPECT_THAT((*grouped)["note"].get<std::string>(), HasSubstr("one group"));
}

TEST(PartnersTest, EndlessAnswersAreRefused) {
  EXPECT_FALSE(PartnersToJson(JobOf(4, "ring"), 0, kMostPartnerSteps + 1).ok());
  EXPECT_FALSE(PartnersToJson(JobOf(2000, "ring"), 0, kMostPartnerSteps).ok());
}

}  // namespace
}  // namespace gg
