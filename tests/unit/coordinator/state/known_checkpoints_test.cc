// SPDX-License-Identifier: Apache-2.0
//
// Workers keep the newest checkpoints. What they tell of them comes in any order, some of it twice, and some late.
#include "coordinator/state/recovery/known_checkpoints.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "core/rng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;

// One job that trains.
class TrainingJob {
 public:
  TrainingJob(int workers, int64_t keep) {
    input::SubmitJob submit;
    submit.job_id = "j";
    submit.spec.name = "one";
    submit.spec.workers.min = submit.spec.workers.max = workers;
    submit.spec.checkpoint.folder = "/shared";
    submit.spec.checkpoint.keep = keep;
    Feed(submit);
    for (int i = 0; i < workers; ++i) Register(i);
    PreparedReport prepared;
    prepared.steps_per_epoch = 100;
    prepared.total_steps = 10'000;
    for (int i = 0; i < workers; ++i) Feed(input::WorkerPrepared{From(i), kAbout, prepared});
    EXPECT_EQ(job().state, JobState::kRunning);
  }

  const Job& job() const { return *FindJobById(state_, "j"); }
  int workers() const { return static_cast<int>(job().spec.workers.max); }
  std::vector<std::string> Known() const { return NamesIn(KnownCheckpoints(state_, job())); }
  std::vector<std::string> Whole() const { return NamesIn(job().checkpoints); }

  // Epoch by epoch there is a checkpoint.
  void Written(int worker, uint64_t number) {
    CheckpointReport report;
    report.name = NameOf({number, 1});
    report.epoch = static_cast<double>(number);
    report.workers = workers();
    Feed(input::WorkerCheckpointed{From(worker), kAbout, report});
  }
  void Reaches(int worker, double epoch) {
    ProgressReport report;
    report.step = static_cast<uint64_t>(100 * epoch);
    report.epoch = epoch;
    Feed(input::WorkerProgress{From(worker), kAbout, report});
  }
  void Feed(const Input& input) {
    Handle(input);
    while (Handle(input::Tick{})) {
    }
  }
  void Register(int worker) {
    input::WorkerRegistered in;
    in.session = ++last_session_;
    in.info.worker_id = absl::StrCat("w", worker);
    in.info.transport = "grpc";
    in.info.address = kOneMachine;
    if (state_.last_view > 0) in.job_id = "j";
    in.view = state_.last_view;
    session_[worker] = in.session;
    Feed(in);
  }
  // The coordinator dies, and another one has its store; the workers have not found it yet.
  void RestartCoordinator() {
    state_ = ClusterState();
    for (const Event& event : durable_) Apply(event, &state_);
    while (Handle(input::Recovered{})) {
    }
  }

 private:
  static inline const input::About kAbout = {"j", 1};

  static std::vector<std::string> NamesIn(const std::vector<JobCheckpoint>& checkpoints) {
    std::vector<std::string> names;
    for (const JobCheckpoint& checkpoint : checkpoints) names.push_back(checkpoint.name);
    return names;
  }
  input::Speaker From(int worker) const { return {absl::StrCat("w", worker), session_.at(worker)}; }
  bool Handle(const Input& input) {
    const Decision decision = Decide(state_, input, now_);
    for (const Event& event : decision.events) {
      if (IsDurable(event)) durable_.push_back(event);
      Apply(event, &state_);
    }
    return !decision.events.empty();
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'700'000'000);
  ClusterState state_;
  std::vector<Event> durable_;
  std::map<int, uint64_t> session_;
  uint64_t last_session_ = 0;
};

std::vector<std::string> Names(uint64_t first, uint64_t last) {
  std::vector<std::string> names;
  for (uint64_t number = first; number <= last; ++number) names.push_back(NameOf({number, 1}));
  return names;
}

TEST(KnownCheckpointsTest, AreTheNewestWhoeverTellsOfThemFirst) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Rng rng(seed, "known-checkpoints");
    const auto keep = static_cast<int64_t>(1 + rng.Below(4));
    TrainingJob job(static_cast<int>(1 + rng.Below(4)), keep);
    const uint64_t last = 1 + rng.Below(12);
    std::vector<uint64_t> told(static_cast<size_t>(job.workers()), 0);
    uint64_t newest_whole = 0;
    while (*std::min_element(told.begin(), told.end()) < last) {
      const size_t worker = rng.Below(told.size());
      if (told[worker] == last) continue;
      job.Written(static_cast<int>(worker), ++told[worker]);
      if (rng.Below(5) == 0) job.Written(static_cast<int>(worker), 1 + rng.Below(told[worker]));
      // One that is whole is never forgotten for older ones, nor for those that are not.
      const std::vector<std::string> whole = job.Whole();
      if (whole.empty()) continue;
      EXPECT_GE(IdOf(whole.back()).number, newest_whole);
      newest_whole = IdOf(whole.back()).number;
      EXPECT_THAT(job.Known(), Contains(whole.back()));
    }
    const uint64_t kept = std::min(last, static_cast<uint64_t>(keep));
    EXPECT_EQ(job.Whole(), Names(last + 1 - kept, last));
    EXPECT_EQ(job.Known(), job.Whole());
  }
}

TEST(KnownCheckpointsTest, AreKnownAgainToACoordinatorThatWasAway) {
  TrainingJob job(2, 3);
  job.Written(0, 1);
  job.Written(1, 1);
  job.Written(0, 2);
  job.RestartCoordinator();
  EXPECT_EQ(job.Whole(), Names(1, 1));
  for (int worker = 0; worker < 2; ++worker) {
    job.Register(worker);
    for (uint64_t number = 1; number <= 6; ++number) job.Written(worker, number);
  }
  EXPECT_EQ(job.Known(), Names(4, 6));
  EXPECT_EQ(job.Whole(), Names(4, 6));
}

TEST(KnownCheckpointsTest, CountAlsoWhenTheJobIsOverAlready) {
  TrainingJob job(2, 3);
  job.Written(0, 1);
  job.Feed(input::CancelJob{"one", ""});
  EXPECT_EQ(job.Known(), Names(1, 1));
  EXPECT_THAT(job.Whole(), IsEmpty());
  job.Written(1, 1);  // it was at it
  EXPECT_EQ(job.Whole(), Names(1, 1));
  job.RestartCoordinator();
  EXPECT_EQ(job.Whole(), Names(1, 1));
}

TEST(KnownCheckpointsTest, AJobDoesNotPauseAtOneThatWasWrittenLongAgo) {
  TrainingJob job(2, 3);
  for (int worker = 0; worker < 2; ++worker) job.Reaches(worker, 0.5);
  job.Feed(input::PauseJob{"one", ""});
  job.RestartCoordinator();
  for (int worker = 0; worker < 2; ++worker) {
    job.Register(worker);
    job.Reaches(worker, 1.5);
    job.Written(worker, 1);
  }
  EXPECT_EQ(job.job().state, JobState::kRunning);
  for (int worker = 0; worker < 2; ++worker) job.Written(worker, 2);
  EXPECT_EQ(job.job().state, JobState::kPaused);
  EXPECT_EQ(job.job().progress.epoch, 2);
}

}  // namespace
}  // namespace gg
