// SPDX-License-Identifier: Apache-2.0
//
// Stragglers and slow links: modelled workers follow the coordinator's views in simulated time.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <numeric>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/tuning/links.h"
#include "coordinator/state/tuning/shares.h"
#include "core/checkpoint_id.h"
#include "core/rng.h"
#include "core/spec/exchange/plan.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Ge;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Le;
using ::testing::SizeIs;

constexpr double kMegabit = 1e6 / 8;
constexpr uint64_t kTunedParameters = 431080;  // 69 ms at 200 Mbit/s

class TuningTest : public testing::Test {
 protected:
  struct ModelledWorker {
    std::string id;
    uint64_t session = 0;
    double step_seconds = 0.02;
    bool frozen = false;
    double position = 0;
    StepTotals unreported = {};
    bool starts = true;
    double uplink = 1;  // times the rate of the link
  };

  TuningTest() {
    state_.options.settle = absl::ZeroDuration();
    state_.options.lease = absl::Seconds(30);
    spec_.name = "job";
    spec_.workers.min = 4;
    spec_.workers.max = 5;
  }

  const Job& job() const { return *FindJob(state_, "job"); }
  const ExchangeTuning& tuning() const { return job().tuning.exchange; }
  input::About About() const { return {"j", job().view}; }
  static input::Speaker From(const ModelledWorker& w) { return {w.id, w.session}; }

  void Feed(const Input& input) {
    Decision decision = Decide(state_, input, now_);
    for (int round = 0; round == 0 || !decision.events.empty(); ++round) {
      ASSERT_LT(round, 100) << "the ticks do not end";
      for (const Event& event : decision.events) {
        if (IsDurable(event)) stored_.push_back(event);
        Apply(event, &state_);
        if (std::holds_alternative<event::JobRegrouped>(event)) EnterView();
      }
      for (const Command& command : decision.commands) {
        if (const auto* view = std::get_if<command::NewView>(&command.body)) sent_.push_back(*view);
      }
      decision = Decide(state_, input::Tick{}, now_);
    }
  }
  // The rendezvous redistributes what is unread.
  void EnterView() {
    ++views_;
    double mean = 0;
    for (const ModelledWorker& w : workers_) mean += w.position / std::ssize(workers_);
    for (ModelledWorker& w : workers_) w = {w.id, w.session, w.step_seconds, w.frozen, mean};
  }
  void Register(const ModelledWorker& w, bool takes_tuning, uint64_t view = 0) {
    input::WorkerRegistered in;
    in.session = w.session;
    in.info.worker_id = w.id;
    in.info.transport = "grpc";
    in.info.takes_tuning = in.info.takes_signs = takes_tuning;
    in.job_id = view > 0 ? "j" : "";
    in.view = view;
    Feed(in);
  }
  void AddWorker(bool takes_tuning = true) {
    ++sessions_;
    workers_.push_back({absl::StrCat("w", sessions_), sessions_});
    Register(workers_.back(), takes_tuning);
  }
  void Prepare(const ModelledWorker& w) {
    PreparedReport report;
    report.parameter_count = kTunedParameters;
    report.total_steps = total_steps_;
    Feed(input::WorkerPrepared{From(w), About(), report});
  }
  void Start(bool last_takes_tuning = true) {
    for (int i = 0; i < 4; ++i) AddWorker(i < 3 || last_takes_tuning);
    Feed(input::SubmitJob{"j", "", spec_});
    for (const ModelledWorker& w : workers_) Prepare(w);
  }

  // The time of a step with its waiting; infinite while nobody gets further.
  double LockStepSeconds() const {
    double seconds = 0;
    for (const ModelledWorker& w : workers_) {
      if (w.frozen) return std::numeric_limits<double>::infinity();
      seconds = std::max(seconds, w.step_seconds);
    }
    if (link_.bytes_per_second == 0) return seconds + busy_wait_;
    const double exchange = TransferSeconds(Tuned(spec_, tuning()).exchange, link_);
    return std::max(seconds, exchange + 1.5 * link_.round_trip_seconds) + busy_wait_;
  }
  void Report(ModelledWorker& w) {
    StepTotals done = std::exchange(w.unreported, {});
    done.Add({1, w.step_seconds, 0, done.wait_seconds / done.steps},
             std::round(done.steps) - done.steps);
    ProgressReport report;
    report.step = static_cast<uint64_t>(w.position) + 1;
    report.epoch = static_cast<double>(report.step * spec_.train.epochs) / total_steps_;
    report.measured_steps = std::exchange(w.starts, false) ? 0 : std::lround(done.steps);
    report.step_seconds = done.own_step() * (0.95 + 0.001 * rng_.Below(100));
    report.step_wait_seconds = done.wait_seconds / done.steps;
    report.link_bytes_per_second = w.uplink * link_.bytes_per_second;
    report.link_round_trip_seconds = link_.round_trip_seconds;
    report.signs_seconds = w.id == lacks_memory_ ? 0 : signs_seconds_;
    Feed(input::WorkerProgress{From(w), About(), report});
  }
  void Train(double seconds) {
    constexpr double kSlice = 0.05;
    for (int64_t slice = 0; slice < std::lround(seconds / kSlice); ++slice) {
      now_ += absl::Seconds(kSlice);
      for (size_t rank = 0; rank < workers_.size(); ++rank) {
        ModelledWorker& w = workers_[rank];
        const std::vector<int64_t>& shares = tuning().shares;
        const double steps =
            w.frozen ? 0 : kSlice / (shares.empty() ? LockStepSeconds() : w.step_seconds);
        const double own = w.frozen ? kSlice : steps * w.step_seconds;
        w.unreported.Add({steps, own, 0, kSlice - own});
        const double sum = std::accumulate(shares.begin(), shares.end(), 0.0);
        w.position += shares.empty() ? steps : steps * sum / std::ssize(shares) / shares[rank];
        if (steps > 0 && w.unreported.steps >= 1 && w.unreported.seconds() > 0.19) Report(w);
      }
    }
  }
  void Freeze(size_t rank, double seconds) {
    workers_[rank].frozen = true;
    Train(seconds);
    workers_[rank].frozen = false;
  }
  void StartWithStraggler() {
    Start();
    Train(10);
    workers_[3].step_seconds *= 5;
    Train(3.5);
  }
  void SetLink(double megabits, double round_trip = 0.0002) {
    link_ = {.bytes_per_second = megabits * kMegabit,
             .round_trip_seconds = round_trip,
             .step_seconds = 0.02,
             .parameters = kTunedParameters,
             .workers = 4,
             .total_steps = static_cast<double>(total_steps_)};
  }
  std::vector<std::string> Notes(const std::string& reason) const {
    std::vector<std::string> messages;
    for (const JobNote& note : job().notes) {
      if (note.reason == reason) messages.push_back(note.message);
    }
    return messages;
  }

  ClusterState state_;
  JobSpec spec_;
  uint64_t total_steps_ = 100000;
  LinkFacts link_;
  double busy_wait_ = 0, signs_seconds_ = 0;
  std::string lacks_memory_;
  std::vector<ModelledWorker> workers_;
  std::vector<Event> stored_;
  std::vector<command::NewView> sent_;
  int views_ = 0;
  uint64_t sessions_ = 0;
  absl::Time now_ = absl::UnixEpoch();
  Rng rng_{1, "tuning-test"};
};

TEST_F(TuningTest, AHealthyJobStaysInLockStepThroughAPauseOfAll) {
  Start();
  Train(10);
  for (ModelledWorker& w : workers_) w.frozen = true;
  Train(3);
  for (ModelledWorker& w : workers_) {
    w.frozen = false;
    w.unreported.steps += 1;
    Report(w);
    now_ += absl::Milliseconds(250);
  }
  Train(10);
  EXPECT_THAT(Notes("Straggler"), IsEmpty());
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, ASlowWorkerGetsItsShareAndThenTheFullOneAgain) {
  total_steps_ = 10000;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), ElementsAre(HasSubstr("worker w4")));
  EXPECT_THAT(Notes("NoWait"), ElementsAre(AllOf(HasSubstr("w4"), HasSubstr("bit-reproducible"))));
  EXPECT_THAT(tuning().shares, ElementsAre(Ge(61), Ge(61), Ge(61), AllOf(Ge(12), Le(14))));
  ASSERT_THAT(sent_, SizeIs(4));
  for (const command::NewView& view : sent_) EXPECT_EQ(*view.tuning, tuning());
  Train(20);
  EXPECT_EQ(views_, 1);
  workers_[3].step_seconds = 0.02;
  Train(10);
  EXPECT_THAT(tuning().shares, Each(Ge(60)));
  EXPECT_LE(views_, 3);
  EXPECT_THAT(Notes("StragglerRecovered"), SizeIs(1));
  EXPECT_EQ(job().interruptions, 0);
}

TEST_F(TuningTest, AScriptThatNeedsLockStepGetsItForGood) {
  StartWithStraggler();
  ASSERT_TRUE(tuning().no_wait());
  for (int i = 0; i < 2; ++i) {
    input::WorkerIncident incident;
    incident.from = From(workers_[0]);
    incident.about = About();
    incident.reason = "lock-step";
    incident.detail = "it averages";
    Feed(incident);
    Train(10);
    EXPECT_FALSE(tuning().no_wait());
  }
  EXPECT_EQ(views_, 2);
  EXPECT_THAT(Notes("LockStepNeeded"), ElementsAre("it averages"));
}

TEST_F(TuningTest, APauseEndsNoWaitOnlyIfMembersAreCheckpointsApart) {
  spec_.checkpoint.folder = "/checkpoints";
  StartWithStraggler();
  Feed(input::PauseJob{"job", ""});
  for (const uint64_t number : {1u, 2u}) {
    EXPECT_TRUE(tuning().no_wait());
    Feed(input::WorkerCheckpointed{
        From(workers_[0]),
        About(),
        {.name = NameOf(CheckpointId{number, job().view}), .workers = 4, .error = ""}});
    Train(10);
  }
  EXPECT_FALSE(tuning().no_wait());
  EXPECT_THAT(Notes("LockStep"), ElementsAre(HasSubstr("to pause")));
}

TEST_F(TuningTest, TheCalmTimeBeforeLockStepDoubles) {
  StartWithStraggler();
  for (const double calm : {60, 120}) {
    workers_[3].step_seconds = 0.02;
    Train(calm);
    EXPECT_TRUE(tuning().no_wait());
    Train(15);
    EXPECT_EQ(tuning(), ExchangeTuning());
    workers_[3].step_seconds = 0.1;
    Train(4);
  }
  EXPECT_THAT(Notes("LockStep"), SizeIs(2));
}

TEST_F(TuningTest, AWorkerThatFreezesNowAndThenSettles) {
  total_steps_ = 4000;  // the smallest tolerance of drift
  Start();
  Train(6);
  for (int i = 0; i < 12; ++i) {
    const int before = views_;
    Freeze(1, 2);
    EXPECT_EQ(views_, before);
    Train(3);
    ASSERT_THAT(tuning().shares, SizeIs(4));
    EXPECT_NEAR(tuning().shares[1], 0.6 * 64, 4);
  }
  EXPECT_LE(views_, 2);
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_THAT(Notes("StragglerRecovered"), IsEmpty());
}

TEST_F(TuningTest, RebalancingDoesNotFloodTheEvents) {
  total_steps_ = 20000;
  StartWithStraggler();
  for (int i = 0; i < 14; ++i) {
    workers_[3].step_seconds = i % 2 == 0 ? 0.02 : 0.1;
    Train(16);
  }
  EXPECT_GT(views_, 12);
  EXPECT_THAT(Notes("Rebalanced"), SizeIs(10));
}

TEST_F(TuningTest, ADeterministicJobOnlyNamesItsStraggler) {
  spec_.train.deterministic = true;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, EvictionWaitsTenSecondsInLockStep) {
  spec_.workers.stragglers = "evict";
  spec_.workers.min_left = 1;
  StartWithStraggler();
  Train(6);
  EXPECT_EQ(views_, 0);
  Train(1.5);
  EXPECT_THAT(Notes("WorkerEvicted"), SizeIs(1));
  EXPECT_EQ(tuning(), ExchangeTuning());
}

TEST_F(TuningTest, NoViewIsMadeInTheLastMoments) {
  total_steps_ = 526;
  StartWithStraggler();
  EXPECT_THAT(Notes("Straggler"), SizeIs(1));
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, NoViewIsMadeWhileAWorkerJoins) {
  Start();
  Train(10);
  Register({"joiner", 99}, true);
  workers_[3].step_seconds *= 5;
  Train(5);
  EXPECT_EQ(views_, 0);
}

TEST_F(TuningTest, AnOldWorkerKeepsItsJobUntuned) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start(/*last_takes_tuning=*/false);
  Train(5);
  workers_[0].step_seconds *= 5;
  Train(5);
  EXPECT_EQ(views_, 0);
  EXPECT_THAT(Notes("LinkBound"), ElementsAre(HasSubstr("w4 runs an earlier release")));
}

TEST_F(TuningTest, FragmentsWaitForWorkersThatKnowThem) {
  spec_.exchange.fragments = 2;
  Start(/*last_takes_tuning=*/false);
  EXPECT_EQ(job().state, JobState::kPending);
  EXPECT_THAT(job().reason, HasSubstr("1 of 4 registered workers are too old"));
  AddWorker();
  EXPECT_EQ(job().state, JobState::kStarting);
  EXPECT_EQ(RankOf(job(), "w4"), -1);
}

TEST_F(TuningTest, SharesFollowTheirWorkers) {
  StartWithStraggler();
  const int64_t slow = tuning().shares[3];
  Feed(input::WorkerLeaving{From(workers_[0]), ""});
  EXPECT_THAT(tuning().shares, ElementsAre(Ge(61), Ge(61), AllOf(Ge(slow), Le(slow + 1))));
  AddWorker();
  Prepare(workers_.back());
  EXPECT_THAT(sent_.back().tuning->shares, ElementsAre(Ge(61), Ge(61), Le(slow + 1), Ge(61)));

  const WorkerInfo straggler = job().members[2].worker;
  EXPECT_EQ(CarriedTuning(job(), {&straggler}), ViewTuning());
  const WorkerInfo old;
  EXPECT_EQ(CarriedTuning(job(), {&straggler, &old}), ViewTuning());
  EXPECT_THAT(SharesOf({1, 1000}), ElementsAre(1, 64));
}

TEST_F(TuningTest, ARestartedCoordinatorSendsTheSameTuning) {
  StartWithStraggler();
  const ExchangeTuning before = tuning();
  const ClusterOptions options = state_.options;
  state_ = ClusterState();
  state_.options = options;
  for (const Event& event : stored_) Apply(event, &state_);
  Feed(input::Recovered{});
  sent_.clear();
  Register(workers_[0], true, job().view - 1);
  ASSERT_THAT(sent_, SizeIs(1));
  EXPECT_EQ(*sent_[0].tuning, before);
  Apply(event::JobPutBack{"j", now_, "all are gone", "", /*restarts=*/true}, &state_);
  EXPECT_EQ(tuning(), ExchangeTuning());
}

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

TEST_F(TuningTest, ASlowLinkGetsSignsWhileItLastsAndNoOldWorkerJoins) {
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
  WorkerInfo earlier = job().members[0].worker;
  earlier.takes_signs = false;
  EXPECT_EQ(CarriedTuning(job(), {&job().members[1].worker, &earlier}), ViewTuning());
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

TEST_F(TuningTest, SignsReplaceNothingThatTheJobHasSet) {
  total_steps_ = 5000;
  SetLink(80);
  link_.signs_seconds = 0.001;
  ASSERT_EQ(FitToLink(spec_, link_).exchange.algorithm, "sign-mean");
  std::vector<ExchangeSpec> chosen(6);
  chosen[0].schedule = "ring";
  chosen[1].average_every = 50;
  chosen[2].encoding = "int8";
  chosen[3].fragments = 2;
  chosen[4].tune_except = {"algorithm"};
  chosen[5].partners = 2;
  for (const ExchangeSpec& exchange : chosen) {
    spec_.exchange = exchange;
    EXPECT_EQ(FitToLink(spec_, link_).exchange.algorithm, "");
  }
  spec_.exchange = ExchangeSpec();
  spec_.exchange.algorithm = "sign-mean";
  SetLink(25);
  EXPECT_EQ(FitToLink(spec_, link_), ViewTuning{{.fragments = 2}});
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

TEST_F(TuningTest, AStragglerKeepsItsSlownessWhileItIsNamed) {
  Start();
  Train(10);
  Freeze(3, 2.5);
  Train(4);
  ASSERT_EQ(job().members[3].slow_cause, "compute");
  EXPECT_GT(job().members[3].pace.slowness, 1.5);
}

TEST_F(TuningTest, OneLongWaitIsNoSlowness) {
  Start();
  Train(10);
  now_ += absl::Seconds(3);
  workers_[0].unreported = {1, workers_[0].step_seconds, 0, 3};
  Report(workers_[0]);
  EXPECT_NEAR(job().members[0].pace.slowness, 1, 0.2);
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

TEST_F(TuningTest, LatencyKeepsTheJobOutOfLockStep) {
  spec_.exchange.tune = "auto";
  SetLink(2000, 0.05);
  Start();
  Train(80);
  EXPECT_THAT(tuning().shares, ElementsAre(64, 64, 64, 64));
  EXPECT_EQ(views_, 1);
  SetLink(10000);
  Train(4);
  EXPECT_EQ(tuning(), ExchangeTuning());
}

TEST_F(TuningTest, AStragglerKeepsTheLinkSettings) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  StartWithStraggler();
  EXPECT_TRUE(tuning().no_wait());
  EXPECT_EQ(tuning().encoding, "int8");
}

TEST_F(TuningTest, FixedFieldsAreLeftAlone) {
  SetLink(200);
  spec_.exchange.tune_except = {"fragments", "overlap"};
  spec_.exchange.encoding = "fp16";
  EXPECT_EQ(FitToLink(spec_, link_), (ViewTuning{{.period = 3}}));
  spec_.exchange = ExchangeSpec();
  spec_.exchange.adaptive_deadline = false;
  SetLink(2000, 0.05);
  EXPECT_EQ(
      FitToLink(spec_, link_),
      (ViewTuning{{.overlap = "step", .encoding = "bf16", .period = 4, .ring_paused = true}}));
}

TEST_F(TuningTest, OnlyALongRunGivesUpItsPartnersOnAGoodLink) {
  spec_.exchange.tune = "auto";
  spec_.exchange.overlap = "step";
  spec_.exchange.tune_except = {"encoding"};
  SetLink(4000);
  link_.workers = 16;
  EXPECT_EQ(FitToLink(spec_, link_), (ViewTuning{{.partners = 1}}));
  link_.total_steps = 1000;
  EXPECT_EQ(FitToLink(spec_, link_), ViewTuning());
  EXPECT_TRUE(WaitingPays(spec_, link_));
}

TEST_F(TuningTest, ALinkThatReadsLowCostsNoPartner) {
  spec_.exchange.tune = "auto";
  spec_.exchange.overlap = "step";
  const auto partners = [&](double megabits) {
    SetLink(megabits);
    link_.step_seconds = 0.113;
    link_.parameters = 133000;
    link_.workers = 16;
    link_.total_steps = 370;
    return PlanOf(Tuned(spec_, FitToLink(spec_, link_).exchange).exchange, 16).partners;
  };
  // What 16 workers on two cores read of 100 Mbit/s.
  for (const double megabits : {36, 41, 67, 100}) EXPECT_EQ(partners(megabits), 3) << megabits;
  EXPECT_EQ(partners(10), 1);
}

TEST_F(TuningTest, FragmentsThatLoseMoreThanTheySaveAreNotTaken) {
  SetLink(200);  // int8 alone leaves a wait of 8 %
  EXPECT_EQ(FitToLink(spec_, link_).exchange.fragments, 2);
  link_.workers = 16;
  link_.total_steps = 300;
  EXPECT_EQ(FitToLink(spec_, link_), (ViewTuning{{.overlap = "step", .encoding = "int8"}}));
}

TEST_F(TuningTest, PartnersGrowWithTheWorkersOnlyWhereTheTunerMayTakeThemBack) {
  EXPECT_EQ(PlanOf(spec_.exchange, 64).partners, 1);
  spec_.exchange.tune = "auto";
  for (const auto& [workers, partners] : {std::pair{8, 1}, {9, 3}, {32, 3}, {33, 4}, {10000, 4}})
    EXPECT_EQ(PlanOf(spec_.exchange, workers).partners, partners);
  EXPECT_EQ(PlanOf(Tuned(spec_, {.shares = {64, 1}}).exchange, 64).partners, 1);
  spec_.train.deterministic = true;
  EXPECT_EQ(PlanOf(Tuned(spec_, {}).exchange, 64).partners, 1);
  spec_.train.deterministic = false;
  spec_.exchange.partners = 2;
  SetLink(20);
  EXPECT_EQ(PlanOf(Tuned(spec_, FitToLink(spec_, link_).exchange).exchange, 4).partners, 2);
}

TEST_F(TuningTest, TheJobsOwnQueueIsNoRoundTrip) {
  spec_.exchange.tune = "auto";
  SetLink(200);
  Start();
  Train(5);
  workers_[0].uplink = 100;  // its answers still queue at the next rank
  SetLink(200, 0.06);
  EXPECT_TRUE(FitToLink(spec_, link_).hides_latency);
  Train(10);
  EXPECT_FALSE(tuning().no_wait());
  SetLink(200, 0.2);
  Train(10);
  EXPECT_TRUE(tuning().no_wait());
}

TEST_F(TuningTest, NoWaitPaysForWhatTheLinkCannotCarry) {
  SetLink(20);
  const ViewTuning no_wait = {{.overlap = "step", .encoding = "int8"}, true};
  EXPECT_GT(ForecastOf(spec_.exchange, link_, no_wait).steps,
            ForecastOf(spec_.exchange, link_, {{.fragments = 8}}).steps);
}

TEST_F(TuningTest, TheRingKeepsToATenthOfTheLink) {
  SetLink(200);
  link_.ring_bytes_per_step = 45000;
  EXPECT_FALSE(FitToLink(spec_, link_).exchange.ring_paused);
  link_.ring_bytes_per_step = 55000;
  EXPECT_TRUE(FitToLink(spec_, link_).exchange.ring_paused);
}

TEST_F(TuningTest, ALinkBoundJobIsAdvisedOnce) {
  SetLink(200);
  Start();
  Train(20);
  EXPECT_THAT(Notes("LinkBound"), ElementsAre(AllOf(HasSubstr("200 Mbit/s"), HasSubstr("up to 3."),
                                                    HasSubstr("spec.exchange.tune: auto"))));
  EXPECT_EQ(views_, 0);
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
