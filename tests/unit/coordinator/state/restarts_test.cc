// SPDX-License-Identifier: Apache-2.0
//
// When a DDP job restarts, whom it blames, and what that counts against.
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/recovery/save_history.h"
#include "core/checkpoint_id.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg::restarts_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RestartsTest : public testing::Test {
 protected:
  static input::Speaker From(uint64_t worker) { return {absl::StrCat("w", worker), worker}; }
  const Job& job() const { return *FindJob(state_, name_); }
  input::About About() const { return {job().id, job().view}; }
  input::Speaker At(Rank rank) const {
    return From(state_.workers.at(job().members.at(rank).worker.worker_id).session);
  }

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
      for (const uint64_t worker : alive_) Feed(input::WorkerHeartbeat{From(worker)});
    }
  }
  void AddWorkers(int count) {
    for (int i = 0; i < count; ++i) {
      input::WorkerRegistered in;
      in.session = ++sessions_;
      in.info.worker_id = From(sessions_).worker_id;
      in.info.transport = "grpc";
      in.info.address = kOneMachine;
      in.info.runs_scripts = true;
      alive_.insert(sessions_);
      Feed(in);
    }
  }
  void Submit(int64_t min, int64_t max, const std::string& name = "run") {
    input::SubmitJob in;
    in.job_id = "j-" + name;
    in.spec.name = name;
    in.spec.script.command = {"python", "train.py"};
    in.spec.script.ddp = true;
    in.spec.checkpoint.folder = "/shared";
    in.spec.checkpoint.save_wait_seconds = 60;
    in.spec.workers.min = min;
    in.spec.workers.max = max;
    name_ = name;
    Feed(in);
  }
  void Start() {
    Pass(3);
    ASSERT_EQ(job().state, JobState::kStarting) << job().reason;
    PreparedReport report;
    report.ranks = job().view_size;
    for (Rank rank = 0; rank < job().view_size; ++rank)
      Feed(input::WorkerPrepared{At(rank), About(), report});
  }
  void Step(uint64_t step) {
    ProgressReport report;
    report.step = step;
    Feed(input::WorkerProgress{At(0), About(), report});
  }
  void Save(uint64_t step) {
    Feed(input::WorkerCheckpointed{
        At(0), About(), {NameOf(CheckpointId{++saves_, job().view}), step, 0, 0, 1, ""}});
  }
  void SaveAndUpload(uint64_t step) {
    Step(step);
    Save(step);
    input::CheckpointsUploaded listed = {job().id, job().uploads};
    listed.uploads[job().checkpoints.back().name] = now_;
    Feed(listed);
  }
  void FailAndStartAgain(const std::string& error) {
    Raise(0, error);
    Start();
  }
  void FailOnSave(const std::string& error) {
    input::WorkerFailed failed = {At(0), About(), absl::StatusCode::kFailedPrecondition, error};
    failed.cause = FailureCause::kSave;
    failed.phase = FailurePhase::kStarting;
    Feed(failed);
    Pass(1);
    if (!IsFinal(job().state)) Start();
  }
  void StartWithSaves(int count) {
    AddWorkers(1);
    Submit(1, 1);
    Start();
    for (int save = 1; save <= count; ++save) SaveAndUpload(10 * save);
    FailAndStartAgain("a passing fault");
  }
  void Load(bool loaded, const std::string& found = "") {
    Feed(input::WorkerOrigin{At(0), About(), found, 0, loaded});
  }
  void Raise(Rank rank, const std::string& error,
             absl::StatusCode code = absl::StatusCode::kUnknown) {
    const bool has_stepped = job().members[rank].progress.step > 0 ||
                             (code == absl::StatusCode::kUnknown && job().is_first_start());
    Feed(input::WorkerFailed{At(rank), About(), code, error,
                             CauseOfProgramEnd(FailureCause::kProgram, error),
                             has_stepped ? FailurePhase::kTraining : FailurePhase::kStarting});
  }
  void Finish() { Feed(input::WorkerFinished{At(0), About(), {}}); }
  // Rank 0 notices first.
  void KillAndReplaceRank1() {
    const input::Speaker lost = At(1);
    alive_.erase(lost.session);
    Raise(0, "the collective has failed");
    Pass(1);
    Feed(input::WorkerDisconnected{lost, "its control stream closed"});
    AddWorkers(1);
  }
  std::vector<std::string> Events(const std::string& reason) const {
    std::vector<std::string> messages;
    for (const JobNote& note : job().notes) {
      if (note.reason == reason) messages.push_back(note.message);
    }
    return messages;
  }

  ClusterState state_;
  absl::Time now_ = absl::UnixEpoch();
  std::set<uint64_t> alive_;
  std::string name_;
  uint64_t sessions_ = 0;
  uint64_t saves_ = 0;
};

constexpr char kFirstSave[] = "checkpoint-000001-view-1";
constexpr char kSecondSave[] = "checkpoint-000002-view-1";

TEST_F(RestartsTest, AStartThatOpensNoSaveSaysNothingAboutIt) {
  StartWithSaves(2);
  FailAndStartAgain("a time-out");
  FailAndStartAgain("a time-out");
  EXPECT_EQ(RestoredSave(state_, job()), kSecondSave);
  EXPECT_EQ(job().saves, SaveHistory());
}

TEST_F(RestartsTest, ASaveIsSkippedOnlyUntilTheProgramFailsAlikeWithoutIt) {
  StartWithSaves(2);
  FailOnSave("cannot fetch /tmp/a");
  EXPECT_EQ(RestoredSave(state_, job()), kSecondSave);
  FailOnSave("cannot fetch /tmp/a");
  EXPECT_EQ(RestoredSave(state_, job()), kFirstSave);
  EXPECT_EQ(job().futile_restarts, 1);
  FailOnSave("cannot fetch /tmp/b");
  EXPECT_EQ(RestoredSave(state_, job()), kSecondSave);
  FailOnSave("cannot fetch /tmp/c");
  EXPECT_EQ(RestoredSave(state_, job()), kSecondSave);
  EXPECT_EQ(Events("SaveSkipped").size(), 1u);
}

TEST_F(RestartsTest, IfNoSaveLoadsTheJobFailsWithTheProgramsErrorAndKeepsThem) {
  StartWithSaves(3);
  for (int start = 0; start < 20 && !IsFinal(job().state); ++start) {
    const std::string restored = RestoredSave(state_, job());
    ASSERT_NE(restored, "");
    FailOnSave(restored == kSecondSave  ? "a missing key"
               : restored == kFirstSave ? "a bad shape"
                                        : "a cut file");
  }
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(job().reason, HasSubstr("a cut file"));
  EXPECT_THAT(HiddenSaves(state_, job()), IsEmpty());
}

TEST_F(RestartsTest, AProgramThatIgnoresItsSaveEndsTheJob) {
  StartWithSaves(1);
  Load(false, kFirstSave);
  EXPECT_TRUE(HasRefusedStartFromZero(job()));
  EXPECT_THAT(job().reason, HasSubstr(kFirstSave));
}

TEST_F(RestartsTest, ASaveThatAStartHasLoadedIsNeverSkippedOrRotatedAway) {
  StartWithSaves(2);
  Load(true);
  FailOnSave("another fault");
  FailOnSave("a third fault");
  EXPECT_THAT(Events("SaveSkipped"), IsEmpty());
  SaveAndUpload(30);
  EXPECT_THAT(NeededSaves(state_, job()), testing::Contains(kSecondSave));
  EXPECT_EQ(NeededSavesByJob(state_).at(job().id), NeededSaves(state_, job()));
}

TEST_F(RestartsTest, LostMachinesEndOnlyAJobThatNeverAdvances) {
  AddWorkers(2);
  Submit(2, 2);
  for (int loss = 0; loss < 15; ++loss) {
    Start();
    Save(10);
    KillAndReplaceRank1();
  }
  EXPECT_THAT(Events("Restarted"), testing::Each(HasSubstr("was lost")));
  for (int loss = 1; loss < 10; ++loss) {
    Start();
    KillAndReplaceRank1();
  }
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(job().reason, HasSubstr("OOMKilled"));
}

TEST_F(RestartsTest, FailuresCountOnlyWithoutProgress) {
  AddWorkers(1);
  Submit(1, 1);
  const auto crash_after_a_save = [&](bool loads) {
    Start();
    Load(loads);
    Save(20);
    Step(30);
    Raise(0, "out of file descriptors");
    Pass(1);
  };
  for (int start = 0; start < 8; ++start) crash_after_a_save(/*loads=*/start > 0);
  EXPECT_EQ(job().checkpoints.back().step, 160U);
  EXPECT_EQ(job().progress.lost_steps, 70);
  EXPECT_THAT(Events("StartedOver"), IsEmpty());
  for (int start = 0; start < 3; ++start) crash_after_a_save(/*loads=*/false);
  EXPECT_EQ(job().state, JobState::kFailed);
  EXPECT_THAT(Events("StartedOver").at(0), HasSubstr("after 170 steps"));
}

TEST_F(RestartsTest, TheCauseIsBlamedAlthoughItsPeerReportsFirst) {
  AddWorkers(2);
  Submit(2, 2);
  Start();
  Raise(0, "Connection closed by peer");
  Pass(2);
  Raise(1, "bad record");
  Pass(1);
  EXPECT_THAT(Events("Restarted"), ElementsAre(HasSubstr("bad record")));
}

TEST_F(RestartsTest, StepsKeepASilentMemberAlive) {
  AddWorkers(2);
  Submit(2, 2);
  Start();
  alive_.erase(2);
  for (int step = 1; step < 60; ++step) {
    Step(step);
    Pass(1);
  }
  EXPECT_EQ(job().restarts, 0);
  Pass(10);
  EXPECT_THAT(Events("Restarted"), ElementsAre(HasSubstr("no heartbeat")));
}

TEST_F(RestartsTest, ARestartWaitsForTheSaveOfALeavingWorker) {
  AddWorkers(2);
  Submit(1, 1);
  Start();
  Feed(input::WorkerHolding{From(1), job().id});
  Feed(input::WorkerDeparting{From(1), job().id, "SIGTERM"});
  Pass(20);
  EXPECT_THAT(job().reason, HasSubstr("its last save, on w1"));
  Feed(input::WorkerHolding{From(1), ""});
  Start();
  EXPECT_EQ(At(0).worker_id, "w2");
  EXPECT_EQ(job().futile_restarts, 0);
}

TEST_F(RestartsTest, OnlyASilentDownloadRunsIntoTheStartTimeout) {
  AddWorkers(1);
  Submit(1, 1);
  for (int i = 0; i < 4; ++i) {
    Pass(50);
    Feed(input::DownloadAdvanced{job().id});
  }
  EXPECT_EQ(job().state, JobState::kStarting);
  Pass(61);
  EXPECT_THAT(job().reason, HasSubstr("a download that has stalled"));
}

TEST_F(RestartsTest, ADrainWaitsForASaveUpToTheLimit) {
  AddWorkers(2);
  Submit(1, 1);
  Start();
  Feed(input::DrainWorker{"w1"});
  Pass(59);
  EXPECT_EQ(job().restarts, 0);
  Pass(1);
  EXPECT_EQ(At(0).worker_id, "w2");
}

TEST_F(RestartsTest, AJobGrowsAtACheckpointUnlessItLoadsNone) {
  AddWorkers(1);
  Submit(1, 3);
  Start();
  AddWorkers(1);
  Pass(100);
  EXPECT_EQ(job().restarts, 0);
  Save(10);
  Start();
  EXPECT_THAT(Events("Resized"), ElementsAre(HasSubstr("from 1 to 2")));
  Load(false);
  AddWorkers(1);
  Pass(5);
  Save(10);
  EXPECT_EQ(job().restarts, 1);
}

TEST_F(RestartsTest, JobsWaitForTheGoodMachineAndTheBadOneIsDrained) {
  AddWorkers(1);
  Submit(1, 1, "first");
  Start();
  AddWorkers(1);
  for (const char* const name : {"a", "b", "c"}) {
    EXPECT_THAT(state_.drained, IsEmpty());
    const input::WorkerFinished earlier{At(0), About(), {}};
    Submit(1, 1, name);
    Start();
    Raise(0, "the driver is too old", absl::StatusCode::kFailedPrecondition);
    Pass(5);
    ASSERT_EQ(job().state, JobState::kPending);
    Feed(earlier);
    Start();
    Step(1);
  }
  EXPECT_THAT(state_.drained, ElementsAre(testing::Key("w2")));
}

TEST_F(RestartsTest, ABrokenProgramFailsAtOnceOnAProvenMachine) {
  AddWorkers(2);
  Submit(1, 1, "long");
  Start();
  Submit(1, 1, "short");
  Start();
  Finish();
  Submit(1, 1, "broken");
  Start();
  Raise(0, "SyntaxError", absl::StatusCode::kFailedPrecondition);
  Pass(1);
  EXPECT_EQ(job().state, JobState::kFailed);
}

}  // namespace
}  // namespace gg::restarts_test
