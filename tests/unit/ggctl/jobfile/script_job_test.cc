// SPDX-License-Identifier: Apache-2.0
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

JobFile ReadScriptFile(const std::string& spec, std::vector<Override> overrides = {}) {
  JobFileInput input = {
      "job.yaml",
      "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: a}\nspec:\n" + spec,
      "/jobs", "/here", std::move(overrides)};
  input.variables = [](const std::string& name) { return name == "RATE" ? "0.1" : ""; };
  return ParseJobFile(input);
}

JobFile ReadPrinted(const JobSpec& spec, std::vector<Override> overrides = {}) {
  return ParseJobFile({"x", JsonToYaml(JobFileDocument(spec)), "/", "/", std::move(overrides)});
}

TEST(ScriptJobFile, WordsStayAsTypedAndReadBack) {
  const JobFile file = ReadScriptFile(
      "  script:\n    command: [python, t.py, --n, 010, 1.50, yes, '', $RATE, $$HOME]\n"
      "    directory: src\n    env: {DEBUG: 1}\n");
  ASSERT_THAT(file.errors, IsEmpty());
  EXPECT_THAT(file.warnings, IsEmpty());
  EXPECT_THAT(file.spec.script.command,
              ElementsAre("python", "t.py", "--n", "010", "1.50", "yes", "", "0.1", "$HOME"));
  EXPECT_EQ(file.spec.script.directory, "/jobs/src");
  const JobFile again = ReadPrinted(file.spec);
  EXPECT_THAT(again.errors, IsEmpty());
  EXPECT_THAT(again.warnings, IsEmpty());
  EXPECT_EQ(again.spec, file.spec);
}

TEST(ScriptJobFile, EachKindOfJobPrintsOnlyItsFields) {
  const auto spec = SpecToJson(ReadScriptFile("  script: {command: python t.py}\n").spec)["spec"];
  EXPECT_EQ(spec["script"]["command"].dump(), R"(["python","t.py"])");
  EXPECT_EQ(spec["model"].dump(), R"({"output":"","upload":true})");
  EXPECT_EQ(spec["train"].dump(), R"({"seed":1})");
  EXPECT_FALSE(spec.contains("data"));
  EXPECT_FALSE(SpecToJson(JobSpec())["spec"].contains("script"));
}

TEST(ScriptJobFile, DefaultsFillOnlyWhatIsNotWritten) {
  const std::vector<Override> command = {{"script.command=[python, t.py]", "--set"}};
  EXPECT_EQ(ReadScriptFile("", command).spec.exchange.overlap, "step");
  const JobFile file = ReadScriptFile(
      "  exchange: {overlap: layerwise}\n  workers: {start_timeout_seconds: 60}\n", command);
  ASSERT_THAT(file.errors, IsEmpty());
  EXPECT_EQ(file.spec.exchange.overlap, "layerwise");
  EXPECT_EQ(file.spec.workers.start_timeout_seconds, 60);
}

TEST(ScriptJobFile, APrintedJobTakesAnotherAlgorithm) {
  for (const auto& [from, to] : {std::pair("allreduce", "sgp"), std::pair("sgp", "allreduce")}) {
    const std::string set = "exchange.algorithm=";
    const JobSpec spec = ReadScriptFile("  script: {command: t}\n", {{set + from, "--set"}}).spec;
    const JobFile file = ReadPrinted(spec, {{set + to, "--set"}});
    EXPECT_THAT(file.errors, IsEmpty());
    EXPECT_THAT(file.warnings, IsEmpty());
    EXPECT_EQ(file.spec, ReadScriptFile("  script: {command: t}\n", {{set + to, "--set"}}).spec);
  }
}

TEST(ScriptJobFile, ADdpJobAllReducesWhateverItsExchangeSays) {
  const std::string ddp = "  script: {command: t, ddp: true}\n";
  const JobFile plain = ReadScriptFile(ddp + "  exchange: {collective_seconds: 5}\n");
  EXPECT_EQ(plain.spec.exchange.algorithm, "allreduce");
  EXPECT_THAT(plain.warnings, IsEmpty());
  for (const std::string setting : {"algorithm: sign-mean", "algorithm: sgp", "encoding: int8"}) {
    const JobFile file = ReadScriptFile(ddp + "  exchange: {" + setting + "}\n");
    EXPECT_THAT(file.errors, IsEmpty());
    EXPECT_EQ(file.spec.exchange.algorithm, "allreduce");
    ASSERT_EQ(file.warnings.size(), 1u) << setting;
    EXPECT_EQ(file.warnings[0].message, "has no effect with spec.script.ddp");
  }
}

JobFile ReadCommandLines(const std::string& style, const std::string& lines) {
  return ReadScriptFile("  script:\n    command: " + style +
                        absl::StrReplaceAll("\n" + lines, {{"\n", "\n      "}}) + "\n");
}

TEST(ScriptJobFile, ASecondCommandIsRefused) {
  for (const std::string lines :
       {"sh a\nsh b", "sh a\r\nsh b", "sh a\n\nsh b", "sh a --x\nA=1 sh b", "sh a \\\n\n\nsh b",
        "sh a \\ \nsh b", "sh 'a'\n--x\nsh b", "sh a\n# next\nsh b"}) {
    for (const char* style : {"|", ">-", "&anchor > # comment", ""})
      EXPECT_FALSE(ReadCommandLines(style, lines).ok()) << style << lines;
    EXPECT_FALSE(ReadScriptFile("", {{"script.command=" + lines, "--set"}}).ok()) << lines;
  }
  const JobFile doubtful = ReadCommandLines(">", "prepare\ntrain");
  EXPECT_TRUE(doubtful.ok());
  EXPECT_EQ(doubtful.warnings.size(), 1u);
}

TEST(ScriptJobFile, FurtherLinesMayHoldFlags) {
  for (const auto& [style, lines] :
       {std::pair("|", "sh a\n\n--x 1\ny=2"), std::pair(">", "sh a\n--x 1\ny=2"),
        std::pair("|", "sh \\\r\na\r\n'--x' \\\r\n1 y=2")}) {
    const JobFile file = ReadCommandLines(style, lines);
    EXPECT_THAT(file.errors, IsEmpty()) << lines;
    EXPECT_THAT(file.warnings, IsEmpty()) << lines;
    EXPECT_THAT(file.spec.script.command, ElementsAre("sh", "a", "--x", "1", "y=2"));
  }
}

TEST(ScriptJobFile, EachMistakeGivesOneErrorAtItsLine) {
  for (const auto& [text, message] :
       {std::pair("  train: {epochs: 5}\n  script: {command: t}\n", "is not used by a job with"),
        std::pair("  script: {command: []}\n", "must name a program"),
        std::pair("  script: {ddp: true, command: t > log}\n", "no shell runs the command"),
        std::pair("  script: {command: [python, null]}\n", "expected a word in the list")}) {
    const JobFile file = ReadScriptFile(text);
    ASSERT_EQ(file.errors.size(), 1u) << text;
    EXPECT_THAT(file.errors[0].message, HasSubstr(message));
    EXPECT_EQ(file.errors[0].position.line, 5) << text;
  }
}

}  // namespace
}  // namespace gg
