// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/spec/schema.h"
#include "tests/unit/core/spec/good_spec.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class ExchangeRulesFind : public ::testing::TestWithParam<Mistake> {};

TEST_P(ExchangeRulesFind, ExactlyThatMistake) {
  ExpectFound(GetParam());
}

INSTANTIATE_TEST_SUITE_P(
    , ExchangeRulesFind,
    ::testing::Values(
        Mistake{"spec.exchange.encoding", "lose too much precision in bf16",
                [](JobSpec& s) {
                  s.optimizer.name = "adamw";
                  s.exchange.algorithm = "periodic-average";
                  s.exchange.encoding = "bf16";
                }},
        Mistake{"spec.exchange.graph_file", "is required for schedule graph",
                [](JobSpec& s) { s.exchange.schedule = "graph"; }},
        Mistake{"spec.exchange.topology", "use letters, digits",
                [](JobSpec& s) { s.exchange.topology = "a rack"; }},
        Mistake{"spec.exchange.schedule", "may start with 3 (min 2, max 4)",
                [](JobSpec& s) {
                  s.exchange.schedule = "hypercube";
                  s.workers.min = 2;
                  s.workers.max = 4;
                }},
        Mistake{"spec.exchange.encoding", "use algorithm gossip-grad with payload gradients",
                [](JobSpec& s) { s.exchange.encoding = "topk"; }},
        Mistake{"spec.exchange.encoding", "not for allreduce with payload gradients",
                [](JobSpec& s) {
                  s.exchange.encoding = "topk";
                  s.exchange.algorithm = "allreduce";
                  s.exchange.payload = "gradients";
                }},
        Mistake{"spec.exchange.proportional_batches", "only cocod weights workers",
                [](JobSpec& s) {
                  s.exchange.proportional_batches = true;
                  s.data.exchange = "none";
                }},
        Mistake{"spec.exchange.proportional_batches", "cannot use the sample ring", [](JobSpec& s) {
                  s.exchange.proportional_batches = true;
                  s.exchange.algorithm = "cocod";
                  s.data.exchange = "ring";
                }}));

JobSpec SpecWithExchange(absl::string_view settings) {
  JobSpec spec = GoodSpec();
  spec.workers.min = spec.workers.max = 4;
  for (const absl::string_view setting : absl::StrSplit(settings, ' '))
    EXPECT_TRUE(ApplyOverride(absl::StrCat("exchange.", setting), &spec, nullptr).ok()) << setting;
  return spec;
}

TEST(ExchangeRules, TakesThePublishedMethods) {
  for (const char* settings :
       {"algorithm=local-sgd period=50 outer_optimizer=nesterov",
        "algorithm=local-sgd period=20 fragments=20 outer_optimizer=nesterov overlap=none",
        "average_every=48 outer_optimizer=heavy-ball outer_learning_rate=1",
        "schedule=random period=50 outer_optimizer=heavy-ball outer_momentum=0.5",
        "encoding=int8 fragments=8 period=2", "tune=auto fragments=8",
        "tune=auto algorithm=allreduce"}) {
    EXPECT_THAT(Validate(SpecWithExchange(settings)), IsEmpty()) << settings;
    EXPECT_THAT(Warnings(SpecWithExchange(settings)), IsEmpty()) << settings;
  }
}

TEST(ExchangeRules, RefusesFragmentsAndOuterStepsThatCannotWork) {
  for (const auto& [settings, message] :
       {std::pair("fragments=2 payload=gradients", "fragments: only models"),
        {"fragments=2 schedule=hierarchical", "fragments: schedule hierarchical"},
        {"algorithm=local-sgd fragments=9", "its period of 8"},
        {"algorithm=local-sgd fragments=2 payload=weights-momentum", "only weights in fragments"},
        {"algorithm=local-sgd fragments=2 local_from_epoch=1",
         "remove spec.exchange.local_from_epoch"},
        {"outer_optimizer=nesterov algorithm=cocod", "does not work with cocod"},
        {"outer_optimizer=nesterov payload=weights-momentum", "with payload weights-momentum"},
        {"outer_optimizer=nesterov schedule=hierarchical", "with schedule hierarchical"}}) {
    const auto errors = Validate(SpecWithExchange(settings));
    ASSERT_THAT(errors, SizeIs(1)) << settings;
    EXPECT_THAT(ToString(errors[0]), HasSubstr(message));
  }
}

TEST(ExchangeRules, WarnsOfStreamingThatHarms) {
  for (const auto& [settings, message] :
       {std::pair("fragments=4", "set spec.exchange.encoding to int8"),
        {"fragments=4 tune=auto encoding=fp32", "set spec.exchange.encoding to int8"},
        {"outer_optimizer=heavy-ball", "would follow every step"},
        {"period=81", "longer than the whole training run of 80"},
        {"period=40 fragments=3", "only 2 exchanges"},
        {"tune=auto overlap=none encoding=fp32 fragments=1 period=1", "nothing left to choose"}}) {
    const auto warnings = Warnings(SpecWithExchange(settings));
    ASSERT_THAT(warnings, SizeIs(1)) << settings;
    EXPECT_THAT(ToString(warnings[0]), HasSubstr(message));
  }
}

TEST(ExchangeRules, TwoMistakesOfOneFieldAreBothFound) {
  JobSpec spec = GoodSpec();
  spec.exchange.proportional_batches = true;
  spec.exchange.algorithm = "allreduce";
  auto errors = Validate(spec);
  ASSERT_THAT(errors, SizeIs(2)) << ToStatus(errors);
  EXPECT_THAT(errors[0].message, HasSubstr("only cocod"));
  EXPECT_THAT(errors[1].message, HasSubstr("cannot use the sample ring"));

  spec = GoodSpec();
  spec.optimizer.name = "adam";
  spec.exchange.algorithm = "periodic-average";
  spec.exchange.encoding = "topk";
  errors = Validate(spec);
  ASSERT_THAT(errors, SizeIs(2)) << ToStatus(errors);
  EXPECT_EQ(errors[0].path, "spec.exchange.encoding");
  EXPECT_EQ(errors[1].path, "spec.exchange.encoding");
}

TEST(ExchangeRules, OfAValueThatIsNotInTheTableNothingMoreIsSaid) {
  JobSpec spec = GoodSpec();
  spec.exchange.algorithm = "sgp";
  spec.exchange.payload = "weight";
  const auto errors = Validate(spec);
  ASSERT_THAT(errors, SizeIs(1)) << ToStatus(errors);
  EXPECT_THAT(errors[0].suggestion, HasSubstr("did you mean \"weights\"?"));
}

// The numbers of workers are tried one by one.
TEST(ExchangeRules, NumbersOfWorkersThatCannotBeAreNotGoneThrough) {
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  struct Bounds {
    int64_t min, max;
  };
  for (const auto& [algorithm, set] :
       {std::pair{"gossip-grad", "exchange.schedule=hypercube"},
        {"reduce-scatter", "exchange.collective=halving-doubling"}}) {
    for (const Bounds bounds : {Bounds{1, kMost}, {-kMost, kMost}, {kMost, kMost}, {kMost, 1}}) {
      JobSpec spec = GoodSpec();
      ASSERT_TRUE(ApplyOverride(set, &spec, nullptr).ok());
      spec.exchange.algorithm = algorithm;
      spec.workers.min = bounds.min;
      spec.workers.max = bounds.max;
      EXPECT_THAT(ExchangeErrors(spec), IsEmpty()) << algorithm << " " << bounds.min;
      EXPECT_FALSE(Validate(spec).empty()) << algorithm << " " << bounds.min;
    }
  }
}

TEST(ExchangeRules, OnlyGradientsThatGoToAPartnerTravelAsTheLargestFew) {
  for (const absl::string_view algorithm : FindField("spec.exchange.algorithm")->choices) {
    for (const absl::string_view payload : FindField("spec.exchange.payload")->choices) {
      JobSpec spec = GoodSpec();
      spec.exchange.algorithm = std::string(algorithm);
      spec.exchange.payload = std::string(payload);
      spec.exchange.encoding = "topk";
      bool refused = false;
      for (const FieldError& error : Validate(spec)) {
        if (error.path != "spec.exchange.encoding") continue;
        refused = true;
        EXPECT_THAT(error.message,
                    HasSubstr(absl::StrCat("not for ", algorithm, " with payload ", payload)));
      }
      EXPECT_EQ(refused, algorithm != "gossip-grad" || payload != "gradients")
          << algorithm << " " << payload;
    }
  }
}

TEST(ExchangeRules, WorkersThatCannotBeDividedAreWarnedOf) {
  JobSpec spec = GoodSpec();
  spec.exchange.schedule = "hierarchical";
  struct Case {
    int64_t min, max;
    bool warned;
  };
  for (const Case& c : {Case{1, 1, false},
                        {2, 2, true},
                        {4, 4, false},
                        {7, 7, true},
                        {9, 9, false},
                        {6, 7, false},
                        {4093, 4093, true}}) {
    spec.workers.min = c.min;
    spec.workers.max = c.max;
    ASSERT_THAT(Validate(spec), IsEmpty());
    EXPECT_THAT(ExchangeWarnings(spec), SizeIs(c.warned ? 1 : 0)) << c.min << " " << c.max;
  }
  EXPECT_EQ(ExchangeWarnings(spec)[0].path, "spec.exchange.schedule");
  EXPECT_THAT(ExchangeWarnings(spec)[0].message, HasSubstr("4093 workers can only be one group"));
}

TEST(ExchangeRules, TakesAHypercubeOfPowersOfTwo) {
  JobSpec spec = GoodSpec();
  spec.exchange.schedule = "hypercube";
  spec.workers.min = spec.workers.max = 8;
  EXPECT_THAT(Validate(spec), IsEmpty());
  spec.workers.min = 1;
  spec.workers.max = 2;
  EXPECT_THAT(Validate(spec), IsEmpty());
}

TEST(ExchangeRules, LooksAtAScheduleOnlyWhereAMethodGoesByIt) {
  JobSpec spec = GoodSpec();
  spec.workers.min = spec.workers.max = 6;
  for (const absl::string_view algorithm : FindField("spec.exchange.algorithm")->choices) {
    spec.exchange.algorithm = std::string(algorithm);
    const bool goes_by_it = algorithm == "gossip-grad" || algorithm == "sgp";
    for (const char* schedule : {"hypercube", "graph"}) {  // of six; without a graph file
      spec.exchange.schedule = schedule;
      EXPECT_EQ(Validate(spec).empty(), !goes_by_it) << algorithm << " " << schedule;
    }
    spec.exchange.schedule = "hierarchical";
    if (algorithm == "sgp") continue;  // below
    EXPECT_THAT(Validate(spec), IsEmpty()) << algorithm;
    EXPECT_EQ(Warnings(spec).empty(), goes_by_it) << algorithm;
  }
}

TEST(ExchangeRules, RefusesPlainAveragesOfModelsThatHaveWeights) {
  JobSpec spec = GoodSpec();
  spec.exchange.algorithm = "sgp";
  spec.exchange.schedule = "hierarchical";
  for (const absl::string_view overlap : FindField("spec.exchange.overlap")->choices) {
    for (const int64_t size : {1, 6}) {
      spec.exchange.overlap = std::string(overlap);
      spec.workers.min = spec.workers.max = size;
      const auto errors = Validate(spec);
      ASSERT_THAT(errors, SizeIs(1)) << overlap << ToStatus(errors);
      EXPECT_EQ(errors[0].path, "spec.exchange.schedule");
      EXPECT_THAT(errors[0].message, HasSubstr("the push-sum weights that sgp"));
      EXPECT_THAT(errors[0].suggestion, HasSubstr("gossip-grad"));
    }
  }
}

TEST(ExchangeRules, RefusesAPayloadThatNoWorkerTakes) {
  const auto refused = [](absl::string_view algorithm, absl::string_view payload) {
    JobSpec spec = GoodSpec();
    spec.exchange.algorithm = std::string(algorithm);
    spec.exchange.payload = std::string(payload);
    const auto errors = Validate(spec);
    if (errors.empty()) return false;
    EXPECT_THAT(errors, SizeIs(1)) << ToStatus(errors);
    EXPECT_EQ(errors[0].path, "spec.exchange.payload");
    EXPECT_THAT(errors[0].message, HasSubstr(std::string(algorithm)));
    EXPECT_THAT(errors[0].message, HasSubstr(std::string(payload)));
    EXPECT_THAT(errors[0].suggestion, HasSubstr("use payload weights"));
    return true;
  };
  for (const absl::string_view algorithm : FindField("spec.exchange.algorithm")->choices) {
    SCOPED_TRACE(std::string(algorithm));
    const bool of_weights = algorithm == "d-psgd" || algorithm == "sgp" || algorithm == "gosgd" ||
                            algorithm == "ad-psgd" || algorithm == "easgd";
    EXPECT_FALSE(refused(algorithm, "weights"));
    EXPECT_EQ(refused(algorithm, "weights-momentum"), of_weights);
    EXPECT_EQ(refused(algorithm, "gradients"), of_weights || algorithm == "local-sgd");
  }
}

TEST(ExchangeRules, HybridRefusesWhatItCannotComputeAsAllReduceDoes) {
  const auto refused = [](void (*change)(JobSpec&)) {
    JobSpec spec = GoodSpec();
    spec.exchange.algorithm = "hybrid";
    spec.workers.min = 5;
    spec.workers.max = 7;
    change(spec);
    std::string paths;
    for (const FieldError& error : Validate(spec)) paths += error.path;
    return paths;
  };
  EXPECT_EQ(refused([](JobSpec& s) { s.exchange.group_size = 3; }), "");
  EXPECT_EQ(refused([](JobSpec& s) { s.exchange.group_size = 4; }), "spec.exchange.group_size");
  EXPECT_EQ(refused([](JobSpec& s) { s.exchange.group_size = 8; }), "spec.exchange.group_size");
  EXPECT_EQ(refused([](JobSpec& s) { s.workers.device = "cuda"; }), "spec.workers.device");
  EXPECT_EQ(refused([](JobSpec& s) { s.train.precision = "bf16"; }), "spec.train.precision");
  EXPECT_EQ(refused([](JobSpec& s) { s.optimizer.name = "lars"; }), "spec.optimizer.name");
  EXPECT_EQ(refused([](JobSpec& s) { s.optimizer.clip_norm = 1; }), "spec.optimizer.clip_norm");
  EXPECT_EQ(refused([](JobSpec& s) { s.optimizer.clip_value = 1; }), "spec.optimizer.clip_value");
}

TEST(ExchangeRules, ReduceScatterNeedsACollectiveThatHasOne) {
  JobSpec spec = GoodSpec();
  spec.exchange.algorithm = "reduce-scatter";
  spec.workers.min = 2;
  spec.workers.max = 3;
  for (const char* collective : {"auto", "ring"}) {
    spec.exchange.collective = collective;
    EXPECT_THAT(Validate(spec), IsEmpty()) << collective;
  }
  for (const char* collective : {"halving-doubling", "recursive-doubling"}) {
    spec.exchange.collective = collective;
    ASSERT_THAT(Validate(spec), SizeIs(1)) << collective;
    EXPECT_EQ(Validate(spec)[0].path, "spec.exchange.collective");
  }
  spec.workers.max = 2;
  EXPECT_THAT(Validate(spec), SizeIs(1));
  spec.exchange.collective = "halving-doubling";
  EXPECT_THAT(Validate(spec), IsEmpty());
}

}  // namespace
}  // namespace gg
