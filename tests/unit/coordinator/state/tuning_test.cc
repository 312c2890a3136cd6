// SPDX-License-Identifier: Apache-2.0
//
// How the coordinator fits the exchange to slow links.
#include "coordinator/state/tuning/messages.h"
#include "coordinator/state/tuning/price.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/script_rules.h"
#include "gmock/gmock.h"
#include "tests/unit/coordinator/state/tuning_fixture.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(TuningTest, TheSettingsFollowTheLink) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start();
  Train(1);
  EXPECT_EQ(tuning(), (ExchangeTuning{.overlap = "step", .encoding = "int8", .fragments = 2}));
  EXPECT_THAT(Notes("ExchangeTuned"),
              ElementsAre(AllOf(HasSubstr("200 Mbit/s"), HasSubstr("int8, fragments 2"),
                                testing::ContainsRegex("price is [12] % more steps"))));
  SetLink(230);  // within the margin
  Train(10);
  SetLink(50);  // for a moment
  Train(2);
  SetLink(200);
  Train(5);
  EXPECT_EQ(views_, 1);
  SetLink(50);
  Train(4);
  EXPECT_EQ(tuning().fragments, 6);
  SetLink(10000);
  Train(4);
  EXPECT_EQ(tuning(), ExchangeTuning());
  EXPECT_EQ(views_, 3);
  EXPECT_THAT(Notes("LinkBound"), IsEmpty());
}

TEST_F(TuningTest, ASlowLinkGetsSignsWhileItLasts) {
  spec_.exchange.tune = "auto";
  signs_seconds_ = 0.001;
  total_steps_ = 5000;
  SetLink(80);  // 3.7 bits a parameter and step
  Start();
  Train(10);
  EXPECT_EQ(tuning(), ExchangeTuning{.algorithm = "sign-mean"});
  EXPECT_THAT(Notes("ExchangeTuned"), ElementsAre(HasSubstr("With algorithm sign-mean a whole")));
  SetLink(25);  // 1.15 bits, with no room for the headers of two fragments
  Train(10);
  EXPECT_EQ(tuning(), (ExchangeTuning{.fragments = 3, .algorithm = "sign-mean"}));
  SetLink(10000);
  Train(10);
  EXPECT_EQ(tuning(), ExchangeTuning());
  EXPECT_EQ(views_, 3);
}

TEST_F(TuningTest, AWorkerWithoutTheMemoryKeepsItsJobOnGossip) {
  spec_.exchange.tune = "auto";
  signs_seconds_ = 0.001;
  total_steps_ = 5000;
  lacks_memory_ = "w2";
  SetLink(80);
  Start();
  Train(10);
  EXPECT_EQ(tuning().encoding, "int8");
}

TEST_F(TuningTest, TheForecastOfSignsCountsTheAnswersThatAStepDoesNotHide) {
  spec_.exchange.algorithm = "sign-mean";
  LinkFacts link = {.bytes_per_second = 10000 * kMegabit,
                    .step_seconds = 0.5,
                    .parameters = 1e9,
                    .workers = 2,
                    .total_steps = 5000};
  EXPECT_GT(ForecastOf(spec_.exchange, link, {}).step_seconds, 1);
  EXPECT_EQ(ForecastOf(spec_.exchange, link, {.fragments = 4}).step_seconds, 0.5);
  link.owner_cpus = 8;
  EXPECT_EQ(ForecastOf(spec_.exchange, link, {}).step_seconds, 0.5);
}

TEST_F(TuningTest, SignsReplaceNothingThatTheJobHasSet) {
  total_steps_ = 5000;
  SetLink(80);
  link_.signs_seconds = 0.001;
  ASSERT_EQ(FitToLink(spec_, link_).algorithm, "sign-mean");
  std::vector<ExchangeSpec> chosen(6);
  chosen[0].schedule = "ring";
  chosen[1].average_every = 50;
  chosen[2].encoding = "int8";
  chosen[3].fragments = 2;
  chosen[4].fixed = {"algorithm"};
  chosen[5].partners = 2;
  for (const ExchangeSpec& exchange : chosen) {
    spec_.exchange = exchange;
    EXPECT_EQ(FitToLink(spec_, link_).algorithm, "");
  }
  spec_.exchange = ExchangeSpec();
  spec_.exchange.algorithm = "sign-mean";
  SetLink(25);
  EXPECT_EQ(FitToLink(spec_, link_), ExchangeTuning{.fragments = 2});
}

TEST_F(TuningTest, TheIdleLinkTunesTheJobBeforeAStepHasWaited) {
  spec_.exchange.tune = "auto";
  Start();
  SetLink(200);
  for (ModelledWorker& w : workers_) {
    EXPECT_EQ(tuning(), ExchangeTuning());
    now_ += state_.options.progress_interval;
    w.unreported = {1, w.step_seconds};
    Report(w);
  }
  EXPECT_EQ(tuning().encoding, "int8");
  Train(20);
  EXPECT_THAT(Notes("ExchangeTuned"), SizeIs(1));
}

TEST_F(TuningTest, TheIdleLinkTunesAlthoughOneWorkerIsAStepAhead) {
  spec_.exchange.tune = "auto";
  Start();
  SetLink(200);
  for (const size_t rank : {0, 0, 1, 2, 3}) {
    now_ += state_.options.progress_interval;
    workers_[rank].unreported = {1, workers_[rank].step_seconds};
    Report(workers_[rank]);
  }
  EXPECT_EQ(tuning().encoding, "int8");
}

TEST_F(TuningTest, AShortJobTakesSignsIfGossipWouldEndWithAnExactMean) {
  spec_.exchange.max_loss_gap = 1;
  total_steps_ = 20;
  SetLink(80);
  link_.signs_seconds = 0.001;
  EXPECT_EQ(FitToLink(spec_, link_).algorithm, "sign-mean");
  spec_.exchange.final_average = false;
  EXPECT_EQ(FitToLink(spec_, link_).algorithm, "");
}

TEST_F(TuningTest, OneLowReadingOfTheIdleLinkCountsOnlyBeyondTheProbesError) {
  Start();
  SetLink(200);
  for (const auto& [uplink, megabits] : {std::pair{0.7, 200}, {0.1, 30}}) {
    workers_[2].uplink = uplink;
    for (ModelledWorker& w : workers_) {
      w.starts = true;
      w.unreported = {1, w.step_seconds};
      Report(w);
    }
    EXPECT_NEAR(MeasuredLinks(job()).value_or(LinkFacts()).bytes_per_second / kMegabit, megabits,
                1);
  }
}

TEST_F(TuningTest, ALargeSavingDoesNotWaitForTenViewCosts) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start();
  for (int slice = 0; slice < 40 && views_ == 0; ++slice) Train(0.05);
  Freeze(0, 3);  // what the view costs
  SetLink(10000);
  Train(10);
  EXPECT_EQ(views_, 1);
  SetLink(50);
  Train(4);
  EXPECT_EQ(views_, 2);
  EXPECT_EQ(tuning().fragments, 6);
}

TEST_F(TuningTest, LongerStepsLeadToOneMilderRung) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start();
  Train(1);
  for (ModelledWorker& w : workers_) w.step_seconds = 0.035;
  Train(30);
  EXPECT_EQ(tuning(), (ExchangeTuning{.overlap = "step", .encoding = "int8"}));
  EXPECT_EQ(views_, 2);
}

TEST_F(TuningTest, BusyCoresAreNoSlowLink) {
  spec_.exchange.tune = "auto";
  SetLink(10000);
  busy_wait_ = 0.03;
  Start();
  Train(10);
  EXPECT_EQ(views_, 0);
  EXPECT_THAT(Notes("LinkBound"), IsEmpty());
}

TEST_F(TuningTest, NoLinkIsTunedWhileAWorkerJoins) {
  spec_.exchange.tune = "auto";
  Start();
  Train(5);
  Register({"joiner", 99});
  SetLink(200);
  Train(5);
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, FixedFieldsAreLeftAlone) {
  SetLink(200);
  spec_.exchange.fixed = {"fragments", "overlap"};
  spec_.exchange.encoding = "fp16";
  EXPECT_EQ(FitToLink(spec_, link_), (ExchangeTuning{.period = 3}));
  spec_.exchange = ExchangeSpec();
  SetLink(2000, 0.05);
  EXPECT_EQ(
      FitToLink(spec_, link_),
      (ExchangeTuning{.overlap = "step", .encoding = "bf16", .period = 4, .ring_paused = true}));
}

TEST_F(TuningTest, OnlyALongRunGivesUpItsPartnersOnAGoodLink) {
  spec_.exchange.tune = "auto";
  spec_.exchange.overlap = "step";
  spec_.exchange.fixed = {"encoding"};
  SetLink(4000);
  link_.workers = 16;
  EXPECT_EQ(FitToLink(spec_, link_), (ExchangeTuning{.partners = 1}));
  link_.total_steps = 1000;
  EXPECT_EQ(FitToLink(spec_, link_), ExchangeTuning());
  EXPECT_TRUE(WaitingPays(spec_, link_));
}

TEST_F(TuningTest, ALinkThatReadsLowCostsNoPartner) {
  spec_.exchange.tune = "auto";
  spec_.exchange.overlap = "step";
  spec_.exchange.max_loss_gap = 1;
  const auto partners = [&](double megabits) {
    SetLink(megabits);
    link_.step_seconds = 0.113;
    link_.parameters = 133000;
    link_.workers = 16;
    link_.total_steps = 370;
    return PlanOf(Tuned(spec_, FitToLink(spec_, link_)).exchange, 16).partners;
  };
  // What 16 workers on two cores read of 100 Mbit/s.
  for (const double megabits : {36, 41, 67, 100}) EXPECT_EQ(partners(megabits), 3) << megabits;
  EXPECT_EQ(partners(10), 1);
}

TEST_F(TuningTest, FragmentsThatLoseMoreThanTheySaveAreNotTaken) {
  spec_.exchange.max_loss_gap = 1;
  SetLink(200);  // int8 alone leaves a wait of 8 %
  EXPECT_EQ(FitToLink(spec_, link_).fragments, 2);
  link_.workers = 16;
  link_.total_steps = 300;
  EXPECT_EQ(FitToLink(spec_, link_), (ExchangeTuning{.overlap = "step", .encoding = "int8"}));
}

TEST_F(TuningTest, PartnersGrowWithTheWorkersOnlyWhereTheTunerMayTakeThemBack) {
  EXPECT_EQ(PlanOf(spec_.exchange, 64).partners, 1);
  spec_.exchange.tune = "auto";
  for (const auto& [workers, partners] : {std::pair{8, 1}, {9, 3}, {32, 3}, {33, 4}, {10000, 4}})
    EXPECT_EQ(PlanOf(spec_.exchange, workers).partners, partners);
  spec_.train.deterministic = true;
  EXPECT_EQ(PlanOf(Tuned(spec_, {}).exchange, 64).partners, 1);
  spec_.train.deterministic = false;
  spec_.exchange.partners = 2;
  SetLink(20);
  EXPECT_EQ(PlanOf(Tuned(spec_, FitToLink(spec_, link_)).exchange, 4).partners, 2);
}

TEST_F(TuningTest, ALargeJobKeepsToTwoPartnersAndFewBytesOnEveryLink) {
  spec_.exchange.tune = "auto";
  for (const int workers : {8, 16, 64}) {
    for (const double megabits : {5, 50, 500, 5000, 50000}) {
      for (const double round_trip : {0.0002, 0.02, 0.2}) {
        SetLink(megabits, round_trip);
        link_.workers = workers;
        link_.defaults = DefaultTuning(spec_, workers);
        const ExchangeTuning fit = FitToLink(spec_, link_);
        const ExchangeSpec tuned = WithSettings(spec_.exchange, link_, fit);
        const double bytes =
            TransferSeconds(tuned, link_) * link_.bytes_per_second / link_.parameters;
        EXPECT_LE(PlanOf(tuned, workers).partners, 2);
        EXPECT_LE(bytes, 0.85 * 8 * (workers - 1) / workers) << workers << " " << megabits;
      }
    }
  }
}

TEST_F(TuningTest, OnlyALongLinkHidesTheWeightsForAStep) {
  spec_.exchange.tune = "auto";
  spec_.exchange.max_loss_gap = 1;
  const auto fit = [&](double round_trip) {
    SetLink(10000, round_trip);
    link_.workers = 16;
    link_.total_steps = 1000;
    link_.defaults = DefaultTuning(spec_, 16);
    return FitToLink(spec_, link_);
  };
  EXPECT_EQ(fit(0.0001), ExchangeTuning());
  const ExchangeTuning on_long_link = fit(0.01);
  EXPECT_EQ(on_long_link.overlap, "step");
  EXPECT_EQ(on_long_link.payload, "weights");
  EXPECT_THAT(TunedMessage(spec_, link_, on_long_link), HasSubstr("mixed a step late, because"));
}

TEST_F(TuningTest, AnEndedJobShowsTheDefaultsThatItRanWith) {
  spec_.exchange.tune = "auto";
  spec_.workers.min = spec_.workers.max = 9;
  for (int i = 0; i < 5; ++i) AddWorker();
  Start();
  Train(1);
  Feed(input::CancelJob{"job", "enough"});
  ASSERT_EQ(job().state, JobState::kCancelled);
  EXPECT_EQ(tuning().encoding, "int8");
  EXPECT_EQ(tuning().partners, 2);
}

TEST_F(TuningTest, TheJobsOwnQueueIsNoRoundTrip) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start();
  Train(5);
  workers_[0].uplink = 100;  // its answers still queue at the next rank
  SetLink(200, 0.06);
  Train(10);
  EXPECT_LT(job().members[0].pace.link_round_trip_seconds, 0.001);
  SetLink(200, 0.2);
  Train(10);
  EXPECT_EQ(job().members[0].pace.link_round_trip_seconds, 0.2);
}

TEST_F(TuningTest, TheRingKeepsToATenthOfTheLink) {
  SetLink(200);
  link_.ring_bytes_per_step = 45000;
  EXPECT_FALSE(FitToLink(spec_, link_).ring_paused);
  link_.ring_bytes_per_step = 55000;
  EXPECT_TRUE(FitToLink(spec_, link_).ring_paused);
}

TEST_F(TuningTest, ALinkBoundJobIsAdvisedOnce) {
  SetLink(200);
  Start();
  Train(20);
  EXPECT_THAT(Notes("LinkBound"), ElementsAre(AllOf(HasSubstr("200 Mbit/s"), HasSubstr("up to 3."),
                                                    HasSubstr("spec.exchange.tune: auto"))));
  EXPECT_EQ(views_, 0);
}

TEST(TuningPrice, TheLossGapIsThatOfTheQualityBenchmark) {
  const auto gap = [](const ExchangeTuning& settings) {
    return LossGap(StepsToLoss(Tuned(JobSpec(), settings).exchange, 16, 300));
  };
  // docs/benchmarks/quality.md#prices
  EXPECT_NEAR(gap({.encoding = "int8", .payload = "weights-momentum"}), 0.040, 0.01);
  EXPECT_NEAR(gap({.overlap = "step", .partners = 3}), 0.022, 0.01);
  EXPECT_NEAR(gap({.overlap = "step"}), 0.126, 0.01);
  EXPECT_NEAR(gap({.overlap = "step", .fragments = 12}), 0.390, 0.01);
  EXPECT_NEAR(gap({.algorithm = "sign-mean"}), 0.049, 0.01);
}

TEST_F(TuningTest, ASecondLossReopensNoEarlierEpochThanTheFirst) {
  spec_.train.epochs = 2000;
  spec_.exchange.tune = "auto";
  SetLink(2000, 0.05);
  Start();
  Train(15);
  ASSERT_TRUE(tuning().ring_paused);
  Feed(input::WorkerLeaving{From(workers_[1]), "preempted"});
  const std::optional<uint64_t> first = sent_.back().reopen_epoch;
  ASSERT_GE(first, 3u);
  Feed(input::WorkerLeaving{From(workers_[2]), "preempted"});
  EXPECT_GE(sent_.back().reopen_epoch, *first - 1);
  EXPECT_LE(sent_.back().reopen_epoch, first);
}

TEST_F(TuningTest, FreshPartnersHideAllButTheUpdate) {
  spec_ = Tuned(spec_, {.encoding = "int8", .partners = 2, .payload = "weights-momentum"});
  SetLink(1000, 0);
  const double bit = kTunedParameters / 1e9;  // the seconds of one for each parameter
  EXPECT_NEAR(TransferSeconds(spec_.exchange, link_), 2 * (17.2 + 4.25) * bit, 1e-9);
  EXPECT_NEAR(ForecastOf(spec_.exchange, link_, {}).step_seconds, 0.02 + 2 * 4.25 * bit, 1e-5);
  spec_.exchange.encoding = "fp32";
  EXPECT_NEAR(ForecastOf(spec_.exchange, link_, {}).step_seconds, 0.2 * 0.02 + 2 * 128 * bit, 1e-5);
}

TEST_F(TuningTest, NoLinkMakesAScriptGiveUpItsResult) {
  spec_.script.command = {"python", "train.py"};
  ApplyScriptDefaults(&spec_);
  int withheld_count = 0, rounded_count = 0;
  const auto check = [&] {
    const ExchangeTuning fit = FitToLink(spec_, link_);
    const ExchangeSpec tuned = WithSettings(spec_.exchange, link_, fit);
    const double own_gap = LossGap(ForecastOf(spec_.exchange, link_, {}).steps);
    EXPECT_LE(LossGap(ForecastOf(spec_.exchange, link_, fit).steps), std::max(0.05, own_gap));
    if (PlanOf(tuned).fresh_workers == 0) {
      EXPECT_EQ(PlanOf(tuned).payload, Payload::kWeights);
      EXPECT_EQ(tuned.encoding, "fp32");
    }
    const std::optional<Withheld> withheld = WithheldByLossGap(spec_, link_);
    if (!withheld.has_value()) return;
    ++withheld_count;
    rounded_count += withheld->risk.empty() ? 0 : 1;
    JobSpec raised = spec_;
    raised.exchange.max_loss_gap = withheld->max_loss_gap;
    EXPECT_EQ(FitToLink(raised, link_), withheld->tuning);
  };
  for (const int workers : {2, 4, 16, 64}) {
    for (const double megabits : {5, 50, 500, 5000}) {
      for (const double round_trip : {0.0002, 0.2}) {
        for (const double steps : {300, 100000}) {
          SCOPED_TRACE(absl::StrCat(workers, " ", megabits, " ", round_trip, " ", steps));
          SetLink(megabits, round_trip);
          link_.workers = workers;
          link_.total_steps = steps;
          link_.defaults = DefaultTuning(spec_, workers);
          check();
          link_.signs_seconds = 0.001;
          check();
        }
      }
    }
  }
  EXPECT_GT(withheld_count, 0);
  EXPECT_GT(rounded_count, 0);
}

TEST_F(TuningTest, AScriptThatFindsRareRowsReturnsToFreshPartners) {
  spec_.script.command = {"python", "train.py"};
  ApplyScriptDefaults(&spec_);
  signs_seconds_ = 0.001;
  total_steps_ = 5000;
  SetLink(80);
  Start();
  Train(10);
  ASSERT_EQ(tuning().algorithm, "sign-mean");
  has_rare_rows_ = "w2";
  Train(20);
  EXPECT_EQ(tuning().algorithm, "");
  link_.defaults = DefaultTuning(spec_, 4);
  EXPECT_EQ(PlanOf(WithSettings(spec_.exchange, link_, tuning()), 4).fresh_workers, 4);
  EXPECT_THAT(Notes("LinkBound"), ElementsAre(HasSubstr("rarely used rows")));
}

TEST_F(TuningTest, AJobThatAsksForMomentumKeepsFreshPartners) {
  spec_.exchange.payload = "weights-momentum";
  spec_.exchange.tune = "auto";
  spec_.exchange.max_loss_gap = 1;
  SetLink(20, 0.05);
  const ExchangeTuning fit = FitToLink(spec_, link_);
  EXPECT_EQ(fit.encoding, "int8");
  EXPECT_EQ(PlanOf(WithSettings(spec_.exchange, link_, fit), 4).fresh_workers, 4);
}

TEST_F(TuningTest, AJobThatItsBoundKeepsLinkBoundHearsOfTheFieldOnce) {
  spec_.exchange.tune = "auto";
  total_steps_ = 1000;
  SetLink(20);
  Start();
  Train(30);
  EXPECT_LE(LossGap(ForecastOf(spec_.exchange, link_, job().tuning).steps), 0.05);
  EXPECT_THAT(Notes("ExchangeTuned"), ElementsAre(HasSubstr("nats without those steps")));
  EXPECT_THAT(Notes("LinkBound"),
              ElementsAre(HasSubstr("raise spec.exchange.max_loss_gap from 0.05 to 0.")));
  for (const JobNote& note : job().notes) EXPECT_FALSE(note.warning) << note.message;
}

TEST_F(TuningTest, TheAdviceSaysWhyTuningCannotAct) {
  spec_.exchange.tune = "auto";
  spec_.train.deterministic = true;
  SetLink(200);
  Start();
  Train(5);
  EXPECT_THAT(Notes("LinkBound"), ElementsAre(AllOf(HasSubstr("spec.train.deterministic"),
                                                    HasSubstr("encoding: int8"))));
}

}  // namespace
}  // namespace gg
