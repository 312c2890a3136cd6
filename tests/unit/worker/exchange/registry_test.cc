// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <utility>

#include "core/spec/exchange/plan.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/sim_worker.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/schedule_of.h"

namespace gg {
namespace {

absl::Status Make(ExchangeSpec spec, int size = 1, Rank rank = 0) {
  // The checks come before anything of the context is used.
  ExchangeContext context;
  context.spec = std::move(spec);
  context.size = size;
  context.rank = rank;
  context.clock = &RealClock();
  return MakeExchange(std::move(context)).status();
}

TEST(MakeExchange, UnknownNamesListWhatIsPossible) {
  ExchangeSpec spec;
  for (std::string* const field :
       {&spec.algorithm, &spec.payload, &spec.overlap, &spec.collective, &spec.encoding}) {
    const std::string valid = std::exchange(*field, "unknown");
    EXPECT_THAT(Make(spec).ToString(), testing::ContainsRegex("must be one of .*" + valid));
    *field = valid;
  }
  spec.schedule = "torus";
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec.schedule = "graph";
  EXPECT_THAT(Make(spec).ToString(), testing::HasSubstr("graph_file: is required"));
  spec.graph_file = "/nonexistent/graph";
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kNotFound);
}

TEST(PlanOf, SaysWhoCannotDoWithoutAnybody) {
  const auto needs = [](const char* algorithm, const char* schedule = "dissemination",
                        bool asynchronous = true) {
    ExchangeSpec spec;
    spec.algorithm = algorithm;
    spec.schedule = schedule;
    spec.asynchronous = asynchronous;
    return PlanOf(spec);
  };
  for (const char* name : {"allreduce", "allreduce-layerwise", "reduce-scatter", "hybrid",
                           "periodic-average", "local-sgd", "cocod"}) {
    EXPECT_TRUE(needs(name).waits_for_all) << name;
    EXPECT_EQ(needs(name).algorithm->shards_optimizer, std::string(name) == "reduce-scatter")
        << name;
  }
  for (const char* name : {"gossip-grad", "d-psgd", "sgp", "gosgd", "ad-psgd", "none"}) {
    EXPECT_FALSE(needs(name).waits_for_all) << name;
  }
  EXPECT_TRUE(needs("gossip-grad", "hierarchical").waits_for_all);
  EXPECT_TRUE(needs("easgd", "dissemination", false).waits_for_all);
  EXPECT_FALSE(needs("easgd").waits_for_all);
  EXPECT_TRUE(needs("easgd").asynchronous);
}

TEST(ExchangeOf, WhatDoesNotServeSoManyWorkersGivesWay) {
  ExchangeSpec spec;
  spec.schedule = "hypercube";
  EXPECT_EQ(ExchangeOf(spec, 1, 4, nullptr).spec, spec);
  EXPECT_EQ(ExchangeOf(spec, 1, 4, nullptr).note, "");
  const ExchangeInView three = ExchangeOf(spec, 1, 3, nullptr);
  EXPECT_EQ(three.spec.schedule, "dissemination");
  EXPECT_NE(three.note, "");
  spec = ExchangeSpec();
  spec.algorithm = "reduce-scatter";
  spec.collective = "halving-doubling";
  EXPECT_EQ(ExchangeOf(spec, 1, 4, nullptr).spec, spec);
  EXPECT_EQ(ExchangeOf(spec, 1, 3, nullptr).spec.collective, "auto");
  // Places of unequal size, that the groups are made of.
  View view{.number = 2, .members = {}};
  for (const char* host : {"a", "a", "b"}) view.members.push_back({host, host, {{"host", host}}});
  spec = ExchangeSpec();
  spec.schedule = "hierarchical";
  EXPECT_EQ(ExchangeOf(spec, 1, 3, &view).spec.schedule, "dissemination");
  view.members.pop_back();
  EXPECT_EQ(ExchangeOf(spec, 1, 2, &view).spec.schedule, "hierarchical");
}

TEST(MakeExchange, OnlyMethodsThatGoByAScheduleLookAtIt) {
  for (const absl::string_view name : AlgorithmNames()) {
    const bool goes_by_it = name == "gossip-grad" || name == "sgp";
    ExchangeSpec spec;
    spec.algorithm = std::string(name);
    spec.schedule = "graph";  // without a file
    if (goes_by_it) {
      EXPECT_THAT(Make(spec).ToString(), testing::HasSubstr("graph_file: is required")) << name;
      continue;
    }
    for (const char* schedule : {"graph", "hierarchical", "hypercube"}) {
      spec.schedule = schedule;
      spec.graph_file = "/nonexistent/graph";
      SimWorker worker(SimModel(), spec, 1, 0, RealClock(), nullptr);
      EXPECT_EQ(worker.exchange().BeginStep(0), absl::OkStatus()) << name << schedule;
    }
  }
}

TEST(MakeExchange, GroupsThatWouldLosePushSumWeightsAreRefused) {
  ExchangeSpec spec;
  spec.algorithm = "sgp";
  spec.schedule = "hierarchical";
  for (const char* overlap : {"none", "layerwise", "step"}) {
    spec.overlap = overlap;
    EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument) << overlap;
    EXPECT_NE(Make(spec).message().find("algorithm gossip-grad for groups"), std::string::npos);
  }
}

TEST(MakeExchange, AnEncodingThatDoesNotFitIsRefused) {
  ExchangeSpec spec;
  for (const char* algorithm : {"gossip-grad", "allreduce", "local-sgd", "cocod", "none"}) {
    spec = ExchangeSpec();
    spec.encoding = "topk";
    spec.algorithm = algorithm;
    EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument) << algorithm;
    EXPECT_NE(Make(spec).message().find("payload gradients"), std::string::npos);
  }
  spec = ExchangeSpec();
  spec.encoding = "topk";
  spec.payload = "gradients";
  spec.topk_share = 0;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
}

TEST(MakeExchange, AGuardThatIsNoneIsRefused) {
  ExchangeSpec spec;
  spec.norm_limit = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec = ExchangeSpec();
  spec.quarantine_after = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec = ExchangeSpec();
  spec.staleness_bound = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
}

TEST(MakeExchange, NonsenseIsRefused) {
  ExchangeSpec spec;
  spec.deadline_seconds = 0;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec.deadline_seconds = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec = ExchangeSpec();
  spec.collective_seconds = 0;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec = ExchangeSpec();
  spec.period = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  spec = ExchangeSpec();
  spec.staleness_bound = -1;
  EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument);
  for (const char* algorithm : {"gosgd", "ad-psgd", "easgd"}) {
    for (const char* payload : {"gradients", "weights-momentum"}) {
      spec = ExchangeSpec();
      spec.algorithm = algorithm;
      spec.payload = payload;
      EXPECT_EQ(Make(spec).code(), absl::StatusCode::kInvalidArgument) << algorithm << payload;
    }
  }
  EXPECT_EQ(Make(ExchangeSpec(), 0).code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Make(ExchangeSpec(), 4, 4).code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Make(ExchangeSpec(), 4, -1).code(), absl::StatusCode::kInvalidArgument);
}

TEST(MakeExchange, SeveralWorkersWithoutAGroupAreRefusedAtOnce) {
  EXPECT_EQ(Make(ExchangeSpec(), 4).message(),
            "exchange: 4 workers, but no group to reach them through");
}

TEST(MakeExchange, EveryNameCanBeMadeForOneWorker) {
  for (const absl::string_view name : AlgorithmNames()) {
    ExchangeSpec spec;
    spec.algorithm = std::string(name);
    SimWorker worker(SimModel(), spec, 1, 0, RealClock(), nullptr);
    EXPECT_EQ(worker.exchange().BeginStep(0), absl::OkStatus()) << name;
  }
}

TEST(ExchangeWarnings, GradientsAloneNeedAnAverage) {
  ExchangeSpec spec;
  EXPECT_TRUE(ExchangeWarnings(spec, 8, 100).empty());
  spec.payload = "gradients";
  ASSERT_EQ(ExchangeWarnings(spec, 8, 100).size(), 1u);
  EXPECT_NE(ExchangeWarnings(spec, 8, 100)[0].find("average_every"), std::string::npos);
  EXPECT_TRUE(ExchangeWarnings(spec, 1, 100).empty());
  spec.average_every = 100;
  EXPECT_TRUE(ExchangeWarnings(spec, 8, 100).empty());
  spec = ExchangeSpec();
  spec.algorithm = "none";
  EXPECT_EQ(ExchangeWarnings(spec, 2, 100).size(), 1u);
}

TEST(ExchangeWarnings, EasgdWithFewerStepsThanItsPeriodEndsWhereItBegan) {
  ExchangeSpec spec;
  spec.algorithm = "easgd";
  for (const bool asynchronous : {false, true}) {
    for (const int64_t average_every : {0, 1}) {
      spec.asynchronous = asynchronous;
      spec.average_every = average_every;  // of the models, not of the centre
      spec.period = 0;
      EXPECT_TRUE(ExchangeWarnings(spec, 2, 4).empty());
      ASSERT_EQ(ExchangeWarnings(spec, 2, 3).size(), 1u);
      EXPECT_TRUE(ExchangeWarnings(spec, 1, 3).empty());
      spec.period = 10;
      EXPECT_TRUE(ExchangeWarnings(spec, 2, 10).empty());
      ASSERT_EQ(ExchangeWarnings(spec, 2, 9).size(), 1u);
      EXPECT_NE(ExchangeWarnings(spec, 2, 9)[0].find("exchange.period"), std::string::npos);
    }
  }
}

TEST(ExchangeWarnings, AveragesAfterTheEndAreToldOfAnyMethod) {
  ExchangeSpec spec;
  spec.algorithm = "local-sgd";
  EXPECT_TRUE(ExchangeWarnings(spec, 2, 8).empty());
  ASSERT_EQ(ExchangeWarnings(spec, 2, 7).size(), 1u);
  EXPECT_NE(ExchangeWarnings(spec, 2, 7)[0].find("exchange.period"), std::string::npos);
  spec.algorithm = "none";
  spec.average_every = 1000;
  ASSERT_EQ(ExchangeWarnings(spec, 2, 999).size(), 1u);
  EXPECT_NE(ExchangeWarnings(spec, 2, 999)[0].find("exchange.average_every"), std::string::npos);
}

}  // namespace
}  // namespace gg
