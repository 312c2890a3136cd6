// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr char kEngineSection[] = "data: {format: synthetic}";
constexpr char kScriptSection[] = "script: {command: t}";

std::string TunedJobText(const std::string& exchange, const char* section = kEngineSection) {
  return "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: a}\n"
         "spec: {exchange: {" +
         exchange + "}, " + section + "}\n";
}

// Expects no error and no warning.
JobSpec ReadQuietly(const std::string& text, const std::vector<std::string>& sets = {}) {
  JobFileInput input = {"job.yaml", text, "/", "/", {}};
  for (const std::string& set : sets) input.overrides.push_back({set, "--set"});
  const JobFile file = ParseJobFile(input);
  for (const auto* problems : {&file.errors, &file.warnings}) {
    for (const Problem& problem : *problems)
      ADD_FAILURE() << FormatProblem(problem, file.text, false);
  }
  return file.spec;
}

std::vector<std::string> PinnedFields(const std::string& text,
                                      const std::vector<std::string>& sets = {}) {
  return ReadQuietly(text, sets).exchange.tune_except;
}

std::string DumpOf(const JobSpec& spec) {
  return JsonToYaml(JobFileDocument(spec));
}

TEST(TuneExcept, NamesWhatWasWrittenEvenAtItsDefault) {
  EXPECT_THAT(PinnedFields(TunedJobText("tune: auto")), IsEmpty());
  EXPECT_THAT(PinnedFields(TunedJobText("encoding: int8")), IsEmpty());
  EXPECT_THAT(PinnedFields(TunedJobText("tune: auto, encoding: fp32"), {"exchange.period=0"}),
              ElementsAre("encoding", "period"));
  EXPECT_THAT(
      PinnedFields(TunedJobText("tune: auto, tune_except: [period], period: 2, fragments: 1")),
      ElementsAre("period", "fragments"));
}

TEST(TuneExcept, TuneTakesBooleans) {
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: on")).exchange.tune, "auto");
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: true"), {"exchange.tune=off"}).exchange.tune, "none");
}

TEST(TuneExcept, AScriptIsTunedUnlessItSaysOtherwise) {
  const JobSpec spec = ReadQuietly(TunedJobText("", kScriptSection));
  EXPECT_EQ(spec.exchange.tune, "auto");
  EXPECT_THAT(spec.exchange.tune_except, IsEmpty());
  EXPECT_THAT(PinnedFields(TunedJobText("overlap: step", kScriptSection)), ElementsAre("overlap"));
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: none", kScriptSection)).exchange.tune, "none");
}

TEST(TuneExcept, ADumpReadsBackTheSame) {
  for (const char* section : {kEngineSection, kScriptSection}) {
    for (const char* exchange : {"tune: auto", "tune: none, encoding: int8", "algorithm: allreduce",
                                 "tune: auto, encoding: fp32, period: 2"}) {
      const JobSpec spec = ReadQuietly(TunedJobText(exchange, section));
      EXPECT_EQ(ReadQuietly(DumpOf(spec)), spec) << section << exchange;
      EXPECT_EQ(ReadQuietly(JsonToText(JobFileDocument(spec))), spec) << section << exchange;
    }
  }
}

TEST(TuneExcept, AChangeToADumpIsAChoice) {
  JobSpec spec = ReadQuietly(TunedJobText("tune: auto"));
  EXPECT_THAT(PinnedFields(DumpOf(spec), {"exchange.encoding=fp32"}), ElementsAre("encoding"));
  spec.exchange.period = 2;
  EXPECT_THAT(PinnedFields(DumpOf(spec)), ElementsAre("period"));
}

TEST(TuneExcept, ADumpOfAnEarlierReleaseIsQuietAndCanBeTuned) {
  auto dump =
      JobFileDocument(ReadQuietly(TunedJobText("encoding: bf16, adaptive_deadline: false")));
  auto& exchange = dump["spec"]["exchange"];
  for (const char* name : {"fragments", "tune", "tune_except", "outer_optimizer",
                           "outer_learning_rate", "outer_momentum"}) {
    ASSERT_EQ(exchange.erase(name), 1U) << name;
  }
  EXPECT_THAT(PinnedFields(JsonToYaml(dump), {"exchange.tune=auto"}), ElementsAre("encoding"));
  exchange["algorithm"] = "allreduce";
  EXPECT_FALSE(ReadQuietly(JsonToYaml(dump)).exchange.adaptive_deadline);
}

TEST(TuneExcept, AnOptionThatEndsTuningIsQuiet) {
  for (const char* set :
       {"exchange.algorithm=allreduce", "train.deterministic=true", "exchange.tune=none"}) {
    EXPECT_EQ(ReadQuietly(TunedJobText("tune: auto, encoding: bf16"), {set}).exchange.encoding,
              "bf16");
  }
}

}  // namespace
}  // namespace gg
