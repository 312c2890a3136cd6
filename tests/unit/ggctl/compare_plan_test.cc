// SPDX-License-Identifier: Apache-2.0
// What the list of --algorithms says.
#include "ggctl/compare/compare_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "core/spec/schema.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

TEST(ComparePlanTest, ItemsCarrySettingsOfTheExchangeAndOfTheSpec) {
  const auto items = ParseCompareItems(
      "gossip-grad, "
      "gossip-grad:schedule=ring:spec.optimizer.momentum=0,easgd:optimizer.nesterov=true");
  ASSERT_TRUE(items.ok()) << items.status();
  ASSERT_EQ(items->size(), 3u);
  EXPECT_EQ((*items)[1].label, "gossip-grad:schedule=ring:spec.optimizer.momentum=0");
  EXPECT_EQ((*items)[1].algorithm, "gossip-grad");
  EXPECT_THAT((*items)[1].settings,
              ElementsAre(Pair("exchange.schedule", "ring"), Pair("optimizer.momentum", "0")));
  EXPECT_THAT((*items)[2].settings, ElementsAre(Pair("optimizer.nesterov", "true")));
  EXPECT_EQ((*items)[2].overrides()[0].assignment, "exchange.algorithm=easgd");
}

TEST(ComparePlanTest, MistakesNameTheItem) {
  for (const char* list : {"", "a,", ":x=1", "a=1", "a:b", "a:=1", "a,b,a", "a:algorithm=b",
                           "a:exchange.algorithm=a", "a:spec.exchange.algorithm=b",
                           "a:rotate=true:rotate=false", "a:rotate=true:spec.exchange.rotate=true",
                           "a:topology=[1,2", "a:topology=1]", "a:topology=]1["}) {
    const auto items = ParseCompareItems(list);
    EXPECT_EQ(items.status().code(), absl::StatusCode::kInvalidArgument) << list;
    EXPECT_THAT(std::string(items.status().message()), HasSubstr("--algorithms")) << list;
  }
}

// A list of a field that all runs share is refused as a whole, not torn at its commas.
TEST(ComparePlanTest, AListStandsInBrackets) {
  const auto items = ParseCompareItems("none:learning_rate.milestones=[10,20]:schedule=ring, sgp");
  EXPECT_THAT(std::string(items.status().message()),
              HasSubstr("\"none:learning_rate.milestones=[10,20]:schedule=ring\" sets "
                        "learning_rate.milestones, which all methods of a comparison share; use "
                        "--set learning_rate.milestones=[10,20]"));
  const auto pattern =
      ParseCompareItems("none:optimizer.weight_decays.conv[1,2].*=0:schedule=ring");
  ASSERT_TRUE(pattern.ok()) << pattern.status();
  EXPECT_THAT((*pattern)[0].settings, ElementsAre(Pair("optimizer.weight_decays.conv[1,2].*", "0"),
                                                  Pair("exchange.schedule", "ring")));
}

TEST(ComparePlanTest, WhatMakesRunsComparableIsNotSetByAnItem) {
  for (const std::string field :
       {"train.seed", "train.epochs", "train.max_steps", "train.batch_size", "data.limit_train",
        "data.path", "data.exchange", "learning_rate.base", "learning_rate.policy",
        "optimizer.rate_factors.conv1", "metadata.name", "model.name", "model.hidden",
        "workers.max", "workers.threads", "workers.device"}) {
    for (const char* root : {"", "spec."}) {
      if (field == "metadata.name" && *root != '\0') continue;
      const auto items = ParseCompareItems("none,sgp:" + (root + field) + "=1");
      EXPECT_EQ(items.status().code(), absl::StatusCode::kInvalidArgument) << root << field;
      EXPECT_THAT(
          std::string(items.status().message()),
          HasSubstr("sets " + field + ", which all methods of a comparison share; use --set " +
                    field + "=1"));
    }
  }
  EXPECT_TRUE(ParseCompareItems("cocod:learning_rate.scaling=sqrt:learning_rate.max_scaled=1:"
                                "optimizer.momentum=0:proportional_batches=true")
                  .ok());
}

absl::Status Distinct(const std::string& list) {
  const auto items = ParseCompareItems(list);
  EXPECT_TRUE(items.ok()) << items.status();
  std::vector<JobSpec> specs;
  for (const CompareItem& item : *items) {
    JobSpec& spec = specs.emplace_back();
    for (const Override& override_ : item.overrides())
      EXPECT_TRUE(ApplyOverride(override_.assignment, &spec, nullptr).ok());
  }
  return CheckDistinct(*items, specs);
}

TEST(ComparePlanTest, OneRunInTwoSpellingsIsRefused) {
  for (const char* list :
       {"gossip-grad,gossip-grad:rotate=true", "allreduce,none,allreduce:schedule=ring",
        "sgp:rotate=false:overlap=none,sgp:overlap=none:rotate=false",
        "gossip-grad:schedule=ring,gossip-grad:schedule=ring:topology=rack"}) {
    const absl::Status status = Distinct(list);
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << list;
    const std::string text = list;
    EXPECT_THAT(std::string(status.message()),
                AllOf(HasSubstr("\"" + text.substr(0, text.find(',')) + "\" and"),
                      HasSubstr("\"" + text.substr(text.rfind(',') + 1) + "\" are the same run")));
  }
  EXPECT_TRUE(Distinct("gossip-grad,gossip-grad:rotate=false,sgp,allreduce,"
                       "gossip-grad:optimizer.nesterov=true")
                  .ok());
}

}  // namespace
}  // namespace gg
