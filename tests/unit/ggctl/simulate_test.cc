// SPDX-License-Identifier: Apache-2.0
// `ggctl simulate`. The model itself is tested in jobfile/simulator_test.cc.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "core/spec/schema.h"
#include "ggctl/simulator/methods.h"
#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

const std::vector<std::string> kSimulate = {"simulate", "-f",
                                            GG_EXAMPLES "/clusters/ethernet-1g.yaml"};

TEST(SimulateCommand, KnowsEveryAlgorithmOfTheJobFile) {
  std::vector<std::string> choices;
  for (const absl::string_view name : FindField("spec.exchange.algorithm")->choices) {
    choices.emplace_back(name);
  }
  EXPECT_THAT(simulator::SimulatedAlgorithms(), ::testing::UnorderedElementsAreArray(choices));
}

TEST(SimulateCommand, SweepsUpToTheClustersSize) {
  const auto document = nlohmann::json::parse(
      OutputOf(Joined(kSimulate, {"--algorithms", "gossip-grad,allreduce", "-o", "json"})));
  ASSERT_EQ(document["results"].size(), 8);
  const nlohmann::json& last = document["results"].back();
  EXPECT_EQ(last["algorithm"], "allreduce");
  EXPECT_EQ(last["workers"], 16);
  EXPECT_NEAR(last["efficiency"].get<double>() * last["step_seconds"].get<double>(), 0.7, 1e-9);
  EXPECT_GT(last["bytes_per_step"], 0);
  EXPECT_GT(last["messages_per_step"], 0);
  EXPECT_EQ(document["fastest"]["algorithm"], "gossip-grad");
  EXPECT_THAT(OutputOf(Joined(kSimulate, {"--workers", "3,5"})),
              ::testing::EndsWith("speed, not accuracy.\n"));
}

TEST(SimulateCommand, TakesTheDefaultsOfATunedJob) {
  const auto results = nlohmann::json::parse(
      OutputOf(Joined(kSimulate, {"--algorithms", "gossip-grad,allreduce", "--workers", "16",
                                  "--set", "exchange.tune=auto", "-o", "json"})))["results"];
  const double share =
      results[0]["bytes_per_step"].get<double>() / results[1]["bytes_per_step"].get<double>();
  EXPECT_NEAR(share, 2 * (17.2 + 4.25) / 60, 0.01);  // in bits a parameter
}

TEST(SimulateCommand, SaysWhereHybridHasNoGroups) {
  const std::string table =
      OutputOf(Joined(kSimulate, {"--algorithms", "hybrid", "--set", "model.parameters=1M", "--set",
                                  "exchange.group_size=8"}));
  EXPECT_THAT(table, ::testing::HasSubstr("no layer split"));
  EXPECT_THAT(table, ::testing::HasSubstr(
                         "Skipped hybrid on 2, 4 workers: exchange.group_size 8 does not divide"));
}

TEST(SimulateCommand, NamesStayText) {
  const std::vector<std::string> named =
      Joined(kSimulate, {"--workers", "2", "--set", "name=<img src=x>\x1b[2J"});
  const std::string html = OutputOf(Joined(named, {"-o", "html"}));
  EXPECT_THAT(html, ::testing::HasSubstr("&lt;img src=x&gt;"));
  EXPECT_THAT(html, ::testing::Not(::testing::HasSubstr("<img")));
  EXPECT_THAT(OutputOf(named), ::testing::Not(::testing::HasSubstr("\x1b")));
}

TEST(SimulateCommand, MistakesAreRefused) {
  for (const Mistake& mistake : std::vector<Mistake>{
           {{"--algorithms", "gosip-grad"}, "did you mean \"gossip-grad\"?"},
           {{"--workers", "0"}, "--workers"},
           {{"--workers", "2000000"}, "--workers"},
           {{"--workers", "1,024"}, "write 1024, not 1,024"},
           {{"--set", "stragglers.count=17"}, "more stragglers than workers"},
           {{"--set", "model.name=resnet81"}, "did you mean \"resnet18\"?"},
           {{"--set", "model.file=absent.onnx"}, "absent.onnx"},
           {{"--algorithms", "sgp", "--set", "exchange.encoding=topk"}, "cannot simulate sgp"}}) {
    ExpectRefused(kSimulate, mistake);
  }
}

}  // namespace
}  // namespace gg
