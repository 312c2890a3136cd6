// SPDX-License-Identifier: Apache-2.0
// `ggctl schedule explain`. No coordinator is asked.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/ggctl_result.h"
#include "tests/unit/ggctl/golden.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

const std::vector<std::string> kVerb = {"schedule", "explain"};

std::string ScheduleGolden(const std::vector<std::string>& arguments) {
  return OutputOf(Joined(kVerb, arguments));
}

const std::vector<std::string> kRandom = {"--schedule", "random", "--workers", "5", "--steps", "4"};
const std::vector<std::string> kHierarchical = {
    "--schedule", "hierarchical", "--workers", "6", "--groups", "3", "--steps", "4"};

std::vector<std::string> As(std::vector<std::string> arguments, const char* form) {
  arguments.insert(arguments.end(), {"-o", form});
  return arguments;
}

TEST(ScheduleExplain, TheTableIsStable) {
  ExpectGolden(GG_TESTDATA "/schedule-random.txt", ScheduleGolden(kRandom));
  ExpectGolden(GG_TESTDATA "/schedule-hierarchical.txt", ScheduleGolden(kHierarchical));
  ExpectGolden(GG_TESTDATA "/schedule-ring.txt",
               ScheduleGolden({"--schedule", "ring", "--workers", "4", "--no-rotate"}));
}

TEST(ScheduleExplain, DocumentsAreStable) {
  ExpectGolden(GG_TESTDATA "/schedule-random.json", ScheduleGolden(As(kRandom, "json")));
  ExpectGolden(GG_TESTDATA "/schedule-hierarchical.yaml",
               ScheduleGolden(As(kHierarchical, "yaml")));
}

TEST(ScheduleExplain, PicturesAreStable) {
  ExpectGolden(GG_TESTDATA "/schedule-hierarchical.dot", ScheduleGolden(As(kHierarchical, "dot")));
  ExpectGolden(GG_TESTDATA "/schedule-hierarchical.svg", ScheduleGolden(As(kHierarchical, "svg")));
  ExpectGolden(GG_TESTDATA "/schedule-random.dot", ScheduleGolden(As(kRandom, "dot")));
}

// Nothing is fetched, there are colours for dark pages, and a panel per step.
TEST(ScheduleExplain, ASvgStandsAlone) {
  const std::string svg =
      ScheduleGolden({"--schedule", "exponential", "--workers", "9", "--steps", "20", "-o", "svg"});
  EXPECT_THAT(svg, HasSubstr("prefers-color-scheme: dark"));
  EXPECT_THAT(svg, HasSubstr(">step 19<"));
  EXPECT_THAT(svg, Not(HasSubstr(">step 20<")));
  EXPECT_THAT(svg, Not(HasSubstr("not shown")));
  EXPECT_THAT(svg, Not(HasSubstr("href")));
  EXPECT_EQ(svg.find("http"), svg.find("http://www.w3.org/2000/svg"));
}

TEST(ScheduleExplain, ASvgSaysWhatItLeavesOut) {
  const std::string svg =
      ScheduleGolden({"--schedule", "ring", "--workers", "4", "--steps", "100", "-o", "svg"});
  EXPECT_THAT(svg, HasSubstr(">step 31<"));
  EXPECT_THAT(svg, Not(HasSubstr(">step 32<")));
  EXPECT_THAT(svg, HasSubstr(">not shown: steps 32 to 99<"));
}

// Three digits fit into a dot, and dots do not touch.
TEST(ScheduleExplain, ASvgOfManyWorkersIsLarger) {
  const std::string svg =
      ScheduleGolden({"--schedule", "ring", "--workers", "256", "--steps", "1", "-o", "svg"});
  EXPECT_THAT(svg, HasSubstr(">255</text>"));
  EXPECT_THAT(svg, HasSubstr("r=\"8.0\""));
  EXPECT_THAT(svg, HasSubstr("width=\"1686\""));
}

TEST(ScheduleExplain, OneOfAThingIsNotMany) {
  const std::string one = ScheduleGolden({"--schedule", "ring", "--workers", "1"});
  EXPECT_THAT(one, HasSubstr("ring, 1 worker, seed 1"));
  EXPECT_THAT(ScheduleGolden({"--schedule", "ring", "--workers", "1", "-o", "svg"}),
              HasSubstr("ring, 1 worker<"));
  EXPECT_THAT(ScheduleGolden({"--schedule", "ring", "--workers", "2"}),
              HasSubstr("Cycle:        1 step\n"));
}

TEST(ScheduleExplain, ASingleWorkerMeetsNobody) {
  for (const char* name : {"ring", "random", "dissemination"}) {
    EXPECT_EQ(ScheduleGolden({"--schedule", name, "--workers", "1"}),
              std::string("Schedule:     ") + name +
                  ", 1 worker, seed 1\nA single worker has no partners: it trains without an "
                  "exchange.\n");
  }
}

TEST(ScheduleExplain, AMeanThatIsNotKeptIsSaid) {
  const std::string path = ::testing::TempDir() + "/ggctl-schedule-mean.txt";
  const std::vector<std::string> graph = {"--schedule", "graph", "--graph-file", path,
                                          "--no-rotate"};
  std::ofstream(path) << "workers 3\n0-1\n2>0\n0>2\n1-2\n";
  EXPECT_THAT(ScheduleGolden(graph),
              HasSubstr("Mean:         not kept, worker 0 receives and sends "
                        "nothing in step 1; only sgp corrects for this\n"));
  EXPECT_EQ(nlohmann::json::parse(ScheduleGolden(As(graph, "json")))["doubly_stochastic"], false);
  std::ofstream(path) << "workers 3\n0-1\n0>2 2>1 1>0\n";
  EXPECT_THAT(ScheduleGolden(graph),
              HasSubstr("Mean:         kept, every mixing matrix is doubly"));
  EXPECT_EQ(nlohmann::json::parse(ScheduleGolden(As(graph, "json")))["doubly_stochastic"], true);
}

TEST(ScheduleExplain, DefaultsToOneRoundAndKnowsEverySchedule) {
  for (const char* name : {"dissemination", "hypercube", "ring", "exponential", "random"}) {
    const auto json =
        nlohmann::json::parse(ScheduleGolden({"--schedule", name, "--workers", "8", "-o", "json"}));
    EXPECT_EQ(json["steps"].size(), json["round_length"]) << name;
    EXPECT_EQ(json["workers"], 8);
    EXPECT_GE(json["steps_until_influenced"], 3) << name;
  }
  const auto alone =
      nlohmann::json::parse(ScheduleGolden({"--schedule", "ring", "--workers", "1", "-o", "json"}));
  EXPECT_EQ(alone["steps_until_influenced"], 0);
}

TEST(ScheduleExplain, WhatNeverMeetsIsSaid) {
  const std::string text = ScheduleGolden({"--schedule", "ring", "--workers", "5", "--no-rotate"});
  EXPECT_THAT(text, HasSubstr("Influenced:   every worker by every other after 4 steps\n"));
  EXPECT_THAT(text, HasSubstr("Met directly: not every pair within 20000 steps\n"));
}

TEST(ScheduleExplain, ATableCanBecomeAGraphFile) {
  const std::string path = ::testing::TempDir() + "/ggctl-schedule-test.txt";
  std::ofstream(path) << "workers 4\n0>3 1>0 2>1 3>2\n0-2 1-3\n";
  const std::string text =
      ScheduleGolden({"--schedule", "graph", "--graph-file", path, "--no-rotate"});
  EXPECT_THAT(text, HasSubstr("0     0      0>3 1>0 2>1 3>2\n1     0      0-2 1-3\n"));
}

class ScheduleMistake : public ::testing::TestWithParam<Mistake> {};

TEST_P(ScheduleMistake, EndsWithTwoAndSaysWhy) {
  ExpectRefused(kVerb, GetParam());
}

INSTANTIATE_TEST_SUITE_P(
    , ScheduleMistake,
    ::testing::Values(
        Mistake{{}, "--schedule is required"},
        Mistake{{"--schedule", "rign", "--workers", "4"}, "did you mean \"ring\"?"},
        Mistake{{"--schedule", "ring"}, "--workers is required"},
        Mistake{{"--schedule", "ring", "--workers", "0"}, "--workers"},
        Mistake{{"--schedule", "ring", "--workers", "257"}, "--workers"},
        Mistake{{"--schedule", "ring", "--workers", "4", "--steps", "0"}, "--steps"},
        Mistake{{"--schedule", "ring", "--workers", "4", "--seed", "-1"}, "--seed"},
        Mistake{{"--schedule", "ring", "--workers", "4", "--seed=-1"},
                "from 0 to 18446744073709551615, got -1"},
        Mistake{{"--schedule", "ring", "--workers", "4", "--seed=99999999999999999999"}, "--seed"},
        Mistake{{"--schedule", "hypercube", "--workers", "6"}, "use 4 or 8 workers"},
        Mistake{{"--schedule", "hierarchical", "--workers", "6"}, "needs --groups"},
        Mistake{{"--schedule", "hierarchical", "--workers", "6", "--groups", "4"},
                "cannot be split into 4 equal groups"},
        Mistake{{"--schedule", "ring", "--workers", "6", "--groups", "2"}, "hierarchical only"},
        Mistake{{"--schedule", "ring", "--workers", "6", "--graph-file", "x"}, "graph only"},
        Mistake{{"--schedule", "graph"}, "needs --graph-file"},
        Mistake{{"--schedule", "graph", "--graph-file", "/nonexistent"},
                "/nonexistent: cannot be opened: No such file"},
        Mistake{{"--schedule", "graph", "--graph-file", "/"}, "is not a regular file"},
        Mistake{{"--schedule", "ring", "--workers", "4", "-o", "wide"},
                "wide not in {table,json,yaml,dot,svg}"}));

}  // namespace
}  // namespace gg
