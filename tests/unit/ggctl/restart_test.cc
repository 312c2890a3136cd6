// SPDX-License-Identifier: Apache-2.0
// A job once more: `restart`, its logs and those of the one before, and what differs between the two.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <thread>

#include "absl/strings/str_cat.h"
#include "tests/unit/ggctl/golden.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::StartsWith;

class RestartTest : public VerbsTest {
 protected:
  // It has one checkpoint.
  static v1::Job FailedJob(const std::string& name) {
    v1::Job job = FinishedJob(name);
    job.set_state(v1::JOB_STATE_FAILED);
    job.clear_result();
    job.mutable_spec()->mutable_checkpoint()->set_folder("/c");
    return job;
  }

  const v1::JobSpec& Submitted() {
    submitted_ = fake_.submits().back().spec();
    return submitted_;
  }

  v1::JobSpec submitted_;
};

TEST_F(RestartTest, GoesOnFromTheLatestCheckpointWithOtherSettings) {
  fake_.AddJob(FailedJob("one"));
  EXPECT_EQ(Ggctl({"restart", "job/one", "--set", "train.epochs=9"}), 0) << err();
  EXPECT_EQ(out(), "job/one restarted from checkpoint-000004-view-1, after 1.5 epochs\n");
  EXPECT_THAT(err(), HasSubstr("ggctl watch one"));
  EXPECT_EQ(Submitted().checkpoint().resume_from(), "/c/one-j-one");
  EXPECT_EQ(Submitted().train().epochs(), 9);
  EXPECT_EQ(Submitted().data().path(), "/data");
}

TEST_F(RestartTest, BeginsWhereItIsToldTo) {
  fake_.AddJob(FailedJob("one"));
  EXPECT_EQ(Ggctl({"restart", "one", "--from-checkpoint", "checkpoint-000004-view-1", "--name",
                   "two", "-o", "name"}),
            0)
      << err();
  EXPECT_EQ(out(), "job/two\n");
  EXPECT_EQ(Submitted().checkpoint().resume_from(), "/c/one-j-one/checkpoint-000004-view-1");
  EXPECT_EQ(Ggctl({"restart", "one", "--from-checkpoint", "none"}), 0) << err();
  EXPECT_EQ(out(), "job/one restarted from scratch\n");
  EXPECT_EQ(Submitted().checkpoint().resume_from(), "");
  EXPECT_EQ(Ggctl({"restart", "one", "--from-checkpoint", "checkpoint-7"}), 4);
  EXPECT_EQ(err(),
            "error: job/one has no checkpoint \"checkpoint-7\"; there are: "
            "checkpoint-000004-view-1\n");
}

TEST_F(RestartTest, WithoutACheckpointItBeginsWhereItHadBegun) {
  v1::Job job = FailedJob("one");
  job.clear_checkpoints();
  fake_.AddJob(job);
  job = FailedJob("two");
  job.clear_checkpoints();
  job.mutable_spec()->mutable_checkpoint()->set_resume_from("/c/two-j-0");
  fake_.AddJob(job);
  EXPECT_EQ(Ggctl({"restart", "one"}), 0) << err();
  EXPECT_EQ(out(), "job/one restarted from scratch, because it has no checkpoint\n");
  EXPECT_EQ(Ggctl({"restart", "one", "--from-checkpoint", "latest", "--name", "x"}), 5);
  EXPECT_EQ(Ggctl({"restart", "two"}), 0) << err();
  EXPECT_EQ(out(), "job/two restarted from /c/two-j-0, as before\n");
  EXPECT_EQ(Submitted().checkpoint().resume_from(), "/c/two-j-0");
}

// Its workers had not found the coordinator again when it was cancelled.
TEST_F(RestartTest, GoesOnFromACheckpointThatTheCoordinatorDoesNotKnow) {
  const std::filesystem::path folder =
      std::filesystem::path(testing::TempDir()) / absl::StrCat("gg-restart-", getpid());
  const std::filesystem::path run = folder / "one-j-one";
  std::filesystem::create_directories(run / "checkpoint-000006-view-1");
  std::ofstream(run / "checkpoint-000006-view-1" / "replica-0000.json") << "{}";
  v1::Job job = FailedJob("one");
  job.clear_checkpoints();
  job.mutable_spec()->mutable_checkpoint()->set_folder(folder.string());
  fake_.AddJob(job);
  EXPECT_EQ(Ggctl({"restart", "one"}), 0) << err();
  EXPECT_EQ(out(), "job/one restarted from checkpoint-000006-view-1\n");
  EXPECT_EQ(Submitted().checkpoint().resume_from(), run.string());
  EXPECT_EQ(
      Ggctl({"restart", "j-one", "--from-checkpoint", "checkpoint-000006-view-1", "--name", "x"}),
      0)
      << err();
  EXPECT_EQ(Submitted().checkpoint().resume_from(), (run / "checkpoint-000006-view-1").string());
  fake_.SetJobs({job});  // nobody goes on from there
  EXPECT_EQ(Ggctl({"delete", "job", "j-one", "--cascade"}), 0) << err();
  EXPECT_FALSE(std::filesystem::exists(run));
  std::filesystem::remove_all(folder);
}

// Each is called as `ggctl` would find it.
TEST_F(RestartTest, CheckpointsOfTheJobBeforeAreToldApart) {
  v1::Job before = FailedJob("one");
  fake_.AddJob(before);
  v1::Job now = FailedJob("one");
  now.set_id("j-now");
  now.mutable_created()->set_seconds(now.created().seconds() + 9);
  now.mutable_checkpoints(0)->mutable_time()->set_seconds(1700000060);
  fake_.AddJob(now);
  EXPECT_EQ(Ggctl({"get", "checkpoints", "-o", "name"}), 0) << err();
  EXPECT_EQ(out(), "j-one/checkpoint-000004-view-1\none/checkpoint-000004-view-1\n");
  EXPECT_EQ(Ggctl({"get", "events"}), 0) << err();
  EXPECT_THAT(out(), HasSubstr("  j-one  "));
  EXPECT_THAT(out(), HasSubstr("  one    "));
  EXPECT_EQ(Ggctl({"get", "events", "-o", "jsonpath={.items[*].job_id}"}), 0) << err();
  EXPECT_EQ(out(), "j-one j-now\n");
}

TEST_F(RestartTest, OnlyWhatIsOverAndHasMoreToDoIsRestarted) {
  fake_.AddJob(RunningJob("runs"));
  v1::Job paused = RunningJob("paused");
  paused.set_state(v1::JOB_STATE_PAUSED);
  fake_.AddJob(paused);
  v1::Job done = FinishedJob("done");
  done.mutable_spec()->mutable_checkpoint()->set_folder("/c");
  fake_.AddJob(done);
  EXPECT_EQ(Ggctl({"restart", "runs"}), 5);
  EXPECT_EQ(err(), "error: job/runs is Running: cancel it first\n");
  EXPECT_EQ(Ggctl({"restart", "paused"}), 5);
  EXPECT_THAT(err(), HasSubstr("`ggctl resume paused` resumes it"));
  EXPECT_EQ(Ggctl({"restart", "done"}), 5);
  EXPECT_THAT(err(), HasSubstr("--set train.epochs=N to train further"));
  EXPECT_EQ(Ggctl({"restart", "dnoe"}), 4);
  EXPECT_THAT(err(), HasSubstr("did you mean \"done\"?"));
  EXPECT_EQ(Ggctl({"restart", "done", "--set", "train.epochs=x"}), 2);
  EXPECT_THAT(fake_.submits(), IsEmpty());
}

class LogsOfAJobTest : public RestartTest {
 protected:
  void SetUp() override {
    RestartTest::SetUp();
    v1::ReadLogsResponse& response = fake_.logs.emplace_back();
    response.set_worker_id("w1");
    v1::LogLine& line = *response.add_lines();
    line.set_level("info");
    line.set_message("job assigned");
  }
};

TEST_F(LogsOfAJobTest, AreShownUntilItIsOver) {
  fake_.watch = {RunningJob("fashion-mlp"), FinishedJob("fashion-mlp")};
  EXPECT_EQ(Ggctl({"submit", "-f", job_file_, "--logs"}), 0) << err();
  EXPECT_THAT(out(), StartsWith("job/fashion-mlp submitted\nw1 | info job assigned\nstate  "));
  ASSERT_THAT(fake_.log_requests(), SizeIs(1));
  EXPECT_EQ(fake_.log_requests()[0].job(), "j-1");
  EXPECT_TRUE(fake_.log_requests()[0].query().follow());
  fake_.watch.back().set_state(v1::JOB_STATE_FAILED);
  EXPECT_EQ(Ggctl({"submit", "-f", job_file_, "--logs"}), 8);
}

TEST_F(LogsOfAJobTest, WhoStopsWaitingLeavesTheJobAlone) {
  fake_.watch = {RunningJob("fashion-mlp")};
  fake_.after_watch = [](grpc::ServerContext* context) {
    while (!context->IsCancelled()) std::this_thread::yield();
  };
  EXPECT_EQ(Ggctl({"submit", "-f", job_file_, "--logs", "--timeout", "0.1"}), 124);
  EXPECT_THAT(err(), HasSubstr("continues"));
  EXPECT_THAT(fake_.cancels(), IsEmpty());
}

TEST_F(LogsOfAJobTest, ThoseOfTheJobBeforeAreStillThere) {
  fake_.AddJob(FailedJob("one"));
  v1::Job again = RunningJob("one");
  again.set_id("j-again");
  fake_.AddJob(again);
  EXPECT_EQ(Ggctl({"logs", "j-again", "--previous"}), 0) << err();
  ASSERT_THAT(fake_.log_requests(), SizeIs(1));
  EXPECT_EQ(fake_.log_requests()[0].job(), "j-one");
  EXPECT_EQ(Ggctl({"logs", "j-one", "--previous"}), 4);
  EXPECT_EQ(err(), "error: there is no job one before j-one\n");
}

TEST_F(RestartTest, DiffShowsSettingsThatDifferAndAllResults) {
  fake_.AddJob(FinishedJob("one"));
  v1::Job other = RunningJob("two");
  other.mutable_spec()->mutable_learning_rate()->set_base(0.25);
  other.mutable_spec()->mutable_workers()->set_max(4);
  fake_.AddJob(other);
  EXPECT_EQ(Ggctl({"diff", "one", "job/two"}), 0) << err();
  ExpectGolden(GG_TESTDATA "/diff.txt", out());
  EXPECT_EQ(Ggctl({"diff", "one", "two", "-o", "json"}), 0) << err();
  const auto json = nlohmann::json::parse(out());
  EXPECT_EQ(json["kind"], "JobDifference");
  EXPECT_EQ(json["settings"][1]["field"], "spec.workers.max");
  EXPECT_EQ(json["settings"][1]["values"], nlohmann::json({2, 4}));
  EXPECT_EQ(Ggctl({"diff", "one", "tow"}), 4);
  EXPECT_EQ(Ggctl({"diff", "one", "j-one"}), 2);
  EXPECT_THAT(err(), HasSubstr("job/one (j-one) is named twice"));
}

}  // namespace
}  // namespace gg
