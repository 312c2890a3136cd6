// SPDX-License-Identifier: Apache-2.0
//
// Jobs whose members change while they run, as a test in the coordinator's place orders.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "core/checkpoint_left_out.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/daemon/job_worker.h"
#include "worker/checkpoint/store.h"
#include "worker/job/job_reporter.h"

namespace gg {
namespace {

using gossipgrad::v1::WorkerMessage;
using ::testing::HasSubstr;

// The real time, but that waits of more than five minutes can be made to pass at once.
class LeapingClock final : public Clock {
 public:
  void LeapFromNowOn() { leaps_ = true; }
  absl::Time Now() override { return RealClock().Now() + absl::Seconds(ahead_seconds_.load()); }
  bool Await(Monitor& monitor, absl::FunctionRef<bool()> ready, absl::Time deadline) override
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu) {
    const absl::Duration wait = deadline - Now();
    if (leaps_ && wait > absl::Minutes(5) && wait < absl::InfiniteDuration())
      ahead_seconds_ += absl::ToInt64Seconds(wait) + 1;
    return RealClock().Await(monitor, ready, deadline - absl::Seconds(ahead_seconds_.load()));
  }

 private:
  std::atomic<bool> leaps_ = false;
  std::atomic<int64_t> ahead_seconds_ = 0;
};

class ChangingJob : public ::testing::Test {
 protected:
  ChangingJob() {
    for (const char* name : {"a", "b", "c"})
      workers_.push_back(std::make_unique<TestWorker>(*wire_, name));
    spec_.train.epochs = 1000000;
    spec_.train.evaluate_every_epochs = 0;
    spec_.exchange.deadline_seconds = 0.2;
  }

  View ViewOfAll(uint64_t number) const {
    View view{number, {}};
    for (const auto& worker : workers_) view.members.push_back(worker->member());
    return view;
  }

  void Begin() { BeginWithLast(spec_); }
  void BeginWithLast(const JobSpec& of_last) {
    const View view = ViewOfAll(1);
    for (size_t rank = 0; rank < workers_.size(); ++rank) {
      const JobSpec& spec = rank + 1 < workers_.size() ? spec_ : of_last;
      workers_[rank]->orders().Assign(Assignment(spec, view, static_cast<Rank>(rank)));
    }
    for (const auto& worker : workers_) ASSERT_TRUE(worker->Next().has_prepared());
    for (const auto& worker : workers_) worker->orders().Begin(BeginOf("job-1", 1));
    for (const auto& worker : workers_) ASSERT_TRUE(FirstOf(*worker, 1).has_epoch());
  }

  void GoOnAs(uint64_t number) {
    const View view = ViewOfAll(number);
    for (size_t rank = 0; rank < workers_.size(); ++rank) {
      gossipgrad::v1::NewView order;
      order.set_job_id("job-1");
      *order.mutable_view() = ToProto(view);
      order.set_rank(static_cast<Rank>(rank));
      workers_[rank]->orders().NewView(order);
    }
  }

  // One more worker, which is a member from that view on.
  void TakeInAs(uint64_t number) {
    const View without = ViewOfAll(1);
    workers_.push_back(std::make_unique<TestWorker>(*wire_, "d"));
    gossipgrad::v1::Assign joining = Assignment(spec_, without, -1);
    joining.set_joins(true);
    workers_.back()->orders().Assign(joining);
    const WorkerMessage prepared = workers_.back()->Next();
    ASSERT_TRUE(prepared.has_prepared()) << prepared.ShortDebugString();
    EXPECT_EQ(prepared.prepared().view(), 1u);
    GoOnAs(number);
  }

  // The first report of an epoch that ended in that view; what failed comes back as well.
  static WorkerMessage FirstOf(TestWorker& worker, uint64_t view) {
    return worker.NextBut([&](const WorkerMessage& m) {
      return m.has_incident() || m.has_prepared() || (m.has_epoch() && m.epoch().view() < view);
    });
  }
  void ExpectAllTrainIn(uint64_t view) {
    for (const auto& worker : workers_) {
      const WorkerMessage report = FirstOf(*worker, view);
      ASSERT_TRUE(report.has_epoch()) << report.ShortDebugString();
      EXPECT_EQ(report.epoch().view(), view);
    }
  }

  // The first report of a checkpoint of that view, but for those that a slow disk has left out; what failed comes back as well.
  static WorkerMessage CheckpointOf(TestWorker& worker, uint64_t view) {
    return worker.NextBut([&](const WorkerMessage& m) {
      return !m.has_failed() &&
             (m.checkpointed().view() < view || m.checkpointed().error() == kCheckpointLeftOut);
    });
  }

  const TestFolder checkpoints_;  // outlives the workers, which write into it when they end
  LeapingClock clock_;
  JobSpec spec_ = SmallJob();
  const std::unique_ptr<InprocNetwork> wire_ = MakeInprocNetwork();
  std::vector<std::unique_ptr<TestWorker>> workers_;
};

class JobViews : public ChangingJob, public ::testing::WithParamInterface<std::string> {};

TEST_P(JobViews, ThoseWhoAreLeftGoOnUntilOneIsAlone) {
  spec_.exchange.algorithm = GetParam();
  Begin();
  workers_.erase(workers_.begin());
  GoOnAs(2);
  ExpectAllTrainIn(2);
  workers_.pop_back();
  GoOnAs(5);
  ExpectAllTrainIn(5);
}

TEST_P(JobViews, AnotherLossWhileTheyMeetIsNoMisfortune) {
  spec_.exchange.algorithm = GetParam();
  Begin();
  GoOnAs(2);
  workers_.erase(workers_.begin() + 1);  // some time before, while or after they have met
  GoOnAs(3);
  ExpectAllTrainIn(3);
}

TEST_P(JobViews, ANewcomerTrainsWithTheOthers) {
  spec_.exchange.algorithm = GetParam();
  Begin();
  TakeInAs(2);
  ExpectAllTrainIn(2);
}

INSTANTIATE_TEST_SUITE_P(Methods, JobViews, ::testing::Values("gossip-grad", "allreduce"),
                         [](const auto& method) {
                           return std::string(method.param == "allreduce" ? "allreduce" : "gossip");
                         });

TEST_F(ChangingJob, CheckpointsOfWhoHasJoinedAreOfTheSameData) {
  spec_.checkpoint.folder = checkpoints_.path();
  spec_.checkpoint.every_epochs = 100;
  spec_.checkpoint.keep = 10000;  // all: the job trains on while they are read
  Begin();
  TakeInAs(2);
  std::vector<uint64_t> data;
  for (const Rank rank : {0, 3}) {
    const WorkerMessage written = CheckpointOf(*workers_[static_cast<size_t>(rank)], 2);
    ASSERT_TRUE(written.has_checkpointed()) << written.ShortDebugString();
    ASSERT_EQ(written.checkpointed().error(), "");
    const std::vector<StoredCheckpoint> found =
        ListCheckpoints(checkpoints_.In("small-job-1/" + written.checkpointed().name()));
    ASSERT_EQ(found.size(), 1u) << written.ShortDebugString();
    const auto manifest = CheckReplica(found[0], rank);
    ASSERT_TRUE(manifest.ok()) << manifest.status();
    data.push_back(manifest->data_fingerprint);
  }
  EXPECT_EQ(data[0], data[1]);
}

TEST_F(ChangingJob, AJobThatIsUnknownToItsCoordinatorLeavesACheckpoint) {
  const TestFolder folder;
  spec_.checkpoint.folder = folder.path();
  spec_.checkpoint.every_epochs = 0;
  Begin();
  gossipgrad::v1::Stop stop = StopOf("job-1");
  stop.set_unknown(true);
  for (const auto& worker : workers_) worker->orders().Stop(stop);
  for (const auto& worker : workers_) {
    const WorkerMessage last =
        worker->NextBut([](const WorkerMessage& m) { return m.has_epoch() || m.has_incident(); });
    ASSERT_TRUE(last.has_checkpointed()) << last.ShortDebugString();
    EXPECT_EQ(last.checkpointed().error(), "");
  }
}

class JobWithoutCoordinator : public ChangingJob {
 protected:
  JobWithoutCoordinator() { spec_.checkpoint.folder = checkpoints_.path(); }

  // The last of four members comes to no checkpoint.
  void BeginWithOneMissing() {
    workers_.push_back(std::make_unique<TestWorker>(*wire_, "d"));
    for (const auto& worker : workers_) worker->orders().Registered(absl::Milliseconds(10));
    spec_.checkpoint.every_epochs = 0;
    const JobSpec of_last = spec_;
    spec_.checkpoint.every_steps = 4;  // within the second epoch, and at the end of the fourth
    BeginWithLast(of_last);
  }
  void MissCoordinator() {
    for (const auto& worker : workers_) worker->orders().Disconnected();
  }
  static void ExpectTrainsOnAndAsksOnceForAView(TestWorker& worker) {
    int asked = 0;
    const WorkerMessage report = worker.NextBut([&](const WorkerMessage& m) {
      asked += m.incident().reason() == "unmet";
      return m.has_incident() || (m.has_epoch() && m.epoch().epoch() < 5);
    });
    ASSERT_TRUE(report.has_epoch()) << report.ShortDebugString();
    EXPECT_EQ(asked, 1);
  }
  void ExpectThreeTrainOnAndAskForAView() {
    for (size_t rank = 0; rank < 3; ++rank) ExpectTrainsOnAndAsksOnceForAView(*workers_[rank]);
  }
};

TEST_F(JobWithoutCoordinator, ASilentMemberStopsNobodyAtACheckpoint) {
  BeginWithOneMissing();
  MissCoordinator();
  ExpectThreeTrainOnAndAskForAView();
}

TEST_F(JobWithoutCoordinator, ADeadMemberCostsCheckpointsUntilTheNextViewOnly) {
  BeginWithOneMissing();
  MissCoordinator();
  workers_.pop_back();
  ExpectThreeTrainOnAndAskForAView();
  for (const auto& worker : workers_) worker->orders().Registered(absl::Seconds(10));
  GoOnAs(2);
  for (const auto& worker : workers_) {
    const WorkerMessage written = CheckpointOf(*worker, 2);
    ASSERT_TRUE(written.has_checkpointed()) << written.ShortDebugString();
    EXPECT_EQ(written.checkpointed().error(), "");
  }
}

TEST_F(JobWithoutCoordinator, ADeathBeforeTheCoordinatorIsMissedStopsNobody) {
  BeginWithOneMissing();
  workers_.pop_back();
  ExpectTrainsOnAndAsksOnceForAView(*workers_[0]);  // which was to hear from the last one first
  MissCoordinator();
  for (const size_t rank : {1, 2}) ExpectTrainsOnAndAsksOnceForAView(*workers_[rank]);
}

TEST_F(JobWithoutCoordinator, WhoGivesUpWritesItsReplicaFirst) {
  spec_.exchange.algorithm = "allreduce";
  spec_.checkpoint.every_epochs = 0;
  workers_.pop_back();
  workers_[0] = std::make_unique<TestWorker>(wire_->MakeTransport({}), "a", Placement(), clock_);
  Begin();
  clock_.LeapFromNowOn();
  workers_[0]->orders().Disconnected();
  workers_.pop_back();
  const WorkerMessage written = CheckpointOf(*workers_[0], 1);
  ASSERT_TRUE(written.has_checkpointed()) << written.ShortDebugString();
  EXPECT_EQ(written.checkpointed().error(), "");
  EXPECT_THAT(workers_[0]->Next().failed().message(), HasSubstr("named no new members"));
}

TEST_F(ChangingJob, AMemberThatAllNeedIsReportedAsLost) {
  spec_.exchange.algorithm = "allreduce";
  Begin();
  workers_.erase(workers_.begin() + 1);
  for (const auto& worker : workers_) {
    const WorkerMessage loss = worker->NextBut(IsEpoch);
    ASSERT_TRUE(loss.has_incident()) << loss.ShortDebugString();
    EXPECT_EQ(loss.incident().reason(), "lost");
    EXPECT_EQ(loss.incident().partner(), "b");
  }
  GoOnAs(2);
  ExpectAllTrainIn(2);
}

TEST(ReportedLoss, QuotesNoErrorOfAnotherMember) {
  const auto log =
      MakeLogger({.component = "test", .write = [](absl::string_view) {}, .keep = nullptr});
  std::vector<std::string> told;
  JobReporterParts parts;
  parts.log = log.get();
  parts.send = [&](const WorkerMessage& message) {
    told.push_back(message.incident().partner() + ": " + message.incident().detail());
  };
  JobReporter reporter(std::move(parts));
  const absl::Status why = absl::UnavailableError("lost rank 2 (w12)");
  reporter.OnUnmet({{"w1", absl::UnavailableError("reset")}, {"w12", why}}, why);
  EXPECT_THAT(told,
              ::testing::ElementsAre("w1: reset", "w12: lost rank 2 (w12)", ": lost rank 2 (w12)"));
}

TEST(ReportedLoss, HasNoStepNumberOfTheExchange) {
  const auto log =
      MakeLogger({.component = "test", .write = [](absl::string_view) {}, .keep = nullptr});
  std::vector<std::string> told;
  JobReporterParts parts;
  parts.log = log.get();
  parts.send = [&](const WorkerMessage& message) { told.push_back(message.incident().detail()); };
  JobReporter reporter(std::move(parts));
  const auto report = [&](IncidentKind kind, const char* partner, const char* detail) {
    reporter.OnIncident(
        {.step = 158, .partner = 2, .worker_id = partner, .reason = kind, .detail = detail});
  };
  report(IncidentKind::kLost, "c",
         "step 18 continued without bucket 0 of rank 2 (c): Recv of exchange step 18 block 0: "
         "lost rank 2 (c): read failed: reset");
  report(IncidentKind::kLate, "c",
         "step 18 continued without bucket 0 of rank 2 (c): nothing came");
  report(IncidentKind::kScript, "", "step 18 was skipped");
  EXPECT_THAT(told, ::testing::ElementsAre(
                        "read failed: reset",
                        "training continued without its message: nothing came. No sample is lost; "
                        "if this repeats, `ggctl top` shows what is slow",
                        "step 18 was skipped"));
}

TEST_F(ChangingJob, TheFirstOfThoseWhoAreLeftWritesTheModel) {
  const TestFolder folder;
  spec_.model.output = folder.In("trained.safetensors");
  Begin();
  std::filesystem::remove(folder.path());
  workers_.erase(workers_.begin());
  GoOnAs(2);
  const WorkerMessage trouble = workers_[0]->NextBut([](const WorkerMessage& m) {
    return m.has_epoch() || m.has_prepared() ||
           (m.has_incident() && m.incident().reason() != "model");
  });
  ASSERT_TRUE(trouble.has_incident()) << trouble.ShortDebugString();
  EXPECT_THAT(trouble.incident().detail(), HasSubstr("spec.model.output: there is no directory"));
  ExpectAllTrainIn(2);  // there is time to make it
}

TEST_F(ChangingJob, AScheduleThatDoesNotServeThoseWhoAreLeftGivesWayWithAWord) {
  workers_.push_back(std::make_unique<TestWorker>(*wire_, "d"));
  spec_.exchange.schedule = "hypercube";
  Begin();
  workers_.pop_back();
  GoOnAs(2);
  ExpectAllTrainIn(2);
  for (const auto& worker : workers_)
    EXPECT_THAT(worker->Logged(), HasSubstr("continues with schedule dissemination"));
}

class FinishedJob : public ChangingJob {
 protected:
  // All have finished, and nobody has said yet that the job is over.
  void Finish() {
    spec_.train.epochs = 2;
    spec_.model.output = output_.string();
    Begin();
    for (const auto& worker : workers_) {
      const WorkerMessage end = worker->NextBut(IsEpoch);
      ASSERT_TRUE(end.has_finished()) << end.ShortDebugString();
      EXPECT_EQ(end.finished().model_written(), worker == workers_.front());
      EXPECT_EQ(end.finished().keeps_model(), worker != workers_.front());
    }
  }
  static WorkerMessage AnswerOf(TestWorker& worker) {
    gossipgrad::v1::WriteModel order;
    order.set_job_id("job-1");
    worker.orders().WriteModel(order);
    return worker.Next();
  }

  const TestFolder folder_;
  const std::filesystem::path output_ = folder_.In("trained.safetensors");
};

TEST_F(FinishedJob, AnyMemberCanWriteTheModelUntilTheJobIsOver) {
  Finish();
  std::filesystem::remove(output_);
  const WorkerMessage answer = AnswerOf(*workers_[2]);
  ASSERT_TRUE(answer.has_finished()) << answer.ShortDebugString();
  EXPECT_TRUE(answer.finished().model_written());
  EXPECT_TRUE(std::filesystem::exists(output_));
  // Who is not asked is free for another job.
  const View alone{2, {workers_[1]->member()}};
  workers_[1]->orders().Assign(Assignment(SmallJob("next"), alone, 0, "job-2"));
  EXPECT_TRUE(workers_[1]->Next().has_prepared());
}

TEST_F(FinishedJob, WhoCannotWriteTheModelSaysSo) {
  Finish();
  std::filesystem::remove_all(folder_.path());
  const WorkerMessage answer = AnswerOf(*workers_[1]);
  ASSERT_TRUE(answer.has_failed()) << answer.ShortDebugString();
  EXPECT_THAT(answer.failed().message(), HasSubstr("spec.model.output"));
}

}  // namespace
}  // namespace gg
