// SPDX-License-Identifier: Apache-2.0
// What `ggctl compare` refuses and warns about before anything runs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

// What is said of a comparison that is wrong.
std::string MistakesOf(const std::string& algorithms, std::vector<std::string> more = {}) {
  const Result result = Ggctl(
      Joined(Joined({"compare", "-f", GG_TESTDATA "/synthetic.yaml"}, {"--algorithms", algorithms}),
             more));
  EXPECT_EQ(result.code, 2) << algorithms;
  EXPECT_EQ(result.out, "");
  return result.err;
}

// The same where nothing is wrong but the folder of the programs, which is looked at last.
std::string WarningsOf(const std::string& algorithms, std::vector<std::string> more = {}) {
  more.insert(more.end(), {"--bin-dir", "/nowhere/at/all"});
  const std::string err = MistakesOf(algorithms, more);
  EXPECT_THAT(err, HasSubstr("cannot find gg-coordinator in /nowhere/at/all"));
  return err;
}

TEST(CompareVerbTest, ArgumentsAreCheckedBeforeAnythingRuns) {
  ExpectRefused({"compare"}, {{"-f", GG_TESTDATA "/synthetic.yaml"}, "--algorithms"});
  EXPECT_THAT(MistakesOf("gossip-grad,,none"), HasSubstr("empty item"));
  EXPECT_THAT(MistakesOf("gossip-grad,gosip-grad"), HasSubstr("did you mean"));
  EXPECT_THAT(MistakesOf("none:schedul=ring"), HasSubstr("did you mean"));
  EXPECT_THAT(MistakesOf("none:optimiser.nesterov=true"), HasSubstr("did you mean"));
  EXPECT_THAT(MistakesOf("gossip-grad:algorithm=allreduce"),
              HasSubstr("write allreduce instead of gossip-grad"));
  EXPECT_THAT(MistakesOf("none:foo=1"),
              AllOf(HasSubstr("unknown field \"exchange.foo\""), Not(HasSubstr("did you mean"))));
  EXPECT_THAT(MistakesOf("none:optimizer=adam"), HasSubstr("\"optimizer\" is a section"));
  EXPECT_THAT(MistakesOf("none", {"--topology", "rack=0,0,1"}),
              HasSubstr("--topology rack=0,0,1: expected NAME= and a value for each of 2 workers"));
  EXPECT_THAT(MistakesOf("none", {"-o", "yaml"}), HasSubstr("--output"));
  EXPECT_THAT(MistakesOf("none", {"--workers", "2", "--set", "workers.max=3"}),
              HasSubstr("remove one"));
  EXPECT_THAT(MistakesOf("none,sgp,none:rotate=true"),
              HasSubstr("\"none\" and \"none:rotate=true\" are the same run"));
}

TEST(CompareVerbTest, NumbersHaveBounds) {
  for (const char* target : {"nan", "NaN", "-nan", "inf", "1.01", "-0.1", "88", "x", ""})
    EXPECT_THAT(MistakesOf("none", {"--target", target}), HasSubstr("--target")) << target;
  for (const char* seeds : {"0", "-1", "1001", "99999999999999999999", "1.5", "x", ""})
    EXPECT_THAT(MistakesOf("none", {"--seeds", seeds}), HasSubstr("--seeds")) << seeds;
  for (const char* workers : {"0", "-1", "257", "10001", "99999999999999999999", "1.5", "x", ""})
    EXPECT_THAT(MistakesOf("none", {"--workers", workers}), HasSubstr("--workers")) << workers;
  EXPECT_THAT(MistakesOf("none", {"--workers", "257"}),
              HasSubstr("--workers 257: error: spec.workers.max: must be at most 256 when all "
                        "workers run on this machine, got 257"));
  WarningsOf("none", {"--workers", "256"});
}

// The seeds began again at 0.
TEST(CompareVerbTest, SeedsEndWhereNumbersEnd) {
  const std::vector<std::string> last = {"--set", "train.seed=18446744073709551615"};
  EXPECT_THAT(MistakesOf("none", Joined(last, {"--seeds", "2"})),
              HasSubstr("--seeds 2: too many seeds after spec.train.seed 18446744073709551615; "
                        "start with a lower one"));
  WarningsOf("none", last);
}

// Each run failed for them, one after the other.
TEST(CompareVerbTest, MissingDataAreSaidOnceBeforeAnythingRuns) {
  const std::string err = MistakesOf("gossip-grad,allreduce,none",
                                     {"--set", "data.format=idx", "--set", "data.path=/nowhere"});
  const std::string said = "/nowhere: no such directory";
  EXPECT_THAT(err, HasSubstr("--set data.path=/nowhere: error: spec.data.path: " + said));
  EXPECT_EQ(err.find(said), err.rfind(said));
  EXPECT_THAT(err, HasSubstr(": 1 problem"));
  ExpectRefused({"local", "run", "-f", GG_TESTDATA "/synthetic.yaml"},
                {{"--set", "data.format=idx", "--set", "data.path=/nowhere"}, said.c_str()});
}

TEST(CompareVerbTest, AMethodThatIsSetBesideTheListIsRefused) {
  for (const std::string set : {"exchange.algorithm=sgp", "spec.exchange.algorithm=none"}) {
    EXPECT_THAT(
        MistakesOf("none,easgd", {"--set", set}),
        HasSubstr("--algorithms none,easgd and --set " + set + " both set the method; remove one"));
  }
}

TEST(CompareVerbTest, ASettingThatAnotherMethodReadsIsNotWarnedOf) {
  const auto warnings = [](const std::string& algorithms, const std::string& set) {
    return WarningsOf(algorithms, {"--set", set});
  };
  for (const char* algorithms : {"gossip-grad,allreduce,none", "allreduce,sgp"})
    EXPECT_THAT(warnings(algorithms, "exchange.schedule=ring"), Not(HasSubstr("has no effect")));
  EXPECT_THAT(warnings("allreduce,none", "exchange.schedule=ring"),
              AllOf(HasSubstr("spec.exchange.schedule: has no effect with allreduce"),
                    HasSubstr("has no effect with none")));
  EXPECT_THAT(warnings("easgd,easgd:asynchronous=false", "exchange.collective=ring"),
              Not(HasSubstr("has no effect")));
  EXPECT_THAT(warnings("easgd,none", "exchange.average_every=50"), Not(HasSubstr("has no")));
  EXPECT_THAT(warnings("easgd,none:period=3", "exchange.average_every=50"),
              HasSubstr("spec.exchange.period: has no effect with none"));
  // The default too, where it is written.
  EXPECT_THAT(warnings("allreduce,periodic-average", "exchange.payload=weights"),
              AllOf(HasSubstr("spec.exchange.payload: has no effect with allreduce"),
                    HasSubstr("spec.exchange.payload: has no effect with periodic-average")));
  EXPECT_THAT(warnings("gossip-grad,allreduce", "exchange.payload=weights"),
              Not(HasSubstr("has no effect")));
  EXPECT_THAT(WarningsOf("gossip-grad:schedule=random:rotate=false"),
              HasSubstr("spec.exchange.rotate: has no effect with gossip-grad while "
                        "spec.exchange.schedule is random"));
}

TEST(CompareVerbTest, PlacesThatNobodyReadsAreWarnedOf) {
  const std::string said = "warning: --topology rack=... has no effect";
  const std::vector<std::string> racks = {"--topology", "rack=0,1"};
  for (const char* nobody :
       {"none", "gossip-grad,allreduce", "gossip-grad:schedule=hierarchical,none"})
    EXPECT_THAT(WarningsOf(nobody, racks), HasSubstr(said)) << nobody;
  EXPECT_THAT(WarningsOf("none,gossip-grad:schedule=hierarchical:topology=rack", racks),
              Not(HasSubstr("has no effect")));
}

TEST(CompareVerbTest, APeriodThatNoRunReachesIsWarnedOf) {
  EXPECT_THAT(WarningsOf("local-sgd,none", {"--set", "train.max_steps=6"}),
              HasSubstr("spec.exchange.period: of 8 steps, the algorithm's default, is longer than "
                        "the whole training run of 6"));
}

}  // namespace
}  // namespace gg
