// SPDX-License-Identifier: Apache-2.0
// Script jobs on the command line, and their output.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "ggctl/client/script_console.h"
#include "ggctl/input/new_job.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/output/views/log_view.h"
#include "proto/codec/job_spec_codec.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

using ScriptVerbsTest = VerbsTest;

TEST_F(ScriptVerbsTest, SubmitPassesTheWordsAfterTheDashesUnchanged) {
  const std::vector<std::string> command = {
      "python", "src/Train_GPT.py", "--help", "--x=", "", "[1,2]", "$HOME", "--", "submit"};
  const Result result =
      gg::Ggctl(Joined({"--server", server_, "submit", "--workers", "3", "--"}, command));
  ASSERT_EQ(result.code, 0) << result.err;
  const JobSpec spec = FromProto(fake_.submits().at(0).spec());
  EXPECT_EQ(spec.name, "train-gpt");
  EXPECT_EQ(spec.script.command, command);
  EXPECT_EQ(spec.script.directory, "");
  EXPECT_EQ(spec.workers.min, 3);
  EXPECT_EQ(spec.exchange.overlap, "step");
}

TEST_F(ScriptVerbsTest, DiffShowsLoggedNumbers) {
  for (const char* name : {"one", "two"}) {
    gossipgrad::v1::Job job = FinishedJob(name);
    job.mutable_spec()->mutable_script()->add_command(name);
    (*job.mutable_result()->mutable_logged())["bleu"] = 0.25;
    fake_.AddJob(job);
  }
  ASSERT_EQ(Ggctl({"diff", "one", "two"}), 0) << err();
  EXPECT_THAT(out(), HasSubstr("spec.script.command"));
  EXPECT_THAT(out(), HasSubstr("status.result.logged.bleu"));
}

TEST(ScriptCommandTest, MistakesAreFoundBeforeAnythingStarts) {
  const std::vector<std::string> run = {"local", "run"};
  ExpectRefused(run, {{"sh", "t.sh"}, "a script's command goes after --"});
  ExpectRefused(run, {{"--", "no-such-program"}, "cannot find an executable"});
  ExpectRefused(run, {{"--", "no-such.py"}, "name the interpreter: python no-such.py"});
  ExpectRefused(run, {{"--set", "script.directory=/nowhere", "--", "sh"}, "is not a directory"});
  ExpectRefused(run, {{"--set", "script.command=a", "--", "sh"}, "both set the command"});
  ExpectRefused(run, {{"--set", "train.epochs=5", "--", "sh"}, "not used by a job with a script"});
  ExpectRefused({"compare"}, {{"--algorithms", "sgp,reduce-scatter", "--", "sh"},
                              "a script cannot use reduce-scatter"});
  // The default list passes every check but the last.
  ExpectRefused({"compare"}, {{"--bin-dir", "/nowhere", "--", "sh"}, "cannot find gg-coordinator"});
  ExpectRefused({"init"}, {{"--out", "-", "--model", "mlp", "--", "sh"}, "its own model and data"});
}

TEST(ScriptCommandTest, InitWritesAFileThatReadsBack) {
  const std::vector<std::string> command = {"python3", "-m", "pkg.train", "3", "a, $b"};
  const JobFile file =
      ParseJobFile({"x", OutputOf(Joined({"init", "--out", "-", "--"}, command)), "/", "/", {}});
  ASSERT_TRUE(file.ok()) << file.text;
  EXPECT_EQ(file.spec.name, "pkg-train");
  EXPECT_EQ(file.spec.script.command, command);
  EXPECT_EQ(NameOfScript({"/opt/bin/Trainer"}), "trainer");
  EXPECT_EQ(NameOfScript({"python", "_.py"}), "script");
}

TEST(ScriptLogTest, ALineIsPlainTextAfterTheWorkersName) {
  WorkerLine line = {"worker-0", {}};
  line.line.set_level("info");
  line.line.set_message("10%\r\x1b[1;32m\"done\"\x1b[0m\x07\r");
  (*line.line.mutable_fields())["stream"] = "stderr";
  (*line.line.mutable_fields())["job"] = "train";
  std::ostringstream out;
  LogView({.names = true}, &out).Show(line);
  EXPECT_EQ(out.str(), "worker-0 | \"done\"?\n");
}

class ScriptConsoleTest : public ::testing::Test {
 protected:
  void TearDown() override {
    for (const int worker : {0, 1}) std::filesystem::remove(Log(worker));
  }
  static std::string Log(int worker) {
    return absl::StrCat(::testing::TempDir(), "/gg-script-", getpid(), "-", worker, ".log");
  }
  static void Write(int worker, const std::string& text) {
    std::ofstream(Log(worker), std::ios::app) << text;
  }
  static void Print(int worker, const char* stream, const char* text) {
    Write(worker, nlohmann::json({{"message", text}, {"stream", stream}}).dump() + "\n");
  }
  ScriptConsole Open(ScriptConsole::Mode mode) {
    ScriptConsole output(mode, &out_, &err_);
    for (const int worker : {0, 1}) {
      Write(worker, "not JSON\n{\"message\": \"registered\"}\n");
      output.AddWorker(absl::StrCat("worker-", worker), Log(worker));
    }
    return output;
  }

  gossipgrad::v1::Job job_ = RunningJob("train");
  std::ostringstream out_, err_;
};

TEST_F(ScriptConsoleTest, FollowsTheLowestRankAlive) {
  ScriptConsole output = Open(ScriptConsole::Mode::kFirst);
  Print(0, "stdout", "a0");
  Print(1, "stdout", "a1");
  Write(0, "{\"message\": \"b");
  output.Show({});
  EXPECT_EQ(out_.str(), "");
  output.Show(job_);
  Write(0, "0\", \"stream\": \"stdout\"}\n");
  job_.mutable_workers(0)->set_state("lost");
  output.Show(job_);
  Print(1, "stdout", "c1");
  output.ShowRest(job_);
  EXPECT_EQ(out_.str(), "a0\nb0\nc1\n");
  EXPECT_EQ(err_.str(), "showing the output of worker-1\n");
}

TEST_F(ScriptConsoleTest, AllHaveTheirNames) {
  ScriptConsole output = Open(ScriptConsole::Mode::kAll);
  Print(0, "stdout", "a0");
  Print(1, "stderr", "a1");
  output.ShowRest(job_);
  EXPECT_EQ(out_.str(), "worker-0 | a0\n");
  EXPECT_EQ(err_.str(), "worker-1 | a1\n");
}

TEST_F(ScriptConsoleTest, AFailureShowsTheTracebackOfItsWorker) {
  ScriptConsole output = Open(ScriptConsole::Mode::kNone);
  Print(0, "stderr", "innocent");
  Print(1, "stderr", "ValueError: bad");
  job_.set_state(gossipgrad::v1::JOB_STATE_FAILED);
  job_.set_reason("worker-1: ValueError: bad");
  output.ShowRest(job_);
  output.ShowFailures(job_);
  EXPECT_EQ(err_.str(),
            "last lines of the script's standard error on worker-1:\n  | ValueError: bad\n");
}

}  // namespace
}  // namespace gg
