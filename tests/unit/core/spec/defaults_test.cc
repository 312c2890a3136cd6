// SPDX-License-Identifier: Apache-2.0
// The settings with which `tune: auto` begins, and the number of workers that Adam then matches.
#include "core/spec/exchange/defaults.h"

#include <vector>

#include "core/spec/exchange/fresh.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_rules.h"
#include "core/spec/script_rules.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

JobSpec TunedScript() {
  JobSpec spec;
  spec.script.command = {"python", "train.py"};
  ApplyScriptDefaults(&spec);
  return spec;
}

ExchangePlan PlanFor(const JobSpec& spec, int64_t workers, bool all_mix_momentum = true) {
  return PlanOf(TunedForView(spec, {}, workers, all_mix_momentum).exchange, workers);
}

TEST(ExchangeDefaults, AScriptHasFreshPartnersAtEverySizeAndSendsLessThanARing) {
  for (const int64_t workers : {2, 3, 4, 5, 8, 9, 33, 1024}) {
    const ExchangeSpec exchange = TunedForView(TunedScript(), {}, workers, true).exchange;
    const ExchangePlan plan = PlanOf(exchange, workers);
    EXPECT_EQ(plan.fresh_workers, workers);
    EXPECT_EQ(plan.partners, workers <= 4 ? 1 : 2);
    EXPECT_EQ(exchange.encoding, "int8");
    const auto size = static_cast<double>(workers);
    const FreshBytes bytes = FreshBytesOf(exchange.encoding);
    EXPECT_LT(static_cast<double>(plan.partners) * (bytes.state + bytes.update),
              0.85 * 8 * (size - 1) / size);
  }
  EXPECT_EQ(DefaultTuning(TunedScript(), 1), ExchangeTuning());
}

TEST(ExchangeDefaults, ABuiltInJobHasFreshPartnersFromEightWorkers) {
  JobSpec spec;
  spec.exchange.tune = "auto";
  EXPECT_EQ(DefaultTuning(spec, 7), ExchangeTuning());
  EXPECT_EQ(PlanFor(spec, 8).fresh_workers, 8);
  EXPECT_EQ(PlanFor(spec, 8).partners, 2);
}

TEST(ExchangeDefaults, SettingsThatRuleOutFreshPartnersGetNoMomentumAndNoInt8) {
  std::vector<JobSpec> specs(6, TunedScript());
  specs[0].exchange.fixed = {"overlap"};  // which is step
  specs[1].exchange.fragments = 2;
  specs[2].exchange.period = 2;
  specs[3].exchange.fixed = {"payload"};
  specs[4].exchange.tune = "none";
  specs[5].train.deterministic = true;
  for (const JobSpec& spec : specs) {
    for (const int64_t workers : {2, 16}) EXPECT_EQ(DefaultTuning(spec, workers), ExchangeTuning());
  }
  const ExchangeTuning defaults = DefaultTuning(TunedScript(), 16);
  for (const ExchangeTuning& late :
       {ExchangeTuning{.overlap = "step"}, {.fragments = 2}, {.period = 2}}) {
    EXPECT_EQ(WithDefaults(late, defaults), late);
  }
}

TEST(ExchangeDefaults, SomeJobsSendOnlyWeights) {
  JobSpec fixed = TunedScript();
  fixed.exchange.fixed = {"payload"};
  JobSpec lamb;
  lamb.exchange.tune = "auto";
  lamb.optimizer.name = "lamb";
  const JobSpec script = TunedScript();
  for (const ExchangePlan& plan :
       {PlanFor(fixed, 16), PlanFor(lamb, 16), PlanFor(script, 16, false)}) {
    EXPECT_EQ(plan.payload, Payload::kWeights);
    EXPECT_EQ(plan.partners, 3);
  }
}

TEST(ExchangeDefaults, WhatTheJobSetsStays) {
  JobSpec spec = TunedScript();
  spec.exchange.overlap = "none";
  spec.exchange.fixed = {"overlap", "encoding"};
  EXPECT_EQ(DefaultTuning(spec, 16), (ExchangeTuning{.payload = "weights-momentum"}));
  spec = TunedScript();
  spec.exchange.partners = 1;
  EXPECT_EQ(PlanFor(spec, 16).partners, 1);
  EXPECT_EQ(PlanFor(spec, 16).fresh_workers, 16);
}

TEST(ExchangeDefaults, AdamMatchesAllFreshWorkers) {
  const ExchangePlan fresh = PlanFor(TunedScript(), 64);
  EXPECT_EQ(WorkersToMatch(fresh, 64), 64);
  EXPECT_EQ(WorkersToMatch(PlanFor(TunedScript(), 64, false), 64), 32);
  EXPECT_EQ(WorkersToMatch(PlanFor(TunedScript(), 4), 4), 4);
}

TEST(ExchangeDefaults, SeldomMixingGetsLessCorrection) {
  EXPECT_EQ(WorkersToMatch(/*mix_steps=*/0, 16), 1);
  EXPECT_EQ(WorkersToMatch(0.25, 16), 16);
  EXPECT_EQ(WorkersToMatch(1, 16), 8);
  EXPECT_EQ(WorkersToMatch(4, 16), 2);
  EXPECT_EQ(WorkersToMatch(64, 16), 1);
}

TEST(ExchangeDefaults, MixedMomentumIsAlwaysCorrected) {
  JobSpec spec = TunedScript();
  spec.exchange.fragments = 16;
  spec.exchange.payload = "weights-momentum";
  EXPECT_EQ(WorkersToMatch(PlanFor(spec, 16), 16), 2);
  EXPECT_EQ(WorkersToMatch(PlanFor(spec, 16, false), 16), 1);
  spec.exchange.algorithm = "allreduce";
  EXPECT_EQ(WorkersToMatch(PlanFor(spec, 16), 16), 1);
}

TEST(ExchangeDefaults, ManyWorkersCannotGossipGradientsAlone) {
  JobSpec spec;
  spec.exchange.payload = "gradients";
  spec.workers.min = 2;
  spec.workers.max = 8;
  ASSERT_EQ(ExchangeErrors(spec).size(), 1u);
  for (const FieldError& warning : ExchangeWarnings(spec, {})) {
    EXPECT_NE(warning.path, "spec.exchange.payload");
  }
  EXPECT_EQ(ExchangeErrors(spec).front().path, "spec.exchange.payload");
  spec.exchange.average_every = 8;
  EXPECT_TRUE(ExchangeErrors(spec).empty());
}

}  // namespace
}  // namespace gg
