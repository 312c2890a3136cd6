// SPDX-License-Identifier: Apache-2.0
// `ggctl doctor --self-test`: verdicts on made-up results, and its options.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ggctl/self_test/part.h"
#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

PartVerdict JudgeTrainingWith(const nlohmann::ordered_json& change) {
  nlohmann::ordered_json run = {{"state", "Succeeded"},
                                {"train_loss", {1.8, 0.4, 0.2, 0.1}},
                                {"consensus_distance", 0.0},
                                {"parameter_norm", 34.0},
                                {"test_accuracy", 0.98}};
  run.update(change);
  return JudgeTraining({.exit_code = 0, .ending = "", .document = run});
}

TEST(SelfTestVerdictTest, ATrainingThatSucceededMustAlsoLearnAndAgree) {
  EXPECT_EQ(JudgeTrainingWith({{"steps", 32}}).result, PartResult::kPassed);
  const std::pair<nlohmann::ordered_json, const char*> faults[] = {
      {{{"train_loss", {1.8, 1.7, 1.7, 1.6}}}, "the loss did not halve"},
      {{{"train_loss", {1.8, 0.4, nullptr, nullptr}}}, "the loss did not halve"},
      {{{"consensus_distance", 0.9}}, "the replicas disagree"},
      {{{"consensus_distance", nullptr}}, "the replicas disagree"},
      {{{"test_accuracy", 0.1}}, "the model did not learn"}};
  for (const auto& [change, words] : faults) {
    const PartVerdict verdict = JudgeTrainingWith(change);
    EXPECT_EQ(verdict.result, PartResult::kFailed) << words;
    EXPECT_THAT(verdict.summary, testing::StartsWith(words));
  }
}

TEST(SelfTestVerdictTest, ACrashAfterAGoodResultFails) {
  const PartVerdict verdict =
      JudgeWorkerPart({.exit_code = -1, .ending = "killed", .document = {{"result", "passed"}}});
  EXPECT_EQ(verdict.result, PartResult::kFailed);
  EXPECT_EQ(verdict.summary, "killed");
}

TEST(SelfTestVerdictTest, RdmaPassesOnlyWithAMeasurement) {
  const auto judge = [](int code, const nlohmann::ordered_json& document) {
    return JudgeRdma({.exit_code = code, .ending = "", .document = document}).result;
  };
  const nlohmann::ordered_json measured = {{"test", {{"bytes_per_second", 1e10}}}};
  EXPECT_EQ(judge(0, measured), PartResult::kPassed);
  EXPECT_EQ(judge(1, measured), PartResult::kFailed);
  EXPECT_EQ(judge(0, nullptr), PartResult::kFailed);
  EXPECT_EQ(judge(78, nullptr), PartResult::kSkipped);
}

TEST(SelfTestOptionsTest, MistakesAreRefusedBeforeAnythingRuns) {
  ExpectRefused({"doctor"}, {{"--report", "x.json"}, "requires --self-test"});
  ExpectRefused({"doctor", "--self-test"}, {{"--part-timeout", "0"}, "more than 0s"});
  ExpectRefused({"doctor", "--self-test"}, {{"--report", "/nonexistent/x.json"}, "--report"});
}

TEST(VersionFlagTest, PrintsOneLine) {
  const auto result = Ggctl({"--version"});
  EXPECT_EQ(result.code, 0);
  EXPECT_THAT(result.out, testing::MatchesRegex("ggctl [0-9]+\\.[0-9]+\\.[0-9]+\n"));
}

}  // namespace
}  // namespace gg
