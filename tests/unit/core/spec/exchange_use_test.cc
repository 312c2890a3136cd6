// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange_use.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/schema.h"
#include "core/spec/validate.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

struct Setting {
  std::string field;  // of the exchange
  std::string value;  // not the default
  std::vector<std::string> readers;
};

JobSpec With(absl::string_view algorithm, const std::vector<std::string>& settings) {
  JobSpec spec;
  spec.name = "job";
  spec.data.format = "synthetic";
  spec.exchange.algorithm = std::string(algorithm);
  for (const std::string& setting : settings) {
    const absl::Status status = ApplyOverride(absl::StrCat("exchange.", setting), &spec, nullptr);
    EXPECT_TRUE(status.ok()) << status;
  }
  return spec;
}

std::vector<std::string> Warned(const JobSpec& spec) {
  std::vector<std::string> paths;
  for (const FieldError& warning : Warnings(spec)) {
    if (warning.message.rfind("has no effect", 0) == 0) paths.push_back(warning.path);
  }
  return paths;
}

TEST(ExchangeUse, ASettingThatTheMethodDoesNotReadIsWarnedOf) {
  const std::vector<std::string> partners = {"gossip-grad", "sgp"};
  const std::vector<std::string> periodic = {"gossip-grad", "periodic-average", "local-sgd",
                                             "cocod", "easgd"};
  const std::vector<Setting> settings = {
      {"schedule", "ring", partners},
      {"rotate", "false", partners},
      {"overlap", "none", partners},
      {"payload",
       "weights-momentum",
       {"gossip-grad", "local-sgd", "d-psgd", "sgp", "gosgd", "ad-psgd", "easgd"}},
      {"period", "3", periodic},
      {"group_size", "2", {"hybrid"}},
      {"local_from_epoch", "2", {"local-sgd"}},
      {"push_probability", "0.5", {"gosgd"}},
      {"elastic_beta", "0.5", {"easgd"}},
      {"asynchronous", "false", {"easgd"}},
      {"fragments", "2", {"gossip-grad", "local-sgd", "sign-mean"}},
      {"outer_learning_rate", "1", {}},
      {"outer_momentum", "0.5", {}},
      {"staleness_bound", "4", {"gosgd", "ad-psgd", "easgd"}},
      {"norm_limit",
       "7",
       {"gossip-grad", "d-psgd", "sgp", "gosgd", "ad-psgd", "easgd", "sign-mean"}},
      {"graph_file", "g.graph", {}},
      {"topology", "rack", {}},
      {"topk_share", "0.5", {}},
  };
  for (const Setting& setting : settings) {
    for (const absl::string_view algorithm : FindField("spec.exchange.algorithm")->choices) {
      SCOPED_TRACE(absl::StrCat(setting.field, " of ", algorithm));
      const JobSpec spec = With(algorithm, {absl::StrCat(setting.field, "=", setting.value)});
      const std::string path = absl::StrCat("spec.exchange.", setting.field);
      if (std::find(setting.readers.begin(), setting.readers.end(), algorithm) !=
          setting.readers.end()) {
        EXPECT_THAT(Warned(spec), IsEmpty());
        EXPECT_TRUE(IsUsed(spec.exchange, path));
      } else {
        EXPECT_THAT(Warned(spec), ElementsAre(path));
        EXPECT_THAT(WhyUnused(spec.exchange, path), HasSubstr(std::string(algorithm)));
      }
    }
  }
}

TEST(ExchangeUse, ASettingThatNeedsAnotherOneIsWarnedOfWithoutIt) {
  struct Pair {
    std::string algorithm, setting, needs;
  };
  for (const Pair& pair : std::vector<Pair>{
           {"gossip-grad", "graph_file=g.graph", "schedule=graph"},
           {"gossip-grad", "topology=rack", "schedule=hierarchical"},
           {"gossip-grad", "collective=ring", "schedule=hierarchical"},
           {"gossip-grad", "topk_share=0.5", "encoding=topk"},
           {"sgp", "staleness_bound=4", "overlap=step"},
           {"easgd", "collective=ring", "asynchronous=false"},
       }) {
    SCOPED_TRACE(absl::StrCat(pair.algorithm, " ", pair.setting));
    const JobSpec without = With(pair.algorithm, {pair.setting});
    EXPECT_THAT(Warned(without),
                ElementsAre(absl::StrCat("spec.exchange.",
                                         pair.setting.substr(0, pair.setting.find('=')))));
    const std::string wanted =
        absl::StrCat("has no effect with ", pair.algorithm, " unless spec.exchange.",
                     pair.needs.substr(0, pair.needs.find('=')), " is ",
                     pair.needs.substr(pair.needs.find('=') + 1));
    EXPECT_EQ(Warnings(without)[0].message, wanted);
    EXPECT_EQ(Warnings(without)[0].suggestion, "remove it");
    EXPECT_THAT(Warned(With(pair.algorithm, {pair.setting, pair.needs})), IsEmpty());
  }
}

TEST(ExchangeUse, ASettingThatAnotherOneMakesUselessIsWarnedOf) {
  for (const char* algorithm : {"gossip-grad", "sgp"}) {
    const JobSpec spec = With(algorithm, {"schedule=random", "rotate=false"});
    EXPECT_THAT(Warned(spec), ElementsAre("spec.exchange.rotate"));
    EXPECT_EQ(WhyUnused(spec.exchange, "spec.exchange.rotate"),
              absl::StrCat("with ", algorithm, " while spec.exchange.schedule is random"));
    EXPECT_THAT(Warned(With(algorithm, {"schedule=ring", "rotate=false"})), IsEmpty());
  }
}

TEST(ExchangeUse, LocalSgdOverlapsOnlyFragments) {
  EXPECT_THAT(Warned(With("local-sgd", {"overlap=none", "fragments=2"})), IsEmpty());
}

TEST(ExchangeUse, SamplesGoBySpeedWhereWorkersWaitForEachOther) {
  const std::vector<std::string> others = {
      "allreduce-layerwise", "reduce-scatter", "hybrid", "ad-psgd", "gosgd", "easgd", "none"};
  for (const absl::string_view algorithm : AlgorithmNames()) {
    EXPECT_EQ(MayShareBySpeed(With(algorithm, {})), !std::ranges::contains(others, algorithm))
        << algorithm;
    EXPECT_FALSE(MayShareBySpeed(With(algorithm, {"adaptive_deadline=false"}))) << algorithm;
  }
  EXPECT_TRUE(MayShareBySpeed(With("easgd", {"asynchronous=false"})));
  EXPECT_TRUE(MayShareBySpeed(With("gossip-grad", {"schedule=hierarchical"})));
  EXPECT_TRUE(MayShareBySpeed(With("local-sgd", {"outer_optimizer=nesterov"})));
  EXPECT_FALSE(MayShareBySpeed(With("cocod", {"proportional_batches=true"})));
  JobSpec deterministic = With("allreduce", {}), ddp = deterministic;
  deterministic.train.deterministic = true;
  ddp.script.ddp = true;
  EXPECT_FALSE(MayShareBySpeed(deterministic));
  EXPECT_FALSE(MayShareBySpeed(ddp));
}

TEST(ExchangeUse, SharesChangeNoSetting) {
  const JobSpec spec = With("gossip-grad", {"partners=3", "average_every=10"});
  const ExchangeTuning tuning = {.shares = {64, 13, 64, 64}};
  EXPECT_EQ(Tuned(spec, tuning), spec);
  const absl::StatusOr<ExchangePlan> plan = ResolveExchange(spec, tuning, 4);
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_FALSE(plan->asynchronous);
}

// Released job files may have such a period, so it is no error.
TEST(ExchangeUse, GossipIgnoresAPeriodWithGradientsOrGroups) {
  EXPECT_EQ(PlanOf(With("gossip-grad", {}).exchange, 4).period, 1);
  EXPECT_EQ(PlanOf(With("gossip-grad", {"period=5"}).exchange, 4).period, 5);
  for (const char* setting : {"payload=gradients", "schedule=hierarchical"}) {
    const JobSpec spec = With("gossip-grad", {"period=5", setting});
    EXPECT_THAT(Validate(spec), IsEmpty()) << setting;
    EXPECT_THAT(Warned(spec), ElementsAre("spec.exchange.period")) << setting;
    EXPECT_EQ(PlanOf(spec.exchange, 4).period, 1) << setting;
  }
}

// periodic-average sends momentum too, whatever is written here.
TEST(ExchangeUse, AWrittenDefaultIsWarnedOfWhereNobodyReadsIt) {
  const JobSpec spec = With("periodic-average", {"payload=weights"});
  EXPECT_THAT(Warnings(spec), IsEmpty()) << "nobody may have written it";
  const std::vector<FieldError> warnings =
      Warnings(spec, {"spec.exchange.payload", "spec.exchange.period", "spec.train.epochs"});
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_EQ(ToString(warnings[0]),
            "spec.exchange.payload: has no effect with periodic-average; remove it");
  const std::vector<FieldError> never =
      Warnings(With("local-sgd", {"average_every=0"}), {"spec.exchange.average_every"});
  ASSERT_EQ(never.size(), 1u);
  EXPECT_EQ(ToString(never[0]),
            "spec.exchange.average_every: has no effect with local-sgd, which has averages of its "
            "own; remove it");
}

TEST(ExchangeUse, TheTableKnowsFieldsAndTheHelpTextsLeaveIt) {
  for (const absl::string_view path : FieldsOfSomeMethods()) {
    ASSERT_NE(FindField(path), nullptr) << path;
    EXPECT_THAT(UseSentence(path), HasSubstr("Used ")) << path;
    bool read = false;
    for (const absl::string_view algorithm : FindField("spec.exchange.algorithm")->choices) {
      for (const char* more :
           {"overlap=step", "schedule=graph", "schedule=hierarchical", "encoding=topk",
            "asynchronous=false", "tune=auto", "outer_optimizer=nesterov"})
        read = read || IsUsed(With(algorithm, {more}).exchange, path);
    }
    EXPECT_TRUE(read) << path;
  }
  for (const Field& field : Fields()) {
    if (absl::string_view(field.path).rfind("spec.exchange.", 0) != 0) continue;
    EXPECT_THAT(std::string(field.help), Not(HasSubstr("Used by"))) << field.path;
  }
  EXPECT_EQ(UseSentence("spec.exchange.schedule"), "Used by gossip-grad and sgp.");
  EXPECT_EQ(UseSentence("spec.exchange.encoding"), "Used by all but sign-mean and none.");
  EXPECT_EQ(UseSentence("spec.exchange.topk_share"), "Used with `encoding` topk.");
  EXPECT_EQ(UseSentence("spec.exchange.graph_file"),
            "Used by gossip-grad and sgp with `schedule` graph.");
  EXPECT_EQ(UseSentence("spec.exchange.rotate"),
            "Used by gossip-grad and sgp with `schedule` other than random.");
  EXPECT_EQ(UseSentence("spec.train.epochs"), "");
}

}  // namespace
}  // namespace gg
