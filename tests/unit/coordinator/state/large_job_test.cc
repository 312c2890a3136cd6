// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/members/sides.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/state/worker_model.h"

namespace gg {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// One job on modelled workers. As in the coordinator's loop, ticks follow every input.
class LargeJobTest : public testing::Test {
 protected:
  static constexpr absl::Duration kSlice = absl::Milliseconds(50);
  static constexpr int64_t kSlicesPerReport = 80;  // 4 s
  struct Modelled {
    input::Speaker from;
    bool alive = true;
    double step_seconds = 0.1;
    uint64_t step = 0;
  };

  LargeJobTest() { spec_.name = "job"; }

  const Job& job() const { return *FindJobById(state_, "j"); }
  input::About About() const { return {"j", job().view}; }

  void Feed(const Input& input) {
    Decision decision = Decide(state_, input, now_);
    for (int round = 0; round == 0 || !decision.events.empty(); ++round) {
      ASSERT_LT(round, 20) << "the ticks take one worker at a time";
      for (const Event& event : decision.events) {
        if (IsDurable(event)) stored_.push_back(event);
        if (std::holds_alternative<event::ClusterSwept>(event)) ++sweeps_;
        Apply(event, &state_);
      }
      for (const Command& command : decision.commands) {
        if (const auto* next = std::get_if<command::NewView>(&command.body)) {
          ASSERT_EQ(next->view->members[next->rank].worker_id, command.worker_id);
          views_.insert(next->view);
        } else if (const auto* assign = std::get_if<command::Assign>(&command.body)) {
          assigned_views_.insert(assign->view);
          specs_.insert(assign->spec);
        }
      }
      decision = Decide(state_, input::Tick{}, now_);
    }
  }
  void Register(Modelled& worker, uint64_t view = 0) {
    input::WorkerRegistered in;
    in.session = worker.from.session = ++sessions_;
    in.info.worker_id = worker.from.worker_id;
    in.info.transport = "grpc";
    in.info.address = kOneMachine;
    in.job_id = view > 0 ? "j" : "";
    in.view = view;
    Feed(in);
  }
  void AddWorkers(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      workers_.push_back({{absl::StrCat("gossipgrad-worker-", workers_.size()), 0}});
      Register(workers_.back());
    }
  }
  void Prepare(const Modelled& worker) {
    PreparedReport report;
    report.total_steps = 100000;
    Feed(input::WorkerPrepared{worker.from, About(), report});
  }
  void Start(size_t count, int64_t slowdown = 1) {
    // As the shell lengthens them for a large cluster.
    slowdown_ = slowdown;
    state_.options.lease *= slowdown;
    state_.options.heartbeat *= slowdown;
    spec_.workers.min = static_cast<int64_t>(count);
    spec_.workers.max = std::max(spec_.workers.max, spec_.workers.min);
    AddWorkers(count);
    Feed(input::SubmitJob{"j", "", spec_});
    Pass(2.5);
    ASSERT_EQ(job().state, JobState::kStarting);
    for (const Modelled& worker : workers_) Prepare(worker);
    ASSERT_EQ(job().state, JobState::kRunning);
  }
  void Report(Modelled& worker) {
    ProgressReport report;
    report.measured_steps = static_cast<uint32_t>(4 / worker.step_seconds);
    report.step = worker.step += report.measured_steps;
    report.epoch = static_cast<double>(report.step) / 20000;
    report.step_seconds = report.step_uncontended_seconds = worker.step_seconds;
    report.sharing = {.samples = 32, .batch = 32, .least_batch = 1, .processes = 1};
    Feed(input::WorkerProgress{worker.from, About(), report});
  }
  void Pass(double seconds) {
    for (const absl::Time end = now_ + absl::Seconds(seconds); now_ < end;) {
      now_ += kSlice;
      int64_t turn = ++slices_;
      for (Modelled& worker : workers_) {
        turn += 7;
        if (!worker.alive) continue;
        if (turn % (10 * slowdown_) == 0) Feed(input::WorkerHeartbeat{worker.from});
        if (turn % kSlicesPerReport == 0 && Trains(job().state) &&
            RankOf(job(), worker.from.worker_id) >= 0) {
          Report(worker);
        }
      }
      Feed(input::Tick{});
    }
  }
  void Finish(const Modelled& worker, const input::About& about) {
    if (worker.alive) Feed(input::WorkerFinished{worker.from, about, FinishedReport()});
  }
  void Restart() {
    const ClusterOptions options = state_.options;
    state_ = {};
    state_.options = options;
    for (const Event& event : stored_) Apply(event, &state_);
    Feed(input::Recovered{});
  }
  std::vector<std::string> Notes(const std::string& reason) const {
    std::vector<std::string> messages;
    for (const JobNote& note : job().notes) {
      if (note.reason == reason) messages.push_back(note.message);
    }
    return messages;
  }

  ClusterState state_;
  int64_t slowdown_ = 1;
  JobSpec spec_;
  std::vector<Modelled> workers_;
  std::vector<Event> stored_;
  std::set<std::shared_ptr<const View>> views_, assigned_views_;
  std::set<std::shared_ptr<const JobSpec>> specs_;
  absl::Time now_ = absl::UnixEpoch();
  int64_t slices_ = 0, sweeps_ = 0;
  uint64_t sessions_ = 0;
};

TEST_F(LargeJobTest, TenThousandWorkersRunAJobWithFewViewsNotesAndSweeps) {
  Start(10000, /*slowdown=*/4);
  EXPECT_THAT(assigned_views_, SizeIs(1));
  ASSERT_THAT(specs_, SizeIs(1));
  EXPECT_DOUBLE_EQ((*specs_.begin())->workers.start_timeout_seconds, 159.36);
  Pass(4);
  for (size_t i = 0; i < workers_.size(); i += 101) workers_[i].alive = false;
  Pass(13);
  ASSERT_THAT(views_, SizeIs(1));
  EXPECT_EQ(*views_.begin(), job().shared.view);
  EXPECT_EQ(job().view_size, 9900);
  EXPECT_THAT(Notes("WorkerLost"), ElementsAre(HasSubstr("and 95 more; 9900 workers continue")));

  const View view = *job().shared.view;
  Restart();
  EXPECT_EQ(*job().shared.view, view);
  for (Modelled& worker : workers_) {
    if (worker.alive) Register(worker, view.number);
  }
  for (const Modelled& worker : workers_) {
    Feed(input::WorkerIncident{worker.from, About(), 7, "", "late", ""});
    Feed(input::WorkerEpoch{worker.from, About(), {.epoch = 1}});
    Feed(input::WorkerCheckpointed{worker.from, About(), {"c", 7, 1, 10, 9900, ""}});
  }
  ASSERT_THAT(Notes("PartnerLate"), SizeIs(4));
  EXPECT_THAT(Notes("PartnerLate").back(), HasSubstr("9897 more of this kind"));
  ASSERT_THAT(job().checkpoints, SizeIs(1));
  EXPECT_EQ(job().checkpoints[0].bytes, 99000U);
  for (const Modelled& worker : workers_) Finish(worker, About());
  Pass(0.25);
  EXPECT_EQ(job().state, JobState::kSucceeded);
  EXPECT_LE(sweeps_, 100);
  for (const Event& event : stored_) {
    if (const auto* reached = std::get_if<event::MembersReached>(&event)) {
      EXPECT_THAT(reached->members, IsEmpty());
    } else if (const auto* regrouped = std::get_if<event::JobRegrouped>(&event)) {
      EXPECT_THAT(regrouped->members, IsEmpty());
    }
  }
}

TEST_F(LargeJobTest, LossesOfEveryKindShareOneView) {
  Start(200);
  for (size_t i = 0; i < 100; ++i) {
    Modelled& worker = workers_[i];
    worker.alive = i % 5 == 4;
    if (i % 5 == 0) Feed(input::WorkerLeaving{worker.from, "SIGTERM"});
    if (i % 5 == 1 || i % 5 == 2) Feed(input::WorkerDisconnected{worker.from, "closed"});
    if (i % 5 == 2)
      Feed(
          input::WorkerIncident{workers_[150].from, About(), 7, worker.from.worker_id, "lost", ""});
    if (i % 5 == 3) Feed(input::WorkerDeparting{worker.from, "j", "SIGTERM"});
    if (i % 5 == 4)
      Feed(Failed(worker.from, About(), absl::StatusCode::kResourceExhausted, "full"));
  }
  Feed(input::WorkerIncident{workers_[150].from, About(), 7, "", "interrupted", ""});
  Pass(4);
  EXPECT_THAT(views_, SizeIs(1));
  EXPECT_EQ(job().view_size, 100);
  EXPECT_EQ(std::ranges::count(job().gone, MemberPhase::kLost, &JobMember::phase), 80);
  EXPECT_EQ(std::ranges::count(job().gone, MemberPhase::kFailed, &JobMember::phase), 20);
}

TEST_F(LargeJobTest, ALoneLossWaitsAQuarterOfASecond) {
  Start(200);
  Feed(input::WorkerLeaving{workers_[5].from, "SIGTERM"});
  Pass(0.25);
  EXPECT_EQ(job().view_size, 199);
}

TEST_F(LargeJobTest, AWorkerThatReconnectsWithinItsLeaseStays) {
  Start(200, /*slowdown=*/4);
  Modelled& worker = workers_[3];
  Feed(input::WorkerHeartbeat{worker.from});
  Feed(input::WorkerDisconnected{worker.from, "closed"});
  Feed(input::WorkerLeaving{workers_[5].from, "SIGTERM"});
  Pass(11);
  Register(worker, job().view);
  Pass(1);
  EXPECT_THAT(views_, SizeIs(1));
  EXPECT_EQ(job().view_size, 199);
}

TEST_F(LargeJobTest, AWorkerThatComesBackWhileLossesAreGatheredReturnsAfterTheView) {
  Start(200);
  Modelled& worker = workers_[3];
  const uint64_t view = job().view;
  worker.alive = false;
  for (int i = 0; i < 100 && !job().gathered.has_value(); ++i) Pass(0.05);
  ASSERT_TRUE(job().gathered.has_value());
  Register(worker, view);
  EXPECT_FALSE(state_.workers.contains(worker.from.worker_id));
  Pass(1);
  ASSERT_EQ(job().view_size, 199);
  Register(worker, view);
  ASSERT_TRUE(job().newcomers.contains(worker.from.worker_id));
  EXPECT_TRUE(job().newcomers.at(worker.from.worker_id).returns);
  worker.alive = true;
  Pass(20);
  EXPECT_EQ(job().view_size, 200);
}

TEST_F(LargeJobTest, SilenceOfAllCostsNobodyItsPlace) {
  Start(200, /*slowdown=*/4);
  now_ += absl::Seconds(20);
  Feed(input::Tick{});
  Feed(input::WorkerHeartbeat{workers_[3].from});
  Pass(4);
  EXPECT_THAT(views_, IsEmpty());
}

TEST_F(LargeJobTest, FailsIfTheGatheredLossesLeaveTooFew) {
  spec_.workers.min_left = 150;
  Start(200);
  for (size_t i = 0; i < 51; ++i) workers_[i].alive = false;
  Pass(4);
  EXPECT_THAT(views_, IsEmpty());
  EXPECT_THAT(job().reason, HasSubstr("149 workers are left"));
  EXPECT_EQ(std::ranges::count(job().members, MemberPhase::kLost, &JobMember::phase), 51);
}

TEST_F(LargeJobTest, WhenAllDepartTheLastOneSavesTheModel) {
  Start(200);
  for (const Modelled& worker : workers_) Feed(input::WorkerDeparting{worker.from, "j", "SIGTERM"});
  Pass(0.5);
  EXPECT_THAT(views_, IsEmpty());
  EXPECT_EQ(job().state, JobState::kPending);
  EXPECT_NE(job().saved_by, "");
}

TEST_F(LargeJobTest, WorkersThatComeTogetherJoinInOneView) {
  spec_.workers.max = 600;
  Start(200);
  Pass(5);
  for (int wave = 0; wave < 5; ++wave) {
    AddWorkers(100);
    Pass(0.1);
    for (size_t i = workers_.size() - 100; i < workers_.size(); ++i) Prepare(workers_[i]);
  }
  Pass(1);
  EXPECT_THAT(assigned_views_, SizeIs(1));
  EXPECT_THAT(views_, SizeIs(1));
  ASSERT_EQ(job().view_size, 600);
  Restart();
  EXPECT_EQ(*job().shared.view, **views_.begin());
}

TEST_F(LargeJobTest, MembersThatHadFinishedInAnEarlierViewCostOneMore) {
  Start(200);
  const input::About first = About();
  Feed(input::WorkerLeaving{workers_[199].from, "SIGTERM"});
  Pass(0.5);
  for (size_t i = 0; i < 100; ++i) Finish(workers_[i], first);
  Pass(0.5);
  EXPECT_THAT(views_, SizeIs(2));
  EXPECT_EQ(job().view_size, 99);
  for (size_t i = 100; i < 199; ++i) Finish(workers_[i], About());
  Pass(0.25);
  EXPECT_EQ(job().state, JobState::kSucceeded);
}

TEST_F(LargeJobTest, RareReportsGiveASlowWorkerItsShare) {
  Start(200);
  Pass(12);
  EXPECT_THAT(Notes("Straggler"), IsEmpty());
  workers_[17].step_seconds = 0.5;
  Pass(20);
  EXPECT_THAT(Notes("Shares"), ElementsAre(HasSubstr("worker-17 at 20 %")));
  ASSERT_THAT(job().tuning.shares, SizeIs(200));
  EXPECT_LT(job().tuning.shares[17], job().tuning.shares[18]);
}

TEST_F(LargeJobTest, ASlowdownOfAllNamesNobody) {
  Start(200);
  Pass(12);
  for (Modelled& worker : workers_) worker.step_seconds = 0.5;
  Pass(20);
  EXPECT_THAT(Notes("Straggler"), IsEmpty());
}

TEST_F(LargeJobTest, StragglersAreEvictedTogether) {
  spec_.workers.stragglers = "evict";
  Start(200);
  Pass(12);
  for (size_t i = 0; i < 10; ++i) {
    workers_[i].step_seconds = 0.5;
    Report(workers_[i]);
  }
  Pass(12);
  EXPECT_THAT(views_, SizeIs(1));
  EXPECT_EQ(job().view_size, 190);
}

TEST_F(LargeJobTest, AFloodOfOneEventKeepsTheOthers) {
  Start(4);
  const JobNote first = job().notes.front();
  for (int i = 1; i <= 300; ++i) {
    const CheckpointReport report = {.name = absl::StrCat("checkpoint-", i), .error = "full"};
    Feed(input::WorkerCheckpointed{workers_[0].from, About(), report});
  }
  EXPECT_THAT(job().notes, SizeIs(200));
  EXPECT_EQ(job().notes.front(), first);
  EXPECT_THAT(job().notes.back().message, HasSubstr("checkpoint-300"));
}

TEST_F(LargeJobTest, WithoutACleanSplitTheWorstConnectedLeave) {
  Start(200);
  for (size_t i = 0; i < 200; ++i) {
    const std::string& missed = workers_[i % 4 * 50].from.worker_id;
    Feed(input::WorkerIncident{workers_[i].from, About(), 7, missed, "lost", ""});
  }
  const std::vector<Rank> side = LargestSide(job());
  EXPECT_THAT(side, SizeIs(196));
  EXPECT_THAT(side, Each(testing::Truly([](Rank rank) { return rank % 50 != 0; })));
}

}  // namespace
}  // namespace gg
