// SPDX-License-Identifier: Apache-2.0
// What is said of a job before anything runs, though the job file alone does not tell.
#include "ggctl/checks/job_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;
using ::testing::StartsWith;

class JobChecksTest : public ::testing::Test {
 protected:
  void SetUp() override {
    folder_ =
        std::filesystem::path(::testing::TempDir()) / ("gg-job-checks-" + std::to_string(getpid()));
    std::filesystem::create_directory(folder_);
    spec_.name = "job";
    spec_.data.format = "synthetic";
    spec_.workers.min = spec_.workers.max = 4;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  void Graph(const std::string& text) {
    std::ofstream(folder_ / "g.graph") << text;
    spec_.exchange.schedule = "graph";
    spec_.exchange.graph_file = (folder_ / "g.graph").string();
  }
  // The only error or warning, "path: message; suggestion".
  static std::string Only(const std::vector<FieldError>& found) {
    EXPECT_THAT(found, SizeIs(1)) << ToStatus(found);
    return found.empty() ? "" : ToString(found[0]);
  }
  Findings Elsewhere() { return CheckOnThisMachine({}, spec_); }
  Findings Here(std::vector<std::string> topology = {}) {
    return CheckOnThisMachine({.here = true, .topology = std::move(topology)}, spec_);
  }
  std::string Job(const std::string& exchange) {
    const std::string path = (folder_ / "job.yaml").string();
    std::ofstream(path) << "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: "
                           "job}\nspec:\n  data: {format: synthetic}\n  workers: {min: 4, max: "
                           "4}\n  exchange:\n"
                        << exchange;
    return path;
  }

  std::filesystem::path folder_;
  JobSpec spec_;
};

TEST_F(JobChecksTest, DataAreLookedForWhereTheWorkersRunHere) {
  spec_.data.format = "idx";
  spec_.data.path = (folder_ / "nothing").string();
  EXPECT_THAT(Only(Here().errors),
              StartsWith("spec.data.path: " + spec_.data.path + ": no such directory"));
  EXPECT_THAT(Elsewhere().errors, IsEmpty());
  spec_.data.path = folder_.string();
  EXPECT_THAT(Only(Here().errors), HasSubstr("train-images-idx3-ubyte"));
}

TEST_F(JobChecksTest, AMachineHoldsFewerWorkersThanACluster) {
  spec_.workers.min = spec_.workers.max = kMostWorkersHere;
  EXPECT_THAT(Here().errors, IsEmpty());
  spec_.workers.max = kMostWorkersHere + 1;
  EXPECT_THAT(Only(Here().errors), StartsWith("spec.workers.max: must be at most 256 when all"));
  EXPECT_THAT(Elsewhere().errors, IsEmpty());
}

TEST_F(JobChecksTest, AGraphThatFitsIsNothingToTalkAbout) {
  Graph("workers 4\n0-1 2-3\n0>2 2>1 1>3 3>0\n");
  for (const Findings& found : {Here(), Elsewhere()}) {
    EXPECT_THAT(found.errors, IsEmpty());
    EXPECT_THAT(found.warnings, IsEmpty());
  }
}

TEST_F(JobChecksTest, AMistakeInAGraphIsFoundByItsLine) {
  Graph("workers 4\n0-1 2-3\n0>2 4>1\n");
  for (const Findings& found : {Here(), Elsewhere()}) {
    EXPECT_THAT(Only(found.errors),
                StartsWith("spec.exchange.graph_file: " + spec_.exchange.graph_file +
                           ":3: worker 4 is not in 0 .. 3"));
  }
}

TEST_F(JobChecksTest, AGraphIsForTheWorkersOfTheJob) {
  Graph("workers 3\n0>1 1>2 2>0\n");
  EXPECT_THAT(Only(Here().errors), HasSubstr("is for 3 workers, but there are 4"));
  spec_.workers.min = 2;
  EXPECT_THAT(Only(Elsewhere().errors), HasSubstr("but the job may start with 2 to 4"));
  spec_.workers.max = 3;
  EXPECT_THAT(Here().errors, IsEmpty()) << "all workers are here";
  EXPECT_THAT(Only(Elsewhere().errors), HasSubstr("set spec.workers.min and max to 3"));
}

TEST_F(JobChecksTest, AGraphThatIsElsewhereIsNotLookedAt) {
  spec_.exchange.schedule = "graph";
  spec_.exchange.graph_file = (folder_ / "none").string();
  EXPECT_THAT(Only(Here().errors), HasSubstr("none: cannot be opened: No such file"));
  EXPECT_THAT(Elsewhere().errors, IsEmpty());
  EXPECT_THAT(Only(Elsewhere().warnings), HasSubstr("were not checked"));
  spec_.exchange.graph_file = folder_.string();
  EXPECT_THAT(Only(Elsewhere().errors), HasSubstr("is not a regular file"));
}

TEST_F(JobChecksTest, AStageThatMovesTheMeanIsWarnedOf) {
  Graph("workers 4\n0-1 2-3\n# half\n0>2 1-3\n2>0\n");
  EXPECT_THAT(Here().errors, IsEmpty());
  EXPECT_THAT(Only(Here().warnings),
              HasSubstr(":4: worker 0 sends and receives nothing in this stage"));
  spec_.exchange.algorithm = "sgp";
  EXPECT_THAT(Here().warnings, IsEmpty()) << "push-sum weighs the models";
}

TEST_F(JobChecksTest, AMethodWithoutASchedulesNeedsNoGraph) {
  spec_.exchange.schedule = "graph";
  spec_.exchange.graph_file = "/nonexistent";
  spec_.exchange.algorithm = "d-psgd";
  EXPECT_THAT(Here().errors, IsEmpty());
  spec_.exchange.schedule = "hierarchical";
  spec_.exchange.topology = "rack";
  EXPECT_THAT(Here().errors, IsEmpty());
}

TEST_F(JobChecksTest, GroupsAreFormedBeforeAnythingRuns) {
  spec_.exchange.schedule = "hierarchical";
  spec_.exchange.topology = "rack";
  EXPECT_THAT(Only(Here().errors),
              HasSubstr("spec.exchange.topology: schedule hierarchical groups the workers by the "
                        "label rack, which none of them has"));
  EXPECT_THAT(Only(Here({"rack=0,0,0,1"}).errors), HasSubstr("0 has 3, 1 has 1"));
  EXPECT_THAT(Here({"rack=0,1,0,1"}).errors, IsEmpty());
  EXPECT_THAT(Here({"rack=0,1,0,1"}).warnings, IsEmpty());
  EXPECT_THAT(Elsewhere().errors, IsEmpty()) << "the workers say it when they come";
}

TEST_F(JobChecksTest, OneGroupIsAnAllReduce) {
  spec_.exchange.schedule = "hierarchical";
  EXPECT_THAT(Only(Here().warnings),
              HasSubstr("spec.exchange.schedule: all 4 workers have the same label host: they are "
                        "one group, in which every step is an all-reduce"));
  EXPECT_THAT(Here({"host=a,b,a,b"}).warnings, IsEmpty());
  spec_.workers.min = spec_.workers.max = 1;
  EXPECT_THAT(Here().warnings, IsEmpty());
}

TEST_F(JobChecksTest, ValidateShowsThemAtTheField) {
  std::ofstream(folder_ / "g.graph") << "workers 4\n0>1 0>2\n";
  const Result bad = Ggctl(
      {"validate", "-f", Job("    schedule: graph\n    graph_file: g.graph\n"), "-o", "json"});
  EXPECT_EQ(bad.code, 2);
  EXPECT_THAT(bad.err, HasSubstr("job.yaml:9:17: error: spec.exchange.graph_file: "));
  const auto items = nlohmann::json::parse(bad.out)["items"];
  ASSERT_EQ(items.size(), 1u);
  EXPECT_EQ(items[0]["field"], "spec.exchange.graph_file");
  EXPECT_THAT(items[0]["message"].get<std::string>(),
              HasSubstr("g.graph:2: worker 0 sends to 1 and to 2 in one stage"));

  std::ofstream(folder_ / "g.graph") << "workers 4\n0>1\n1>2\n2>3\n3>0\n";
  const Result warned = Ggctl({"validate", "-f", (folder_ / "job.yaml").string()});
  EXPECT_EQ(warned.code, 0);
  EXPECT_THAT(warned.err, HasSubstr("warning: spec.exchange.graph_file: "));
  EXPECT_THAT(warned.err, HasSubstr("the mean of the models is not preserved"));
}

TEST_F(JobChecksTest, AJobThatIsWrongByItselfIsNotLookedAtFurther) {
  std::ofstream(folder_ / "g.graph") << "nonsense\n";
  const Result result =
      Ggctl({"validate", "-f",
             Job("    schedule: graph\n    graph_file: g.graph\n    encoding: topk\n")});
  EXPECT_EQ(result.code, 2);
  EXPECT_THAT(result.err, HasSubstr("topk"));
  EXPECT_THAT(result.err, Not(HasSubstr("nonsense")));
}

TEST_F(JobChecksTest, LocalRunAndCompareStartNothing) {
  std::ofstream(folder_ / "g.graph") << "workers 3\n0>1 1>2 2>0\n";
  const std::string job = Job("    schedule: graph\n    graph_file: g.graph\n");
  // No programs in that folder: whatever got further would say so.
  const std::string bin = (folder_ / "bin").string();
  for (const Result& result :
       {Ggctl({"local", "run", "-f", job, "--bin-dir", bin}),
        Ggctl({"compare", "-f", job, "--algorithms", "sgp", "--bin-dir", bin})}) {
    EXPECT_EQ(result.code, 2);
    EXPECT_THAT(result.err, HasSubstr("is for 3 workers, but there are 4"));
    EXPECT_THAT(result.err, Not(HasSubstr("gg-coordinator")));
  }
  const Result groups =
      Ggctl({"local", "run", "-f", job, "--bin-dir", bin, "--set", "exchange.schedule=hierarchical",
             "--set", "exchange.topology=rack", "--topology", "rack=0,0,0,1"});
  EXPECT_EQ(groups.code, 2);
  EXPECT_THAT(groups.err, HasSubstr("spec.exchange.topology: schedule hierarchical needs groups of "
                                    "equal size, but of the workers 0 has 3, 1 has 1"));
}

}  // namespace
}  // namespace gg
