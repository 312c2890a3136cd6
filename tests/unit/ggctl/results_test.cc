// SPDX-License-Identifier: Apache-2.0
// Waiting for a job, and what is left of it: numbers, events, checkpoints.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <string>

#include "ggctl/output/json_columns.h"
#include "ggctl/output/views/job_condition.h"
#include "ggctl/output/views/tensorboard.h"
#include "tests/unit/ggctl/verbs_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

TEST(JobCondition, IsAStateOrANumber) {
  const v1::Job running = RunningJob("a"), finished = FinishedJob("a");
  const auto met = [](const char* text, const v1::Job& job) {
    const auto condition = ParseJobCondition(text);
    EXPECT_TRUE(condition.ok()) << condition.status();
    return condition.ok() && (*condition)(job);
  };
  for (const char* text : {"running", "Running", "loss<0.33", "loss<=0.3241", "epoch>=4.5",
                           "step>420", "accuracy>0.88"}) {
    EXPECT_TRUE(met(text, running)) << text;
  }
  for (const char* text : {"complete", "over", "failed", "loss<0.3", "epoch>4.5", "accuracy>=0.9"})
    EXPECT_FALSE(met(text, running)) << text;
  // That of the averaged model, in the end.
  for (const char* text : {"complete", "succeeded", "over", "running", "accuracy>0.9"})
    EXPECT_TRUE(met(text, finished)) << text;
  EXPECT_FALSE(met("cancelled", finished));
  // Nothing is known of a job that has not begun.
  for (const char* text : {"loss<1", "accuracy<1"}) EXPECT_FALSE(met(text, v1::Job())) << text;
}

class WaitMistakes : public ::testing::TestWithParam<Mistake> {};
TEST_P(WaitMistakes, AreTold) {
  ExpectRefused({"wait", "job/a", "--for"}, GetParam());
}
INSTANTIATE_TEST_SUITE_P(
    , WaitMistakes,
    ::testing::Values(Mistake{{"complet"}, "did you mean \"complete\"?"},
                      Mistake{{"loss<x"}, "expected a number"}, Mistake{{"los<1"}, "known: loss"},
                      Mistake{{"accuracy>90"}, "accuracies are 0 to 1"},
                      Mistake{{"over", "--timeout", "soon"}, "--timeout: expected a time"}));

class ResultsTest : public VerbsTest {};

TEST_F(ResultsTest, WaitEndsWhenTheJobHasComeSoFar) {
  fake_.AddJob(RunningJob("two"));
  fake_.watch = {RunningJob("two"), FinishedJob("two")};
  EXPECT_EQ(Ggctl({"wait", "job/two"}), 0) << err();
  EXPECT_EQ(out(), "job/two has reached complete\n");
  EXPECT_EQ(Ggctl({"wait", "two", "--for", "loss<0.4", "-o", "json"}), 0) << err();
  EXPECT_EQ(nlohmann::json::parse(out())["metadata"]["name"], "two");
}

TEST_F(ResultsTest, WaitKnowsWhenItIsInVain) {
  fake_.AddJob(FinishedJob("two"));
  fake_.watch = {FinishedJob("two")};
  EXPECT_EQ(Ggctl({"wait", "two", "--for", "loss<0.01"}), 5);
  EXPECT_THAT(err(), HasSubstr("job/two has finished (Succeeded) without reaching loss<0.01"));
  fake_.watch[0].set_state(v1::JOB_STATE_FAILED);
  EXPECT_EQ(Ggctl({"wait", "two"}), 8);
  EXPECT_EQ(Ggctl({"wait", "two", "--for", "over"}), 0) << err();
}

TEST_F(ResultsTest, WaitHasAnEnd) {
  fake_.AddJob(RunningJob("two"));
  fake_.watch = {RunningJob("two")};
  HoldWatches();
  EXPECT_EQ(Ggctl({"wait", "two", "--timeout", "0.1"}), 124);
  EXPECT_THAT(err(), HasSubstr("job/two is not complete yet"));
  EXPECT_THAT(err(), HasSubstr("job/two continues"));
}

TEST_F(ResultsTest, WhoWaitsInVainIsToldWhatBecomesOfTheJob) {
  v1::Job paused = RunningJob("two");
  paused.set_state(v1::JOB_STATE_PAUSED);
  fake_.AddJob(paused);
  fake_.watch = {paused};
  HoldWatches();
  EXPECT_EQ(Ggctl({"wait", "two", "--for", "running", "--timeout", "0.1"}), 124);
  EXPECT_THAT(err(), HasSubstr("job/two stays paused"));
  EXPECT_THAT(err(), HasSubstr("ggctl resume two"));
}

TEST(WithoutACoordinator, NothingIsSaidOfAJobThatNobodyHasSeen) {
  const Result result = Ggctl({"wait", "unseen", "--timeout", "0.1", "--server", "127.0.0.1:1"});
  EXPECT_EQ(result.code, 7);
  EXPECT_THAT(result.err, HasSubstr("cannot reach the coordinator"));
  EXPECT_THAT(result.err, Not(HasSubstr("job/unseen")));
}

v1::Job JobWithCurve() {
  v1::Job job = FinishedJob("two");
  for (int epoch = 1; epoch <= 2; ++epoch) {
    v1::EpochPoint& point = *job.mutable_progress()->add_curve();
    point.set_epoch(static_cast<uint32_t>(epoch));
    point.set_step(static_cast<uint64_t>(epoch) * 100);
    point.set_train_seconds(epoch * 1.5);
    point.set_train_loss(1.0 / epoch);
    point.set_test_accuracy(epoch == 2 ? 0.875 : -1);
    point.set_consensus_distance(0.25);
  }
  return job;
}

TEST_F(ResultsTest, MetricsOfAJobThatIsOver) {
  fake_.AddJob(JobWithCurve());
  EXPECT_EQ(Ggctl({"metrics", "job/two", "--metric", "loss,test_accuracy", "-o", "csv"}), 0)
      << err();
  EXPECT_EQ(out(),
            "time,step,loss,test_accuracy\n"
            "2023-11-14T22:13:22.750Z,100,1,\n"
            "2023-11-14T22:13:24.250Z,200,0.5,0.875\n");
  EXPECT_EQ(Ggctl({"metrics", "two", "-o", "json"}), 0) << err();
  const auto json = nlohmann::json::parse(out());
  EXPECT_EQ(json["kind"], "MetricList");
  EXPECT_TRUE(json["items"][0]["test_accuracy"].is_null());
  EXPECT_EQ(json["items"][1]["loss"], 0.5);
  EXPECT_EQ(Ggctl({"metrics", "two"}), 0) << err();
  EXPECT_EQ(out(),
            "STEP  EPOCH  LOSS  TEST-ACCURACY  COMM-WAIT-RATIO\n"
            "100   1      1     <none>         0\n"
            "200   2      0.5   0.875          0\n");
  EXPECT_EQ(Ggctl({"metrics", "two", "--metric", "los"}), 2);
  EXPECT_THAT(err(), HasSubstr("did you mean \"loss\"?"));
  EXPECT_EQ(Ggctl({"metrics", "three"}), 4);
}

TEST_F(ResultsTest, MetricsAreThoseOfTheHistoryWhereThereIsOne) {
  fake_.AddJob(RunningJob("two"));
  EXPECT_EQ(Ggctl({"metrics", "two"}), 0);
  EXPECT_EQ(err(), "job/two has no metrics yet\n");
  v1::HistoryPoint& point = *fake_.history.add_points();
  point.set_step(7);
  point.set_loss(std::numeric_limits<double>::quiet_NaN());
  point.set_samples_per_second(100);
  point.set_distance_median(-1);
  EXPECT_EQ(Ggctl({"metrics", "two", "-o", "csv", "--metric",
                   "loss,samples_per_second,partner_distance"}),
            0)
      << err();
  EXPECT_EQ(out(),
            "time,step,loss,samples_per_second,partner_distance\n"
            "1970-01-01T00:00:00.000Z,7,,100,\n");
}

TEST_F(ResultsTest, EveryJobHasTheSameMetrics) {
  fake_.AddJob(RunningJob("new"));
  fake_.AddJob(JobWithCurve());
  const auto head = [&](const char* job) {
    EXPECT_EQ(Ggctl({"metrics", job, "-o", "csv"}), 0) << err();
    return out().substr(0, out().find('\n'));
  };
  const std::string of_new = head("new"), of_epochs = head("two");
  EXPECT_EQ(of_new, of_epochs);
  for (const uint64_t step : {60, 120, 180}) fake_.history.add_points()->set_step(step);
  EXPECT_EQ(of_new, head("two"));
  // What a history lacks stands where the epochs ended.
  EXPECT_EQ(Ggctl({"metrics", "two", "--metric", "consensus_distance", "-o", "csv"}), 0) << err();
  EXPECT_EQ(out(),
            "time,step,consensus_distance\n"
            "1970-01-01T00:00:00.000Z,60,\n"
            "1970-01-01T00:00:00.000Z,120,0.25\n"
            "1970-01-01T00:00:00.000Z,180,0.25\n");
}

TEST(TensorBoard, ALostWorkerAddsNoSteps) {
  gossipgrad::v1::JobHistory history;
  for (const uint32_t workers : {3, 2}) {
    auto& point = *history.add_points();
    point.set_workers(workers);
    point.set_epoch(1);
    point.set_step(120 / workers);
  }
  const std::string file = MetricsToEvents(MetricsOf(RunningJob("one"), history));
  // An event's step stands between the tags of fields 2 and 5.
  const auto step = [](char number) { return HasSubstr(std::string{0x10, number, 0x2a}); };
  EXPECT_THAT(file, step(40));
  EXPECT_THAT(file, testing::Not(step(60)));
}

TEST(TensorBoard, FramesHaveTheChecksumsOfRfc3720) {
  EXPECT_EQ(Crc32c(std::string(32, '\0')), 0x8a9136aau);
  EXPECT_EQ(Crc32c(std::string(32, '\xff')), 0x62a8ab43u);
  EXPECT_EQ(Crc32c("123456789"), 0xe3069283u);
  // As TensorBoard's own writer begins a file at time 0; tests/cluster/test_operate.py reads whole ones.
  const std::string file = MetricsToEvents(JobMetrics());
  EXPECT_EQ(file.substr(0, 8), std::string("\x18\0\0\0\0\0\0\0", 8));
  EXPECT_THAT(file, HasSubstr("brain.Event:2"));
  EXPECT_EQ(file.size(), 8u + 4 + 24 + 4);
}

TEST_F(ResultsTest, EventsAndCheckpointsAreListed) {
  fake_.AddJob(RunningJob("one"));
  fake_.AddJob(FinishedJob("two"));
  EXPECT_EQ(Ggctl({"get", "events"}), 0) << err();
  EXPECT_EQ(out(),
            "TIME                      JOB  TYPE    REASON   WORKER  MESSAGE\n"
            "2023-11-14T22:13:21.000Z  one  Normal  Started  <none>  training on 2 workers\n"
            "2023-11-14T22:13:21.000Z  two  Normal  Started  <none>  training on 2 workers\n");
  EXPECT_EQ(Ggctl({"get", "checkpoints", "-o", "name"}), 0) << err();
  EXPECT_EQ(out(), "two/checkpoint-000004-view-1\n");
  EXPECT_EQ(Ggctl({"checkpoint", "ls", "job/two"}), 0) << err();
  EXPECT_THAT(out(),
              HasSubstr("checkpoint-000004-view-1  two  400   1.50   1         2        1.23MB"));
  EXPECT_THAT(err(), HasSubstr("writes no checkpoints"));
  EXPECT_EQ(Ggctl({"get", "events", "one", "-o", "json"}), 0) << err();
  EXPECT_EQ(nlohmann::json::parse(out())["items"][0]["job"], "one");
}

TEST_F(ResultsTest, ListsAreOrderedAndCutToColumns) {
  for (const auto& [name, loss] : {std::pair{"a", 0.5}, std::pair{"b", 0.1}, std::pair{"c", 0.3}}) {
    v1::Job job = RunningJob(name);
    job.mutable_progress()->set_loss(loss);
    fake_.AddJob(job);
  }
  EXPECT_EQ(Ggctl({"get", "jobs", "--sort-by", ".status.progress.loss", "-o",
                   "custom-columns=NAME:.metadata.name,LOSS:status.progress.loss,HOST:.status."
                   "workers[1].host,NO:.x.y"}),
            0)
      << err();
  EXPECT_EQ(out(),
            "NAME  LOSS  HOST  NO\n"
            "b     0.1   host  <none>\n"
            "c     0.3   host  <none>\n"
            "a     0.5   host  <none>\n");
  EXPECT_EQ(Ggctl({"get", "jobs", "--sort-by", "{.status.progress.loss}", "-o", "name"}), 0);
  EXPECT_EQ(out(), "job/b\njob/c\njob/a\n");
  EXPECT_EQ(Ggctl({"get", "jobs", "-o", "custom-columns=NAME"}), 2);
  EXPECT_THAT(err(), HasSubstr("expected columns such as"));
}

TEST_F(ResultsTest, AStateThatDoesNotExistIsRefused) {
  EXPECT_EQ(Ggctl({"get", "jobs", "--state", "Foo"}), 2);
  EXPECT_THAT(err(), HasSubstr("no state \"Foo\"; known: Pending, Starting, Running"));
  EXPECT_EQ(Ggctl({"get", "workers", "--state", "Foo"}), 2);
  EXPECT_THAT(err(), HasSubstr("known: idle, preparing"));
}

TEST(JsonColumns, OrderOfWhatIsThereAndWhatIsNot) {
  const nlohmann::ordered_json low = {{"v", 2}}, high = {{"v", 10}}, none = {{"w", 1}};
  const JsonPath v = JsonPath::Member("v");
  EXPECT_TRUE(ComesBefore(v, low, high));
  EXPECT_FALSE(ComesBefore(v, high, low));
  EXPECT_TRUE(ComesBefore(v, high, none));
  EXPECT_FALSE(ComesBefore(v, none, low));
  EXPECT_FALSE(ComesBefore(v, none, none));
}

}  // namespace
}  // namespace gg
