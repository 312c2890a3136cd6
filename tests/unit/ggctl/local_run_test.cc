// SPDX-License-Identifier: Apache-2.0
// `ggctl local run` with daemons that misbehave on order.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "ggctl/client/local_run.h"
#include "ggctl/cluster/local_cluster.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/jobfile/environment.h"
#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

class LocalRunTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "gg-local-run-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
    for (const char* name : {"gg-coordinator", "gg-worker"}) {
      std::filesystem::create_symlink(GG_FAKE_DAEMON, folder_ / name);
    }
    std::filesystem::create_directory(folder_ / "tmp");
    const char* old = getenv("TMPDIR");
    if (old != nullptr) old_temp_ = old;
    setenv("TMPDIR", (folder_ / "tmp").c_str(), 1);
    setenv("GG_FAKE_PIDS", (folder_ / "pids").c_str(), 1);
    setenv("GG_FAKE_SCENARIO", "hold", 1);
    setenv("GG_FAKE_WORKER", "", 1);
  }
  void TearDown() override {
    // Whatever the outcome: no process and no file is left.
    for (const pid_t pid : Pids()) EXPECT_NE(kill(pid, 0), 0) << "process " << pid << " is left";
    EXPECT_TRUE(std::filesystem::is_empty(folder_ / "tmp"));
    std::filesystem::remove_all(folder_);
    if (old_temp_.empty()) {
      unsetenv("TMPDIR");
    } else {
      setenv("TMPDIR", old_temp_.c_str(), 1);
    }
  }

  std::vector<pid_t> Pids() const {
    std::vector<pid_t> pids;
    std::ifstream in(folder_ / "pids");
    for (pid_t pid = 0; in >> pid;) pids.push_back(pid);
    return pids;
  }

  int Ggctl(std::vector<std::string> more = {}) {
    std::vector<std::string> arguments = {
        "local",     "run",  "-f",        GG_TESTDATA "/synthetic.yaml",
        "--workers", "2",    "--bin-dir", folder_.string(),
        "--color",   "never"};
    arguments.insert(arguments.end(), more.begin(), more.end());
    result_ = gg::Ggctl(arguments);
    return result_.code;
  }

  int Compare(std::vector<std::string> more = {}, const char* form = "json") {
    std::vector<std::string> arguments = {"compare",
                                          "-f",
                                          GG_TESTDATA "/synthetic.yaml",
                                          "--algorithms",
                                          "gossip-grad,none",
                                          "--workers",
                                          "2",
                                          "--bin-dir",
                                          folder_.string(),
                                          "--color",
                                          "never",
                                          "-o",
                                          form};
    arguments.insert(arguments.end(), more.begin(), more.end());
    result_ = gg::Ggctl(arguments);
    return result_.code;
  }

  // The CUDA_VISIBLE_DEVICES of two workers. Not through the command line, which needs a driver.
  std::vector<std::string> GpusOfWorkers(const char* visible) {
    setenv("GG_FAKE_SCENARIO", "succeed", 1);
    setenv("CUDA_VISIBLE_DEVICES", visible, 1);
    std::ostringstream said;
    Session session;
    session.out = session.err = &said;
    JobSpec spec;
    spec.workers.min = spec.workers.max = 2;
    spec.workers.device = "cuda";
    LocalRunOptions options;
    options.bin_folder = folder_.string();
    EXPECT_EQ(LocalRun(session, spec, options), ExitCode::kOk) << said.str();
    unsetenv("CUDA_VISIBLE_DEVICES");
    result_.err = said.str();
    std::vector<std::string> gpus(2);
    std::ifstream(folder_ / "pids.worker-0") >> gpus[0];
    std::ifstream(folder_ / "pids.worker-1") >> gpus[1];
    return gpus;
  }

  std::filesystem::path folder_;
  std::string old_temp_;
  Result result_ = {};  // of the last call
};

TEST_F(LocalRunTest, PrintsTheOutcomeAsOneObject) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  ASSERT_EQ(Ggctl({"-o", "json"}), 0) << result_.err;
  const auto json = nlohmann::json::parse(result_.out);
  EXPECT_EQ(json["state"], "Succeeded");
  EXPECT_EQ(json["workers"], 2);
  EXPECT_EQ(json["steps"], 938);
  EXPECT_EQ(json["epochs"], 10);
  EXPECT_EQ(json["test_accuracy"], 0.9034);
  EXPECT_EQ(json["replica_accuracy"], (std::vector<double>{0.9012, 0.9021}));
  EXPECT_EQ(json["train_loss"], (std::vector<double>{0.6, 0.2125}));
  EXPECT_EQ(json["model_checksum"], "0123456789abcdef");
  for (const char* key :
       {"samples_per_second", "sent_bytes_per_step", "messages_per_step", "comm_wait_ratio",
        "consensus_distance", "skipped_exchanges", "train_seconds", "wall_seconds",
        "exchange_wait_seconds", "ring_wait_seconds", "ring_wait_ratio", "ring_sent_bytes_per_step",
        "ring_messages_per_step"}) {
    EXPECT_TRUE(json[key].is_number()) << key;
  }
  EXPECT_EQ(Pids().size(), 3u);
}

TEST_F(LocalRunTest, AScriptNeedsNoJobFileAndLeavesNoProcess) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  result_ = gg::Ggctl({"local", "run", "--workers", "2", "--bin-dir", folder_.string(), "-o",
                       "json", "--script-output", "all", "--", "sh", "train.sh"});
  ASSERT_EQ(result_.code, 0) << result_.err;
  EXPECT_EQ(nlohmann::json::parse(result_.out)["state"], "Succeeded");
  EXPECT_THAT(result_.err, HasSubstr("worker-1 | local rank 1\n"));
  std::ifstream orphans(folder_ / "pids.orphans");
  int count = 0;
  for (pid_t pid = 0; orphans >> pid; ++count) EXPECT_NE(kill(pid, 0), 0) << pid << " is left";
  EXPECT_EQ(count, 2);
}

TEST_F(LocalRunTest, EachWorkerGetsAGpuOfItsOwn) {
  EXPECT_THAT(GpusOfWorkers("4,MIG-b,1"), ElementsAre("4", "MIG-b"));
  EXPECT_THAT(result_.err, Not(HasSubstr("workers share")));
}

TEST_F(LocalRunTest, WorkersThatShareAGpuAreToldOf) {
  EXPECT_THAT(GpusOfWorkers("GPU-a"), ElementsAre("GPU-a", "GPU-a"));
  EXPECT_THAT(result_.err, HasSubstr("2 workers share 1 GPU,"));
}

TEST_F(LocalRunTest, PrintsAShortTable) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  ASSERT_EQ(Ggctl(), 0) << result_.err;
  EXPECT_THAT(result_.out, HasSubstr("test accuracy  90.34% (averaged model)"));
}

TEST_F(LocalRunTest, ABadJobFileStartsNothing) {
  EXPECT_EQ(Ggctl({"--set", "train.epochs=0"}), 2);
  EXPECT_THAT(Pids(), IsEmpty());
}

TEST_F(LocalRunTest, DamagedDataEndsWithTwo) {
  setenv("GG_FAKE_SCENARIO", "bad data", 1);
  EXPECT_EQ(Ggctl({"-o", "json"}), 2);
  EXPECT_THAT(result_.err, HasSubstr("train-labels-idx1-ubyte: bad magic"));
  EXPECT_EQ(nlohmann::json::parse(result_.out)["state"], "Failed");
}

TEST_F(LocalRunTest, AKilledWorkerIsToldOfAndTheOthersFinish) {
  setenv("GG_FAKE_SCENARIO", "outlive", 1);
  setenv("GG_FAKE_WORKER", "killed", 1);
  ASSERT_EQ(Ggctl({"-o", "json"}), 0) << result_.err;
  EXPECT_THAT(result_.err, ContainsRegex("warning: worker-1 \\(pid [0-9]+\\) was killed by signal "
                                         "9 \\(Killed\\): the others continue"));
  const auto json = nlohmann::json::parse(result_.out);
  EXPECT_EQ(json["state"], "Succeeded");
  EXPECT_EQ(json["culprit"], "");
  ASSERT_EQ(json["lost_workers"].size(), 1u);
  EXPECT_EQ(json["lost_workers"][0]["name"], "worker-1");
  EXPECT_EQ(json["lost_workers"][0]["reason"], "no heartbeat for 5.1 s");
  ASSERT_EQ(Ggctl(), 0) << result_.err;
  EXPECT_THAT(result_.out, ContainsRegex("without +worker-1: no heartbeat for 5.1 s"));
}

TEST_F(LocalRunTest, AJobThatNeedsMoreWorkersThanAreLeftFails) {
  setenv("GG_FAKE_WORKER", "killed", 1);
  EXPECT_EQ(Ggctl({"--set", "workers.min_left=2"}), 8);
  EXPECT_THAT(result_.err, ContainsRegex("failed: worker-1 \\(pid [0-9]+\\) was killed"));
}

TEST_F(LocalRunTest, AKilledWorkerOfAJobThatNeedsItIsNamedWithItsLastWords) {
  setenv("GG_FAKE_WORKER", "killed", 1);
  EXPECT_EQ(Ggctl({"-o", "json", "--set", "workers.lost=fail"}), 8);
  EXPECT_THAT(result_.err,
              ContainsRegex("worker-1 \\(pid [0-9]+\\) was killed by signal 9 \\(Killed\\)"));
  EXPECT_THAT(result_.err, HasSubstr("  | worker-1 speaks"));
  EXPECT_THAT(nlohmann::json::parse(result_.out)["culprit"].get<std::string>(),
              HasSubstr("worker-1"));
}

TEST_F(LocalRunTest, AWorkerThatExitsIsNamedWithItsCode) {
  setenv("GG_FAKE_WORKER", "exit", 1);
  EXPECT_EQ(Ggctl({"--set", "workers.lost=fail"}), 8);
  EXPECT_THAT(result_.err, ContainsRegex("worker-1 \\(pid [0-9]+\\) exited with code 78"));
}

TEST_F(LocalRunTest, AKilledCoordinatorEndsWithUnavailable) {
  setenv("GG_FAKE_SCENARIO", "die", 1);
  EXPECT_EQ(Ggctl(), 7);
  EXPECT_THAT(result_.err,
              ContainsRegex("the coordinator \\(pid [0-9]+\\) was killed by signal 9"));
}

TEST_F(LocalRunTest, AFrozenCoordinatorIsReportedAndKilled) {
  setenv("GG_FAKE_SCENARIO", "freeze", 1);
  EXPECT_EQ(Ggctl({"-o", "json"}), 7);
  EXPECT_THAT(result_.err, ContainsRegex("the coordinator \\(pid [0-9]+\\) does not answer"));
  EXPECT_THAT(nlohmann::json::parse(result_.out)["culprit"].get<std::string>(),
              HasSubstr("does not answer"));
}

TEST_F(LocalRunTest, ABusyCoordinatorIsNotTakenForAFrozenOne) {
  setenv("GG_FAKE_SCENARIO", "busy", 1);
  EXPECT_EQ(Ggctl(), 0) << result_.err;
}

TEST_F(LocalRunTest, ACoordinatorToldToEndIsTheCulprit) {
  setenv("GG_FAKE_SCENARIO", "terminated", 1);
  EXPECT_EQ(Ggctl(), 7);
  EXPECT_THAT(result_.err, ContainsRegex("the coordinator \\(pid [0-9]+\\) exited with code 0"));
  EXPECT_THAT(result_.err, Not(HasSubstr("CANCELLED")));
}

TEST_F(LocalRunTest, AQuitSignalStopsEverything) {
  setenv("GG_FAKE_SCENARIO", "quit", 1);
  EXPECT_EQ(Ggctl(), 130);
}

TEST_F(LocalRunTest, TheNumberOfWorkersIsGivenInOnePlace) {
  EXPECT_EQ(Ggctl({"--set", "workers.max=3"}), 2);
  EXPECT_THAT(result_.err, HasSubstr("both set the number of workers"));
  EXPECT_THAT(Pids(), IsEmpty());
}

TEST_F(LocalRunTest, ACoordinatorThatDoesNotStartIsShown) {
  setenv("GG_FAKE_SCENARIO", "no start", 1);
  EXPECT_EQ(Ggctl(), 7);
  EXPECT_THAT(result_.err, HasSubstr("exited with code 70"));
  EXPECT_THAT(result_.err, HasSubstr("  | cannot open the store"));
}

TEST_F(LocalRunTest, ARefusedJobStopsEverything) {
  setenv("GG_FAKE_SCENARIO", "refuse", 1);
  EXPECT_EQ(Ggctl(), 2);
  EXPECT_THAT(result_.err, HasSubstr("not this one"));
}

TEST_F(LocalRunTest, CtrlCStopsEverything) {
  setenv("GG_FAKE_SCENARIO", "interrupt", 1);
  EXPECT_EQ(Ggctl({"-o", "json"}), 130);
  EXPECT_EQ(nlohmann::json::parse(result_.out)["state"], "Cancelled");
}

TEST_F(LocalRunTest, HowToGoOnCanBeCopiedIntoAShell) {
  setenv("GG_FAKE_SCENARIO", "interrupt", 1);
  for (const char* name : {"plain", "it's my $HOME"}) {
    const std::string folder = (folder_ / name).string();
    // The fake has one id for the job that it accepts, and another for the one that it shows.
    const std::string run = folder + "/synthetic-j-";
    for (const char* id : {"1", "fashion-mlp"})
      std::filesystem::create_directories(run + id + "/checkpoint-000001-view-1");
    EXPECT_EQ(Ggctl({"--set", "checkpoint.folder=" + EscapeVariables(folder)}), 130);
    const size_t at = result_.err.find("--set ");
    ASSERT_NE(at, std::string::npos) << result_.err;
    const std::string word = result_.err.substr(at + 6, result_.err.find('\n', at) - at - 6);
    EXPECT_EQ(word.front() == '\'', folder.find(' ') != std::string::npos) << word;
    // What a shell makes of it.
    const std::string out = (folder_ / "word").string();
    ASSERT_EQ(system(("printf %s " + word + " > " + out).c_str()), 0);
    std::ifstream in(out);
    const std::string read{std::istreambuf_iterator<char>(in), {}};
    EXPECT_THAT(read, StartsWith("checkpoint.resume_from=" + EscapeVariables(run)));
  }
}

TEST_F(LocalRunTest, ProcessesThatIgnoreTheRequestToEndAreKilled) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  setenv("GG_FAKE_WORKER", "deaf", 1);
  EXPECT_EQ(Ggctl(), 0) << result_.err;
}

TEST_F(LocalRunTest, MissingProgramsAreNamed) {
  std::filesystem::remove(folder_ / "gg-worker");
  EXPECT_EQ(Ggctl(), 2);
  EXPECT_THAT(result_.err, HasSubstr("cannot find gg-worker in " + folder_.string()));
  EXPECT_THAT(Pids(), IsEmpty());
}

// A wrong --bin-dir was met by every run of a comparison, one after the other, with a code that says nothing.
TEST_F(LocalRunTest, AComparisonLooksForItsProgramsOnce) {
  std::filesystem::remove(folder_ / "gg-worker");
  EXPECT_EQ(Compare({"--out", (folder_ / "result.json").string()}), 2);
  EXPECT_EQ(result_.out, "");
  EXPECT_THAT(result_.err, HasSubstr("cannot find gg-worker in " + folder_.string()));
  EXPECT_THAT(result_.err, Not(HasSubstr("run 1")));
  EXPECT_FALSE(std::filesystem::exists(folder_ / "result.json"));
}

TEST_F(LocalRunTest, AFileThatCannotBeWrittenIsFoundBeforeAnythingRuns) {
  EXPECT_EQ(Compare({"--out", "/nowhere/at/all"}), 2);
  EXPECT_THAT(result_.err, HasSubstr("--out: /nowhere/at/all: cannot be written"));
  EXPECT_THAT(Pids(), IsEmpty());
}

// Files went to /tmp instead, which the user had reasons not to name.
TEST_F(LocalRunTest, ATemporaryFolderThatIsNoneIsAnErrorThatNamesTheVariable) {
  std::ofstream(folder_ / "file") << "no folder";
  for (const char* name : {"missing", "file"}) {
    const std::string path = (folder_ / name).string();
    setenv("TMPDIR", path.c_str(), 1);
    const std::string said = "error: TMPDIR names " + path + ", which is not a directory";
    EXPECT_EQ(Ggctl({"-o", "json"}), 2);
    EXPECT_THAT(result_.err, HasSubstr(said));
    EXPECT_EQ(result_.out, "");
    EXPECT_EQ(Compare(), 2);
    EXPECT_THAT(result_.err, HasSubstr(said));
    EXPECT_THAT(result_.err, Not(HasSubstr("run 1")));
    EXPECT_EQ(result_.out, "");
  }
  EXPECT_THAT(Pids(), IsEmpty());
}

// It was found where the first run began, with code 1. Nobody can make a folder in /proc, root neither.
TEST_F(LocalRunTest, ATemporaryFolderThatTakesNothingIsAnErrorOfTheCommandLine) {
  setenv("TMPDIR", "/proc", 1);
  const std::string said = "error: cannot make a folder in /proc: ";
  for (const bool compare : {false, true}) {
    EXPECT_EQ(compare ? Compare() : Ggctl({"-o", "json"}), 2);
    EXPECT_THAT(result_.err, HasSubstr(said));
    EXPECT_THAT(result_.err, HasSubstr("; set TMPDIR to "));
    EXPECT_THAT(result_.err, Not(HasSubstr("run 1")));
    EXPECT_EQ(result_.out, "");
  }
  EXPECT_THAT(Pids(), IsEmpty());
}

TEST_F(LocalRunTest, LogsAreKeptOnRequest) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  EXPECT_EQ(Ggctl({"--log-dir", (folder_ / "logs").string()}), 0);
  EXPECT_THAT(LogTail((folder_ / "logs/worker-1.log").string(), 5),
              ::testing::ElementsAre("worker-1 speaks"));
}

TEST_F(LocalRunTest, FoldersOfKilledRunsAreRemovedAndNoOthers) {
  const std::string parent = (folder_ / "tmp").string();
  const auto exists = [](const std::string& path) { return std::filesystem::exists(path); };
  auto living = TempFolder::Make(parent);
  auto kept = TempFolder::Make(parent);
  ASSERT_TRUE(living.ok() && kept.ok());
  const std::string kept_path = (*kept)->path();
  (*kept)->Keep();
  kept->reset();
  // A copy: without the lock that the owner holds, as after its death.
  const std::string left = parent + "/ggctl-killed";
  std::filesystem::copy((*living)->path(), left, std::filesystem::copy_options::recursive);
  std::ofstream(left + "/store.db") << "data";
  // What only looks like one: without a lock file, a link to an abandoned one, another name.
  const std::string no_lock = parent + "/ggctl-abcdef", link = parent + "/ggctl-linked";
  const std::string other = parent + "/ggctl-keep-this";
  std::filesystem::create_directory(no_lock);
  std::filesystem::create_directory(other);
  std::ofstream(other + "/lock") << "";
  std::filesystem::create_directory_symlink(other, link);

  EXPECT_EQ(TempFolder::RemoveAbandoned(parent), 1);
  EXPECT_FALSE(exists(left));
  for (const std::string& path : {(*living)->path(), kept_path, no_lock, link, other + "/lock"})
    EXPECT_TRUE(exists(path)) << path;
  for (const std::string& path : {kept_path, no_lock, link, other})
    std::filesystem::remove_all(path);
}

TEST_F(LocalRunTest, AnAbandonedFolderGoesWithTheNextRun) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  const std::string abandoned = (folder_ / "tmp" / "ggctl-killed").string();
  std::filesystem::create_directory(abandoned);
  std::ofstream(abandoned + "/lock") << "";
  EXPECT_EQ(Ggctl(), 0) << result_.err;
  EXPECT_FALSE(std::filesystem::exists(abandoned));
}

TEST_F(LocalRunTest, CompareRunsEveryMethodWithEverySeed) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  const std::string file = (folder_ / "result.json").string();
  ASSERT_EQ(Compare({"--seeds", "2", "--out", file}), 0) << result_.err;
  EXPECT_EQ(result_.out, "");
  EXPECT_THAT(result_.err, HasSubstr("run 4 of 4: none, seed 2"));
  std::ifstream in(file);
  const auto json = nlohmann::json::parse(in);
  ASSERT_EQ(json["results"].size(), 4u);
  EXPECT_EQ(json["results"][1]["label"], "none");
  EXPECT_EQ(json["results"][2]["seed"], 2);
  EXPECT_EQ(json["summary"][0]["test_accuracy"]["count"], 2);
}

TEST_F(LocalRunTest, CompareGoesOnAfterARunThatFailed) {
  setenv("GG_FAKE_WORKER", "killed", 1);
  EXPECT_EQ(Compare({"--set", "workers.lost=fail"}), 8);
  const auto json = nlohmann::json::parse(result_.out);
  ASSERT_EQ(json["results"].size(), 2u);
  for (const auto& run : json["results"]) {
    EXPECT_EQ(run["state"], "Failed");
    EXPECT_THAT(run["reason"].get<std::string>(), HasSubstr("worker-1"));
  }
}

TEST_F(LocalRunTest, AComparisonWithoutResultsReplacesNone) {
  const std::string file = (folder_ / "result.json").string();
  std::ofstream(file) << "of yesterday";
  const auto content = [&] {
    std::ifstream in(file);
    return std::string(std::istreambuf_iterator<char>(in), {});
  };
  setenv("GG_FAKE_SCENARIO", "refuse", 1);
  EXPECT_EQ(Compare({"--out", file}), 2);
  EXPECT_EQ(content(), "of yesterday");
  EXPECT_EQ(nlohmann::json::parse(result_.out)["results"].size(), 2u);
  EXPECT_THAT(result_.err, HasSubstr("no run succeeded: " + file + " is left as it was"));
  // Where nothing was lost the failures are in the file, as asked.
  std::filesystem::remove(file);
  EXPECT_EQ(Compare({"--out", file}), 2);
  EXPECT_EQ(result_.out, "");
  EXPECT_EQ(nlohmann::json::parse(content())["results"].size(), 2u);
}

TEST_F(LocalRunTest, CompareGivesTheWorkersTheirPlaces) {
  setenv("GG_FAKE_SCENARIO", "succeed", 1);
  setenv("GG_FAKE_PLACES", (folder_ / "places").c_str(), 1);
  EXPECT_EQ(Compare({"--topology", "rack=a,b"}), 0) << result_.err;
  unsetenv("GG_FAKE_PLACES");
  std::ifstream in(folder_ / "places");
  std::set<std::string> lines;
  for (std::string line; std::getline(in, line);) lines.insert(line);
  EXPECT_THAT(lines, ElementsAre("worker-0 rack=a", "worker-1 rack=b"));
}

TEST_F(LocalRunTest, CtrlCEndsAComparisonWithWhatThereIs) {
  setenv("GG_FAKE_SCENARIO", "interrupt", 1);
  EXPECT_EQ(Compare(), 130);
  const auto json = nlohmann::json::parse(result_.out);
  ASSERT_EQ(json["results"].size(), 1u);
  EXPECT_EQ(json["results"][0]["state"], "Cancelled");
  EXPECT_EQ(json["interrupted"], true);
  EXPECT_THAT(result_.err, HasSubstr("interrupted after 0 of 2 runs: partial results"));
}

TEST_F(LocalRunTest, CtrlCPutsNoPageOnStandardOutput) {
  setenv("GG_FAKE_SCENARIO", "interrupt", 1);
  EXPECT_EQ(Compare({}, "html"), 130);
  EXPECT_EQ(result_.out, "");
  EXPECT_THAT(result_.err, HasSubstr("interrupted after 0 of 2 runs: partial results"));
}

TEST(LogTail, ReadsNoMoreThanTheEnd) {
  const std::string path =
      (std::filesystem::temp_directory_path() / ("gg-tail-" + std::to_string(getpid()))).string();
  {
    std::ofstream out(path);
    for (int i = 0; i < 100000; ++i) out << "line " << i << "\n";
  }
  EXPECT_THAT(LogTail(path, 2), ::testing::ElementsAre("line 99998", "line 99999"));
  EXPECT_THAT(LogTail(path + ".not", 2), IsEmpty());
  std::filesystem::remove(path);
}

}  // namespace
}  // namespace gg
