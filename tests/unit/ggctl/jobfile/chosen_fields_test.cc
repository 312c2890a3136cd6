// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "core/spec/choices.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr char kEngineSection[] = "data: {format: synthetic}";
constexpr char kScriptSection[] = "script: {command: t}";
constexpr char kDdpSection[] = "script: {command: t, ddp: true}";

std::string TunedJobText(const std::string& exchange, const char* section = kEngineSection) {
  return "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: a}\n"
         "spec: {exchange: {" +
         exchange + "}, " + section + "}\n";
}

// Expects no error and no warning.
JobSpec ReadQuietly(const std::string& text, const std::vector<std::string>& sets = {}) {
  JobFileInput input = {"job.yaml", text, "", "", {}};
  for (const std::string& set : sets) input.overrides.push_back({set, "--set"});
  const JobFile file = ParseJobFile(input);
  for (const auto* problems : {&file.errors, &file.warnings}) {
    for (const Problem& problem : *problems)
      ADD_FAILURE() << FormatProblem(problem, file.text, false);
  }
  return file.spec;
}

std::set<std::string> PinnedFields(const std::string& text,
                                   const std::vector<std::string>& sets = {}) {
  return ReadQuietly(text, sets).exchange.fixed;
}

std::string DumpOf(const JobSpec& spec) {
  return JsonToYaml(JobFileDocument(spec));
}

TEST(ChosenFields, NamesWhatWasWrittenEvenAtItsDefault) {
  EXPECT_THAT(PinnedFields(TunedJobText("tune: auto")), IsEmpty());
  EXPECT_THAT(PinnedFields(TunedJobText("tune: auto, encoding: fp32"), {"exchange.period=0"}),
              ElementsAre("encoding", "period"));
  EXPECT_THAT(PinnedFields(TunedJobText("tune: auto, tuneExcept: [period], fragments: 1")),
              ElementsAre("fragments", "period"));
}

TEST(ChosenFields, TuneTakesBooleans) {
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: on")).exchange.tune, "auto");
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: true"), {"exchange.tune=off"}).exchange.tune, "none");
}

TEST(ChosenFields, AScriptIsTunedUnlessItSaysOtherwise) {
  const JobSpec spec = ReadQuietly(TunedJobText("", kScriptSection));
  EXPECT_EQ(spec.exchange.tune, "auto");
  EXPECT_THAT(spec.exchange.fixed, IsEmpty());
  EXPECT_THAT(PinnedFields(TunedJobText("overlap: step", kScriptSection)), ElementsAre("overlap"));
  EXPECT_EQ(ReadQuietly(TunedJobText("tune: none", kScriptSection)).exchange.tune, "none");
}

TEST(ChosenFields, ADumpReadsBackTheSame) {
  for (const char* section : {kEngineSection, kScriptSection}) {
    for (const char* exchange :
         {"tune: auto", "tune: none, encoding: int8", "algorithm: allreduce",
          "tune: auto, encoding: fp32, period: 2", "adaptive_deadline: true"}) {
      const JobSpec spec = ReadQuietly(TunedJobText(exchange, section));
      EXPECT_EQ(ReadQuietly(DumpOf(spec)), spec) << section << exchange;
      EXPECT_EQ(ReadQuietly(JsonToText(JobFileDocument(spec))), spec) << section << exchange;
    }
  }
}

TEST(ChosenFields, AChangeToADumpIsAChoice) {
  JobSpec spec = ReadQuietly(TunedJobText("tune: auto"));
  EXPECT_THAT(PinnedFields(DumpOf(spec), {"exchange.encoding=fp32"}), ElementsAre("encoding"));
  spec.exchange.period = 2;
  EXPECT_THAT(PinnedFields(DumpOf(spec)), ElementsAre("period"));
}

TEST(ChosenFields, ADumpGetsTheFilesThatItsJobWouldKeep) {
  const auto submitted = [](const std::string& text) {
    JobFileInput input = {"job.yaml", text, "/", "/", {}};
    input.keeps_in = "/kept";
    return ParseJobFile(input).spec;
  };
  for (const char* section :
       {"script: {command: t}", "script: {command: t}, checkpoint: {folder: ''}",
        "script: {command: t}, checkpoint: {every_epochs: 1}, model: {output: ''}"}) {
    const std::string text = TunedJobText("", section);
    EXPECT_EQ(submitted(DumpOf(submitted(text))), submitted(text)) << section;
    EXPECT_EQ(submitted(DumpOf(ParseJobFile({"job.yaml", text, "/", "/", {}}).spec)),
              submitted(text))
        << section;
  }
}

TEST(ChosenFields, SwitchesSayWhetherTheirFieldCountsAsSet) {
  const auto chosen = [](const char* section, const std::vector<std::string>& sets) {
    const JobSpec spec = ReadQuietly(TunedJobText("", section), sets);
    EXPECT_EQ(ReadQuietly(DumpOf(spec)), spec) << section;
    return ChosenFields(spec);
  };
  EXPECT_THAT(chosen("script: {command: t, use_job_seed: true}", {"script.stepGaps=on"}),
              ElementsAre("exchange.adaptive_deadline", "train.seed"));
  EXPECT_THAT(chosen(kScriptSection, {"train.seed=1"}), ElementsAre("train.seed"));
  EXPECT_THAT(chosen(kScriptSection, {"script.use_job_seed=false", "train.seed=1"}), IsEmpty());
  EXPECT_THAT(chosen(kDdpSection, {}), IsEmpty());
  EXPECT_THAT(chosen(kDdpSection, {"spec.script.use_step_timeout=true"}),
              ElementsAre("script.step_timeout_seconds"));
  constexpr char kSwitchedOff[] =
      "script: {command: t, ddp: true, step_timeout_seconds: 60, use_step_timeout: false}";
  EXPECT_THAT(chosen(kSwitchedOff, {}), IsEmpty());
  EXPECT_THAT(chosen(kSwitchedOff, {"script.step_timeout_seconds=1800"}),
              ElementsAre("script.step_timeout_seconds"));
}

TEST(ChosenFields, AWrongNameOrValueIsOneError) {
  for (const std::string& text :
       {TunedJobText("tune_except: [period, schedule]"), TunedJobText("tune_except: {a: b}"),
        TunedJobText("", "data: {format: synthetic}, chosen: [train.sed]"),
        TunedJobText("", "script: {command: t, step_gaps: maybe}"),
        TunedJobText("", "script: {command: t, step_gaps: true, stepGaps: true}")}) {
    const JobFile file = ParseJobFile({"job.yaml", text, "/", "/", {}});
    ASSERT_EQ(file.errors.size(), 1U) << text;
    EXPECT_EQ(file.errors[0].position.line, 4) << text;
  }
}

TEST(ChosenFields, WhatReleasesPrintedIsQuietAndFixesNothing) {
  for (const char* release : {"0.3.0", "0.4.0", "0.5.0", "0.6.0"}) {
    std::ifstream file(std::string(GG_RELEASES "/") + release + "/recorded.json");
    const auto jobs = nlohmann::ordered_json::parse(file)["jobs"];
    ASSERT_FALSE(jobs.empty());
    for (nlohmann::ordered_json job : jobs) {
      SCOPED_TRACE(release + job["metadata"].dump());
      job.erase("status");
      job["metadata"] = {{"name", "a"}};
      const JobSpec spec = ReadQuietly(JsonToYaml(job));
      EXPECT_THAT(spec.exchange.fixed, IsEmpty());
      EXPECT_FALSE(IsChosen(spec, "spec.train.seed"));
      EXPECT_FALSE(IsChosen(spec, "spec.exchange.adaptive_deadline"));
      EXPECT_FALSE(IsChosen(spec, "spec.script.step_timeout_seconds"));
    }
  }
}

TEST(ChosenFields, ADumpOfTheFirstReleaseIsQuietAndCanBeTuned) {
  auto dump =
      JobFileDocument(ReadQuietly(TunedJobText("encoding: bf16, adaptive_deadline: false")));
  ASSERT_EQ(dump["spec"].erase("chosen"), 1U);
  auto& exchange = dump["spec"]["exchange"];
  for (const char* name :
       {"fragments", "tune", "outer_optimizer", "outer_learning_rate", "outer_momentum"}) {
    ASSERT_EQ(exchange.erase(name), 1U) << name;
  }
  EXPECT_THAT(PinnedFields(JsonToYaml(dump), {"exchange.tune=auto"}), ElementsAre("encoding"));
  exchange["algorithm"] = "allreduce";
  EXPECT_FALSE(ReadQuietly(JsonToYaml(dump)).exchange.adaptive_deadline);
}

TEST(ChosenFields, AnOptionThatEndsTuningIsQuiet) {
  for (const char* set :
       {"exchange.algorithm=allreduce", "train.deterministic=true", "exchange.tune=none"}) {
    EXPECT_EQ(ReadQuietly(TunedJobText("tune: auto, encoding: bf16"), {set}).exchange.encoding,
              "bf16");
  }
}

}  // namespace
}  // namespace gg
