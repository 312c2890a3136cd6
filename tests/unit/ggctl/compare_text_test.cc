// SPDX-License-Identifier: Apache-2.0
// A comparison as a document and as tables.
#include "ggctl/compare/compare_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <cmath>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "core/spec/job_spec.h"
#include "ggctl/client/follow.h"
#include "ggctl/compare/compare_html.h"
#include "proto/codec/job_spec_codec.h"
#include "tests/unit/ggctl/two_methods.h"
#include "tests/unit/ggctl/xml.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(ComparisonTest, TheDocumentHoldsEveryRunWithTheKeysOfLocalRun) {
  const Comparison comparison = TwoMethods();
  const auto json = ComparisonToJson(comparison);
  ASSERT_EQ(json["results"].size(), 4u);
  const auto& run = json["results"][0];
  EXPECT_EQ(run["label"], "gossip-grad");
  EXPECT_EQ(run["algorithm"], "gossip-grad");
  EXPECT_EQ(run["seed"], 1);
  const auto outcome = OutcomeToJson(comparison.runs[0].outcome);
  for (const auto& [key, value] : outcome.items()) EXPECT_TRUE(run.contains(key)) << key;
  ASSERT_EQ(run["curve"].size(), 3u);
  EXPECT_TRUE(run["curve"][0]["test_accuracy"].is_null());
  EXPECT_EQ(run["curve"][2], (nlohmann::ordered_json{{"epoch", 3},
                                                     {"step", 300},
                                                     {"seconds", 6.0},
                                                     {"sent_bytes", 3e6},
                                                     {"train_loss", 1.0 / 3},
                                                     {"test_loss", 0.5},
                                                     {"test_accuracy", 0.4 * 3},
                                                     {"consensus_distance", 0.5},
                                                     {"comm_wait_ratio", 0.25},
                                                     {"ring_wait_ratio", 0.125},
                                                     {"ring_sent_bytes", 1.5e5}}));
  EXPECT_TRUE(json["results"][1]["curve"][0]["consensus_distance"].is_null());
  EXPECT_EQ(json["results"][3]["state"], "Failed");
  EXPECT_EQ(json["results"][3]["exit_code"], 8);
  EXPECT_EQ(json["summary"][1]["succeeded"], 1);
  EXPECT_TRUE(json["summary"][1]["test_accuracy"]["deviation"].is_null());
  EXPECT_EQ(json["target"], 0.75);
  EXPECT_TRUE(json["spec"].contains("train"));
}

TEST(ComparisonTest, WhatAMethodDoesNotReadIsNull) {
  const auto json_of = [](const std::string& algorithm) {
    JobSpec spec;
    spec.exchange.algorithm = algorithm;
    RunOutcome outcome;
    *outcome.job.mutable_spec() = ToProto(spec);
    return OutcomeToJson(outcome);
  };
  const auto gossip = json_of("gossip-grad");
  EXPECT_EQ(gossip["schedule"], "dissemination");
  EXPECT_EQ(gossip["payload"], "weights");
  EXPECT_EQ(gossip["overlap"], "layerwise");
  const auto d_psgd = json_of("d-psgd");
  EXPECT_TRUE(d_psgd["schedule"].is_null());
  EXPECT_EQ(d_psgd["payload"], "weights");
  EXPECT_TRUE(d_psgd["overlap"].is_null());
  for (const char* key : {"schedule", "payload", "overlap"})
    EXPECT_TRUE(json_of("allreduce")[key].is_null()) << key;
}

TEST(ComparisonTest, TheTableHasARowForEachMethodAndForEachFailure) {
  const Rows rows = ComparisonTable(TwoMethods());
  ASSERT_EQ(rows.size(), 3u);
  EXPECT_EQ(rows[1][0], "gossip-grad");
  EXPECT_EQ(rows[1][2], "91.00+-1.41%");
  EXPECT_EQ(rows[2][1], "1/2");
  for (size_t row = 1; row < rows.size(); ++row) {
    ASSERT_EQ(rows[row].size(), rows[0].size());
    EXPECT_THAT(rows[row][2], Not(HasSubstr(" ")));
  }
  const Rows failures = FailureTable(TwoMethods());
  ASSERT_EQ(failures.size(), 2u);
  EXPECT_THAT(failures[1][3], HasSubstr("died"));
}

// Waiting for samples counted as exposed communication, while their bytes and messages did not count at all.
TEST(ComparisonTest, TheSampleRingStandsApartFromTheExchange) {
  Comparison comparison = TwoMethods();
  EXPECT_TRUE(RingTable(comparison).empty());
  auto& result = *comparison.runs[0].outcome.job.mutable_result();
  for (ComparedRun* run : {&comparison.runs[0], &comparison.runs[2]}) {
    auto& ringed = *run->outcome.job.mutable_result();
    ringed.set_comm_wait_ratio(0.25);
    ringed.set_ring_wait_ratio(0.05);
    ringed.set_ring_wait_seconds(3);
    ringed.set_exchange_wait_seconds(12);
    ringed.set_ring_messages_per_step(1);
    ringed.set_ring_sent_bytes_per_step(50432);
  }
  const Rows ring = RingTable(comparison);
  ASSERT_EQ(ring.size(), 2u);  // the other method has traded nothing
  EXPECT_EQ(ring[1],
            (std::vector<std::string>{"gossip-grad", "1.00+-0.00", "50432+-0", "5.0+-0.0%"}));
  const Rows rows = ComparisonTable(comparison);
  EXPECT_EQ(rows[0][9], "EXPOSED");
  EXPECT_EQ(rows[1][9], "20.0+-0.0%");
  const auto json = ComparisonToJson(comparison);
  EXPECT_EQ(json["results"][0]["comm_wait_ratio"], 0.25);
  EXPECT_EQ(json["results"][0]["exchange_wait_seconds"], 12);
  EXPECT_EQ(json["summary"][0]["comm_wait_ratio"]["mean"], 0.25);
  EXPECT_EQ(json["summary"][0]["ring_wait_ratio"]["mean"], 0.05);
  EXPECT_EQ(json["summary"][0]["ring_wait_seconds"]["mean"], 3);
  EXPECT_EQ(json["summary"][0]["exchange_wait_seconds"]["mean"], 12);
  EXPECT_EQ(json["summary"][0]["ring_messages_per_step"]["mean"], 1);
  EXPECT_EQ(json["summary"][0]["ring_sent_bytes_per_step"]["mean"], 50432);
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_EQ(XmlProblem(html), "");
  EXPECT_THAT(html, HasSubstr("Sample ring"));
  EXPECT_THAT(html, HasSubstr("50\u202f432"));
  EXPECT_THAT(
      Summary(comparison.runs[0].outcome.job),
      HasSubstr(
          "exposed 20.0%\nsample ring    1.0 messages, 50.4 kB per worker and step; waited 5.0%"));
  EXPECT_THAT(Summary(comparison.runs[0].outcome.job), HasSubstr("(averaged model)"));
  comparison.runs[0].outcome.job.mutable_spec()->mutable_exchange()->set_algorithm("easgd");
  EXPECT_THAT(Summary(comparison.runs[0].outcome.job), HasSubstr("(the centre)"));
  result.clear_ring_messages_per_step();
  EXPECT_THAT(Summary(comparison.runs[0].outcome.job), Not(HasSubstr("sample ring")));
}

// A comparison said "same rates" whatever its items had set.
TEST(ComparisonTest, WhatAnItemHasForItselfIsShown) {
  Comparison comparison = TwoMethods();
  EXPECT_TRUE(DepartureTable(comparison).empty());
  EXPECT_THAT(ComparisonToHtml(comparison),
              AllOf(HasSubstr("all methods use the same model, data, seeds and learning rates."),
                    Not(HasSubstr("Per-method settings"))));
  EXPECT_TRUE(ComparisonToJson(comparison)["summary"][1]["departures"].empty());

  comparison.specs[0].exchange.algorithm = "sgp";  // what it is shown for
  comparison.specs[1].optimizer.nesterov = true;
  comparison.specs[1].learning_rate.scaling = "sqrt";
  const std::string label = comparison.items[1].label;
  EXPECT_EQ(DepartureTable(comparison),
            (Rows{{"ALGORITHM", "FIELD", "VALUE", "OF-THE-JOB"},
                  {label, "spec.optimizer.nesterov", "true", "false"},
                  {label, "spec.learning_rate.scaling", "sqrt", "none"}}));
  const auto summary = ComparisonToJson(comparison)["summary"];
  EXPECT_TRUE(summary[0]["departures"].empty());
  EXPECT_EQ(summary[1]["departures"][0],
            (nlohmann::ordered_json{
                {"field", "spec.optimizer.nesterov"}, {"value", "true"}, {"job", "false"}}));
  const std::string html = ComparisonToHtml(comparison);
  EXPECT_EQ(XmlProblem(html), "");
  EXPECT_THAT(html, AllOf(HasSubstr("rates, except as listed under"),
                          HasSubstr("<h2>Per-method settings</h2>"),
                          HasSubstr("spec.learning_rate.scaling")));
}

TEST(SummaryRows, SayThatAJobWhichSucceededHasNoFiniteTestLoss) {
  gossipgrad::v1::Job job;
  job.set_state(gossipgrad::v1::JOB_STATE_SUCCEEDED);
  const auto warns = testing::Contains(testing::Pair("warning", testing::HasSubstr("diverged")));
  job.mutable_result()->set_test_loss(2.3);
  EXPECT_THAT(SummaryRows(job), testing::Not(warns));
  job.mutable_result()->set_test_loss(std::nan(""));
  EXPECT_THAT(SummaryRows(job), warns);
}

TEST(SummaryRows, ShowTop5BeyondFiveClassesAndTheFirstNames) {
  gossipgrad::v1::Job job;
  auto& result = *job.mutable_result();
  result.set_test_top5_accuracy(0.5);
  result.set_classes(5);
  const auto top5 = testing::Contains(testing::Pair("top-5 accuracy", "50.00%"));
  EXPECT_THAT(SummaryRows(job), testing::Not(top5));
  result.set_classes(6);
  for (const char* name : {"a\nb", "c", "d", "e", "f", "g"}) result.add_class_names(name);
  EXPECT_THAT(SummaryRows(job), top5);
  EXPECT_THAT(SummaryRows(job),
              testing::Contains(testing::Pair("classes", "6: a b, c, d, e, f and 1 more")));
}

TEST(SummaryRows, JudgeARegressionByItsLoss) {
  gossipgrad::v1::Job job;
  job.mutable_result()->set_regression(true);
  job.mutable_result()->set_test_accuracy(-1);
  job.mutable_result()->set_test_loss(0.125);
  EXPECT_THAT(Summary(job), testing::HasSubstr("test loss      0.125 (averaged model)\n"));
  EXPECT_THAT(Summary(job), testing::Not(testing::HasSubstr("accuracy")));
}

}  // namespace
}  // namespace gg
