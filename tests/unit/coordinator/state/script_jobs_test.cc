// SPDX-License-Identifier: Apache-2.0
//
// Jobs that run a script, from their placement to their result.
#include <cmath>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/logged.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::SizeIs;

class ScriptJobTest : public testing::Test {
 protected:
  // 25 steps in 9 epochs, as job.steps(25) has them.
  static PreparedReport Plan() {
    PreparedReport plan;
    plan.steps_per_epoch = 3;
    plan.total_steps = 25;
    return plan;
  }
  static input::Speaker From(uint64_t worker) { return {absl::StrCat("w", worker), worker}; }
  input::About About() const { return {"j-gpt", job().view}; }
  const Job& job(const char* name = "gpt") const { return *FindJob(state_, name); }

  // The input, and all that follows from it.
  void Feed(const Input& input) {
    std::vector<Event> events = Decide(state_, input, now_).events;
    do {
      for (const Event& event : events) Apply(event, &state_);
      events = Decide(state_, input::Tick{}, now_).events;
    } while (!events.empty());
  }
  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      now_ += absl::Seconds(1);
      for (uint64_t w = 1; w <= workers_; ++w) Feed(input::WorkerHeartbeat{From(w)});
    }
  }
  void AddWorker(bool runs_scripts, const std::string& launcher_rank = "") {
    input::WorkerRegistered in;
    in.session = ++workers_;
    in.info.worker_id = From(workers_).worker_id;
    in.info.transport = "grpc";
    in.info.address = kOneMachine;
    in.info.runs_scripts = runs_scripts;
    if (!launcher_rank.empty()) in.info.topology["launcher-rank"] = launcher_rank;
    Feed(in);
  }
  std::vector<std::string> Members() const {
    std::vector<std::string> ids;
    for (const JobMember& member : job().members) ids.push_back(member.worker.worker_id);
    return ids;
  }
  void SubmitJob(const std::string& name, bool script, int64_t min, int64_t max) {
    input::SubmitJob in;
    in.job_id = "j-" + name;
    in.spec.name = name;
    if (script) in.spec.script.command = {"python", "train.py"};
    in.spec.train.epochs = 1;
    in.spec.workers.min = min;
    in.spec.workers.max = max;
    Feed(in);
  }
  void StartOnTwo() {
    AddWorker(true);
    AddWorker(true);
    SubmitJob("gpt", true, 2, 3);
    Pass(3);
  }
  void TrainOnTwo() {
    StartOnTwo();
    for (const uint64_t w : {1U, 2U}) Feed(input::WorkerPrepared{From(w), About(), Plan()});
  }
  void Reach(uint64_t worker, uint64_t step, const LoggedValues& logged, bool completing = false) {
    ProgressReport report;
    report.step = step;
    report.epoch = static_cast<double>(step) / 3;
    report.logged = logged;
    report.completing = completing;
    Feed(input::WorkerProgress{From(worker), About(), report, ""});
    Pass(1);
  }
  void EndEpoch(uint64_t worker, uint32_t epoch, const LoggedValues& logged) {
    Feed(input::WorkerEpoch{From(worker), About(), {.epoch = epoch, .logged = logged}});
  }
  void Finish(uint64_t worker, uint64_t steps, const LoggedValues& logged) {
    FinishedReport report;
    report.steps = steps;
    report.epochs = static_cast<double>(steps) / 3;
    report.logged = logged;
    Feed(input::WorkerFinished{From(worker), About(), report});
  }

  ClusterState state_;
  absl::Time now_ = absl::UnixEpoch();
  uint64_t workers_ = 0;
};

TEST_F(ScriptJobTest, WaitsForWorkersThatAllowScriptsAndBlocksNoOthers) {
  SubmitJob("gpt", true, 2, 2);
  EXPECT_THAT(job().reason, ::testing::Not(HasSubstr("--allow-scripts")));
  AddWorker(false);
  AddWorker(true);
  Pass(3);
  EXPECT_EQ(job().state, JobState::kPending);
  EXPECT_THAT(job().reason, HasSubstr("`gg-worker --allow-scripts` (1 of 2 registered)"));
  SubmitJob("lenet", false, 1, 1);
  ASSERT_THAT(job("lenet").members, SizeIs(1));
  EXPECT_EQ(job("lenet").members[0].worker.worker_id, "w1");
  AddWorker(true);
  EXPECT_EQ(job().state, JobState::kStarting);
}

TEST_F(ScriptJobTest, ShowsAWarningThatSeveralScriptsGiveOnce) {
  TrainOnTwo();
  for (const uint64_t worker : {1U, 2U, 1U}) {
    input::WorkerIncident incident;
    incident.from = From(worker);
    incident.about = About();
    incident.reason = "script";
    incident.detail = "the learning rates differ";
    Feed(incident);
  }
  EXPECT_EQ(std::ranges::count(job().notes, "ScriptWarning", &JobNote::reason), 1);
}

TEST_F(ScriptJobTest, TheFirstViewHasTheLaunchersRanksAndWaitsForTheLowerOnes) {
  SubmitJob("gpt", true, 2, 9);
  for (const char* rank : {"2", "10", "1"}) AddWorker(true, rank);
  Pass(10);
  EXPECT_EQ(job().state, JobState::kPending);
  EXPECT_THAT(job().reason, HasSubstr("wait for a lower rank of their launcher"));
  AddWorker(true, "0");
  Pass(3);
  EXPECT_THAT(Members(), ElementsAre("w4", "w3", "w1"));
}

TEST_F(ScriptJobTest, SurvivorsKeepTheirOrderAndAJoiningRankZeroComesLast) {
  SubmitJob("gpt", true, 3, 3);
  for (const char* rank : {"2", "1", "0"}) AddWorker(true, rank);
  for (const uint64_t w : {1U, 2U, 3U}) Feed(input::WorkerPrepared{From(w), About(), Plan()});
  for (const uint64_t w : {1U, 2U, 3U}) Reach(w, 1, {});
  for (int second = 0; second < 60 && Members().size() == 3; ++second) {
    now_ += absl::Seconds(1);
    for (const uint64_t w : {1U, 2U}) Feed(input::WorkerHeartbeat{From(w)});
  }
  ASSERT_THAT(Members(), ElementsAre("w2", "w1"));
  for (const uint64_t w : {1U, 2U}) Feed(input::WorkerPrepared{From(w), About(), Plan()});
  AddWorker(true, "0");
  Feed(input::WorkerPrepared{From(4), About(), Plan()});
  EXPECT_THAT(Members(), ElementsAre("w2", "w1", "w4"));
}

TEST_F(ScriptJobTest, OtherJobsPreferWorkersThatRefuseScripts) {
  AddWorker(true);
  AddWorker(false);
  SubmitJob("lenet", false, 1, 1);
  EXPECT_EQ(job("lenet").members.at(0).worker.worker_id, "w2");
}

TEST_F(ScriptJobTest, OnlyAWorkerThatAllowsScriptsAndHasTheSameDataJoins) {
  TrainOnTwo();
  Reach(1, 1, {});
  AddWorker(false);
  EXPECT_THAT(job().newcomers, IsEmpty());
  AddWorker(true);
  ASSERT_TRUE(job().newcomers.contains("w4"));
  PreparedReport longer = Plan();
  longer.data_fingerprint = 7;
  Feed(input::WorkerPrepared{From(4), About(), longer});
  EXPECT_THAT(job().notes.back().message, HasSubstr("in the length of its dataset"));
}

TEST_F(ScriptJobTest, ASecondTrainingRunsAgainAndTakesNoNewWorker) {
  TrainOnTwo();
  Apply(event::JobAdvanced{"j-gpt", now_, JobState::kCompleting}, &state_);
  PreparedReport second = Plan();
  second.epochs = 14;
  second.training = 1;
  for (const uint64_t worker : {1, 2}) Feed(input::WorkerPrepared{From(worker), About(), second});
  EXPECT_EQ(job().state, JobState::kRunning);
  EXPECT_EQ(job().progress.total_epochs, 14);
  Reach(1, 1, {});
  AddWorker(true);
  EXPECT_THAT(job().newcomers, IsEmpty());
}

TEST_F(ScriptJobTest, AWorkerThatJoinsAfterScalingPlansForTheFirstSize) {
  TrainOnTwo();
  for (const int64_t max : {5, 8}) Apply(event::JobScaled{"j-gpt", now_, 2, max}, &state_);
  EXPECT_EQ(job().spec.workers.max, 8);
  EXPECT_EQ(SpecForWorkers(job(), 3)->workers.max, 3);
}

TEST_F(ScriptJobTest, TheLastWorkerOfATrainedJobFinishesBeforeItDeparts) {
  TrainOnTwo();
  for (const uint64_t w : {1U, 2U}) Reach(w, 25, {}, /*completing=*/true);
  for (const uint64_t w : {1U, 2U}) Feed(input::WorkerDeparting{From(w), "j-gpt", "SIGTERM"});
  ASSERT_THAT(Members(), ElementsAre("w2"));
  Finish(2, 25, {});
  EXPECT_EQ(job().state, JobState::kSucceeded);
}

TEST_F(ScriptJobTest, ARestartAvoidsABrokenDeviceThatCannotBeDrained) {
  for (int i = 0; i < 3; ++i) AddWorker(true);
  Feed(input::DrainWorker{"w3"});
  input::SubmitJob submit{"j-gpt", "", {}};
  submit.spec.name = "gpt";
  submit.spec.script.command = {"python", "train.py"};
  submit.spec.checkpoint.folder = "/checkpoints";
  Feed(submit);
  ASSERT_THAT(Members(), ElementsAre("w1"));
  Feed(input::WorkerPrepared{From(1), About(), Plan()});
  input::WorkerFailed failed{From(1), About(), absl::StatusCode::kInternal, "ECC error"};
  failed.cause = FailureCause::kWorker;
  Feed(failed);
  Feed(FoundNewest(state_, From(2), job().id));
  EXPECT_FALSE(state_.drained.contains("w1"));
  EXPECT_THAT(Members(), ElementsAre("w2"));
}

TEST_F(ScriptJobTest, ADisagreementIsToldInTheScriptsTerms) {
  StartOnTwo();
  PreparedReport other = Plan();
  other.model_fingerprint = 7;
  Feed(input::WorkerPrepared{From(1), About(), Plan()});
  Feed(input::WorkerPrepared{From(2), About(), other});
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(job().reason, HasSubstr("in parameter names or shapes, frozen weights"));
}

TEST_F(ScriptJobTest, ProgressComesFromWhatTheWorkersPreparedAndLogged) {
  TrainOnTwo();
  EXPECT_TRUE(job().counts_steps);
  Reach(1, 4, {{"reward", -1}});
  Reach(2, 5, {{"reward", -3}, {"val_loss", 2}});
  EXPECT_EQ(job().progress.total_epochs, 9);
  EXPECT_EQ(job().progress.total_steps, 25U);
  EXPECT_THAT(job().progress.logged, ElementsAre(Pair("reward", -2), Pair("val_loss", 2)));
  EXPECT_TRUE(std::isnan(job().progress.loss));
  Reach(1, 5, {{"loss", 0.5}});
  EXPECT_EQ(job().progress.loss, 0.5);
  EndEpoch(1, 9, {});
  EndEpoch(1, 10, {});
  EXPECT_THAT(job().members[0].epochs, SizeIs(1));
}

TEST_F(ScriptJobTest, MayFinishEarlyAndTakeLongToExit) {
  TrainOnTwo();
  for (const uint64_t w : {1U, 2U}) EndEpoch(w, 1, {{"loss", 4}});
  EndEpoch(2, 2, {{"loss", 2}});
  Reach(1, 3, {}, /*completing=*/true);
  Reach(2, 6, {}, /*completing=*/true);
  Pass(3600);
  ASSERT_EQ(job().state, JobState::kCompleting);
  EndEpoch(2, 2, {{"loss", 2}, {"val_loss", 3}});
  Finish(1, 3, {{"loss", 3}});
  Finish(2, 6, {{"loss", 1}, {"val_loss", 3}});
  ASSERT_EQ(job().state, JobState::kSucceeded);
  const JobResult result = job().result.value_or(JobResult());
  EXPECT_THAT(result.logged, ElementsAre(Pair("loss", 1), Pair("val_loss", 3)));  // the latest
  EXPECT_THAT(result.train_loss, ElementsAre(4, 2));
  EXPECT_THAT(result.replica_accuracy, IsEmpty());
  EXPECT_LT(result.test_loss, 0);
  EXPECT_EQ(result.steps, 6U);
  EXPECT_EQ(job().progress.logged, result.logged);
  ASSERT_THAT(job().progress.curve, SizeIs(2));
  EXPECT_THAT(job().progress.curve[1].logged, ElementsAre(Pair("loss", 2), Pair("val_loss", 3)));
}

TEST_F(ScriptJobTest, AnExceptionIsTheReason) {
  TrainOnTwo();
  Feed(Failed(From(2), About(), absl::StatusCode::kFailedPrecondition,
              "KeyError: 'x' (train.py:7)"));
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(job().reason, HasSubstr("KeyError: 'x' (train.py:7)"));
}

TEST(LoggedValuesTest, OddAndSurplusNamesAreDropped) {
  LoggedValues numbers;
  for (const char* name : {"", "a b", "a,b", "\x1b[2J", "\xc3\xa4"}) AddLogged(name, 1, &numbers);
  AddLogged(std::string(64, 'a'), 1, &numbers);
  EXPECT_THAT(numbers, IsEmpty());
  for (int i = 0; i < 100; ++i) AddLogged(absl::StrCat("val/top-1.n_", i), 1, &numbers);
  EXPECT_THAT(numbers, SizeIs(kMaxLoggedValues));
  const LoggedValues other = {{"z", 1}};
  EXPECT_EQ(MeanOfLogged({&numbers, &other}), numbers);
}

TEST_F(ScriptJobTest, OnlyADedicatedJobExpiresWithoutWorkers) {
  SubmitJob("queued", true, 1, 1);
  input::SubmitJob in;
  in.job_id = "j-gpt";
  in.spec.name = "gpt";
  in.spec.workers.dedicated = true;
  Feed(in);
  now_ += state_.options.finished_ttl - absl::Seconds(1);
  Feed(input::Tick{});
  EXPECT_EQ(job().state, JobState::kPending);
  now_ += absl::Seconds(1);
  Feed(input::Tick{});
  EXPECT_EQ(job().state, JobState::kCancelled);
  EXPECT_EQ(job("queued").state, JobState::kPending);
}

TEST_F(ScriptJobTest, ABoundWorkerWaitsTenMinutesForItsJob) {
  input::WorkerRegistered in;
  in.session = ++workers_;
  in.info.worker_id = From(workers_).worker_id;
  in.info.bound_job = "misspelt";
  in.info.exits_with_job = true;
  Feed(in);
  Pass(599);
  EXPECT_THAT(state_.workers, SizeIs(1));
  Pass(1);
  EXPECT_THAT(state_.workers, IsEmpty());
}

}  // namespace
}  // namespace gg
