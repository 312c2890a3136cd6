// SPDX-License-Identifier: Apache-2.0
// `pause`, `resume`, `delete` and `logs`, against a fake coordinator in this process.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "tests/unit/ggctl/silent_server.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

class ControlVerbsTest : public VerbsTest {
 protected:
  static v1::Job PausingJob(const std::string& name) {
    v1::Job job = RunningJob(name);
    job.mutable_spec()->mutable_checkpoint()->set_every_epochs(1);
    v1::Condition& condition = *job.add_conditions();
    condition.set_type("Paused");
    condition.set_status("False");
    condition.set_reason("Pausing");
    return job;
  }

  // One answer of a worker with a line for each second given.
  void Log(const std::string& worker, const std::vector<int64_t>& seconds) {
    v1::ReadLogsResponse& response = fake_.logs.emplace_back();
    response.set_worker_id(worker);
    for (const int64_t second : seconds) {
      v1::LogLine& line = *response.add_lines();
      line.mutable_time()->set_seconds(second);
      line.set_level(second % 2 == 0 ? "info" : "warning");
      line.set_message("job assigned");
      (*line.mutable_fields())["name"] = "two words";
      (*line.mutable_fields())["job"] = "j-1";
    }
  }
};

TEST_F(ControlVerbsTest, PauseSaysWhenTheNextCheckpointIsDue) {
  fake_.AddJob(PausingJob("one"));  // half an epoch of ten is 1/11 of what is left: 72 s
  EXPECT_EQ(Ggctl({"pause", "job/one", "--reason", "maintenance"}), 0) << err();
  EXPECT_EQ(out(), "job/one pauses at its next checkpoint, in about 6s\n");
  EXPECT_THAT(err(), HasSubstr("ggctl resume one"));
  EXPECT_EQ(Ggctl({"pause", "two"}), 4);
}

TEST_F(ControlVerbsTest, PauseWaitsUntilTheJobIsPaused) {
  fake_.AddJob(PausingJob("one"));
  v1::Job paused = RunningJob("one");
  paused.set_state(v1::JOB_STATE_PAUSED);
  fake_.watch = {PausingJob("one"), paused};
  EXPECT_EQ(Ggctl({"pause", "one", "--wait"}), 0) << err();
  EXPECT_EQ(out(), "job/one paused\n");
}

TEST_F(ControlVerbsTest, AJobThatGoesOnInsteadIsAnErrorThatSaysWhy) {
  fake_.AddJob(PausingJob("one"));
  v1::Job goes_on = RunningJob("one");
  v1::JobEvent& event = *goes_on.add_events();
  event.set_reason("NotPaused");
  event.set_message("its checkpoint could not be written: disk is full");
  fake_.watch = {goes_on};
  EXPECT_EQ(Ggctl({"pause", "one", "--wait"}), 5);
  EXPECT_EQ(err(),
            "job/one pauses at its next checkpoint, in about 6s\n"
            "error: job/one is not paused: its checkpoint could not be written: disk is full\n");
}

TEST_F(ControlVerbsTest, WhoWaitsForAPauseCanSayForHowLong) {
  fake_.AddJob(PausingJob("one"));
  fake_.watch = {PausingJob("one")};
  HoldWatches();
  EXPECT_EQ(Ggctl({"pause", "one", "--wait", "--timeout", "0.1"}), 124);
  EXPECT_THAT(err(), HasSubstr("error: job/one is not paused yet\n"
                               "job/one pauses at its next checkpoint."));
  EXPECT_THAT(err(), HasSubstr("ggctl resume one"));
  EXPECT_EQ(Ggctl({"pause", "one", "--timeout", "1m"}), 2);
}

TEST_F(ControlVerbsTest, ResumeShowsTheJobInEachForm) {
  fake_.AddJob(RunningJob("one"));
  EXPECT_EQ(Ggctl({"resume", "one"}), 0) << err();
  EXPECT_EQ(out(), "job/one resumed\n");
  EXPECT_EQ(Ggctl({"resume", "one", "-o", "json"}), 0);
  EXPECT_EQ(nlohmann::json::parse(out())["status"]["state"], "Pending");
}

// "" is what a shell makes of a variable that is not set.
TEST_F(ControlVerbsTest, AnEmptyNameIsAMistakeInEveryVerb) {
  fake_.AddJob(RunningJob("one"));
  const std::vector<std::vector<std::string>> calls = {{"delete", "job", ""},
                                                       {"delete", "job/"},
                                                       {"describe", "job", ""},
                                                       {"describe", "job/"},
                                                       {"diff", "one", ""},
                                                       {"drain", ""},
                                                       {"get", "jobs", ""},
                                                       {"get", "worker/"},
                                                       {"get", "events", ""},
                                                       {"logs", ""},
                                                       {"logs", "job/"},
                                                       {"restart", ""},
                                                       {"cancel", ""},
                                                       {"pause", "job/"},
                                                       {"resume", ""},
                                                       {"scale", "", "--min", "1"},
                                                       {"watch", ""},
                                                       {"wait", "job/"},
                                                       {"top", ""},
                                                       {"metrics", ""},
                                                       {"report", ""},
                                                       {"checkpoint", "ls", ""},
                                                       {"checkpoint", "pull", "job/"},
                                                       {"debug", "bundle", ""}};
  for (const std::vector<std::string>& call : calls) {
    EXPECT_EQ(Ggctl(call), 2) << absl::StrJoin(call, " ");
    EXPECT_THAT(err(), HasSubstr("is empty")) << absl::StrJoin(call, " ");
  }
}

// After a restart there are two, and the name stands for the other one when the first is gone.
TEST_F(ControlVerbsTest, DeleteTakesOneJobForANameThatIsGivenTwice) {
  for (const char* id : {"j-before", "j-now"}) {
    v1::Job job = FinishedJob("again");
    job.set_id(id);
    fake_.AddJob(job);
  }
  EXPECT_EQ(Ggctl({"delete", "job", "again", "again"}), 0) << err();
  EXPECT_EQ(out(), "job/again deleted\n");
}

TEST_F(ControlVerbsTest, DeleteTakesNamesOrChoosesWhatIsOver) {
  for (const char* name : {"a", "b", "c"}) {
    v1::Job job = FinishedJob(name);
    if (*name == 'b') (*job.mutable_spec()->mutable_labels())["keep"] = "";
    fake_.AddJob(job);
  }
  fake_.AddJob(RunningJob("runs"));
  EXPECT_EQ(Ggctl({"delete", "job", "runs", "c"}), 5);  // and goes on with the others
  EXPECT_EQ(out(), "job/c deleted\n");
  EXPECT_EQ(Ggctl({"delete", "jobs"}), 2);
  EXPECT_EQ(Ggctl({"delete", "jobs", "--older-than", "1h", "-l", "!keep", "--dry-run"}), 0);
  EXPECT_EQ(out(), "job/a would be deleted\n");
  EXPECT_EQ(Ggctl({"delete", "jobs", "--older-than", "1h", "-l", "!keep"}), 0);
  EXPECT_EQ(out(), "job/a deleted\n");
  EXPECT_EQ(Ggctl({"delete", "jobs", "--older-than", "900000h"}), 0);
  EXPECT_EQ(err(), "no such jobs\n");
  EXPECT_EQ(Ggctl({"get", "jobs", "-o", "name"}), 0);
  EXPECT_EQ(out(), "job/b\njob/runs\n");
}

TEST_F(ControlVerbsTest, LinesOfSeveralWorkersAreMergedByTime) {
  Log("w1", {2, 4});
  Log("worker-2", {3});
  EXPECT_EQ(Ggctl({"logs", "one"}), 0) << err();
  EXPECT_EQ(out(),
            "w1 | info job assigned job=j-1 name=\"two words\"\n"
            "worker-2 | warning job assigned job=j-1 name=\"two words\"\n"
            "w1       | info job assigned job=j-1 name=\"two words\"\n");
  EXPECT_EQ(Ggctl({"logs", "one", "--timestamps", "-o", "json"}), 0);
  const auto first = nlohmann::json::parse(out().substr(0, out().find('\n')));
  EXPECT_EQ(first["worker"], "w1");
  EXPECT_EQ(first["time"], "1970-01-01T00:00:02.000Z");
  EXPECT_EQ(first["fields"]["name"], "two words");
}

TEST_F(ControlVerbsTest, OneWorkerNeedsNoName) {
  Log("w1", {2});
  EXPECT_EQ(Ggctl({"logs", "one", "--timestamps"}), 0) << err();
  EXPECT_EQ(out(), "1970-01-01T00:00:02.000Z info job assigned job=j-1 name=\"two words\"\n");
  EXPECT_EQ(Ggctl({"logs", "one", "--prefix"}), 0);
  EXPECT_EQ(out(), "w1 | info job assigned job=j-1 name=\"two words\"\n");
}

TEST_F(ControlVerbsTest, AWorkerThatIsGoneIsNamedOnStandardError) {
  Log("w1", {2});
  v1::ReadLogsResponse& gone = fake_.logs.emplace_back();
  gone.set_worker_id("w2");
  gone.set_problem("it is gone");
  EXPECT_EQ(Ggctl({"logs", "one"}), 0);
  EXPECT_EQ(err(), "warning: worker/w2: it is gone\n");
  fake_.logs.erase(fake_.logs.begin());
  EXPECT_EQ(Ggctl({"logs", "one"}), 4);
}

TEST_F(ControlVerbsTest, TheOptionsOfLogsBecomeTheQuestion) {
  EXPECT_EQ(Ggctl({"logs"}), 2);
  EXPECT_EQ(Ggctl({"logs", "one", "--all"}), 2);
  EXPECT_EQ(Ggctl({"logs", "one", "--since", "never"}), 2);
  EXPECT_EQ(Ggctl({"logs", "--worker", "worker/w1", "--worker", "w2", "job/one", "-f"}), 0);
  EXPECT_EQ(Ggctl({"logs", "--all", "--tail", "3", "--since", "10m"}), 0);
  const auto questions = fake_.log_requests();
  ASSERT_THAT(questions, SizeIs(2));
  EXPECT_THAT(questions[0].worker_ids(), ElementsAre("w1", "w2"));
  EXPECT_EQ(questions[0].job(), "one");
  EXPECT_TRUE(questions[0].query().follow());
  EXPECT_EQ(questions[0].query().tail(), 10u);
  EXPECT_EQ(questions[1].query().tail(), 3u);
  EXPECT_TRUE(questions[1].query().has_since());
}

// The stream itself has no deadline.
TEST(Logs, OfACoordinatorThatIsFrozenAreGivenUpInTime) {
  const SilentServer frozen;
  const Result result =
      Ggctl({"logs", "one", "--server", frozen.address(), "--request-timeout", "0.2s"});
  EXPECT_EQ(result.code, 7);
  EXPECT_THAT(result.err, HasSubstr("did not answer in time; see --request-timeout"));
}

// Protobuf carries no other text, and the server would say that it does not know the call.
TEST_F(ControlVerbsTest, WhatIsNoTextIsRefusedBeforeItIsSent) {
  fake_.AddJob(RunningJob("one"));
  for (const std::vector<std::string>& verb :
       std::vector<std::vector<std::string>>{{"cancel", "one", "--reason", "\xff"},
                                             {"pause", "one", "--reason", "\xff"},
                                             {"describe", "job", "\xff"},
                                             {"logs", "--worker", "\xff"}}) {
    EXPECT_EQ(Ggctl(verb), 2) << verb[0];
    EXPECT_THAT(err(), HasSubstr("\"?\" is not valid UTF-8")) << verb[0];
  }
  EXPECT_THAT(fake_.cancels(), SizeIs(0));
}

TEST_F(ControlVerbsTest, WhatTheCoordinatorHasNotedIsMergedOnRequest) {
  fake_.AddJob(RunningJob("one"));
  Log("w1", {2});
  EXPECT_EQ(Ggctl({"logs", "one", "--events"}), 0) << err();
  EXPECT_THAT(out(), HasSubstr("coordinator | info Started: training on 2 workers\n"));
}

}  // namespace
}  // namespace gg
