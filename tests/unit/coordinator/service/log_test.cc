// SPDX-License-Identifier: Apache-2.0
// JobService.ReadLogs, with workers that answer, come and go; and what else users do to jobs over the same service.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/logs/log_desk.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/service/fake_worker.h"
#include "tests/unit/coordinator/service/server_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using ::testing::HasSubstr;
using Orders = v1::CoordinatorMessage;

class LogTest : public ServerFixture {
 protected:
  struct Reading {
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientReader<v1::ReadLogsResponse>> reader;

    std::optional<v1::ReadLogsResponse> Next() {
      v1::ReadLogsResponse response;
      if (!reader->Read(&response)) return std::nullopt;
      return response;
    }
  };

  std::unique_ptr<Reading> Read(const std::string& job, bool follow = false) {
    v1::ReadLogsRequest request;
    request.set_job(job);
    request.mutable_query()->set_follow(follow);
    auto reading = std::make_unique<Reading>();
    SetDeadline(&reading->context);
    reading->reader = jobs_->ReadLogs(&reading->context, request);
    return reading;
  }

  static void Answer(FakeWorker& worker, uint64_t number, const std::string& line, bool end,
                     uint64_t lost = 0) {
    v1::WorkerMessage message;
    v1::LogLines& lines = *message.mutable_log_lines();
    lines.set_number(number);
    if (!line.empty()) {
      lines.add_lines()->set_message(line);
      lines.mutable_lines(0)->mutable_time()->set_seconds(5);
    }
    lines.set_end(end);
    lines.set_lost(lost);
    worker.Send(message);
  }

  // A job that trains on `worker`, which is the only one.
  void Train(FakeWorker& worker, v1::Begin* begin) {
    v1::JobSpec spec = Spec("lenet");
    spec.mutable_checkpoint()->set_folder("/shared");
    ASSERT_TRUE(Submit(spec, "", &job_).ok());
    const auto assign = worker.NextOf(Orders::kAssign);
    ASSERT_TRUE(assign.has_value());
    worker.Prepared(assign->assign());
    const auto order = worker.NextOf(Orders::kBegin);
    ASSERT_TRUE(order.has_value());
    *begin = order->begin();
  }

  // Until the only worker is in this state; "" = there is none.
  void AwaitState(const std::string& state) {
    v1::ListWorkersResponse workers;
    do {
      grpc::ClientContext context;
      SetDeadline(&context);
      ASSERT_TRUE(jobs_->ListWorkers(&context, {}, &workers).ok());
    } while ((workers.workers_size() == 0 ? "" : workers.workers(0).state()) != state);
  }

  v1::Job job_;
};

TEST_F(LogTest, LinesOfAllWorkersComeAndThenTheEnd) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(Orders::kRegistered).has_value());
  FakeWorker b(channel_, {.id = "b"});
  ASSERT_TRUE(b.NextOf(Orders::kRegistered).has_value());
  const auto reading = Read("");
  const auto question_a = a.NextOf(Orders::kReadLog), question_b = b.NextOf(Orders::kReadLog);
  ASSERT_TRUE(question_a && question_b);
  Answer(a, question_a->read_log().number() + 1, "of another question", false);
  Answer(a, question_a->read_log().number(), "from a", true, /*lost=*/3);
  const auto first = reading->Next();
  ASSERT_TRUE(first.has_value());
  EXPECT_EQ(first->worker_id(), "a");
  ASSERT_EQ(first->lines_size(), 2);
  EXPECT_THAT(first->lines(0).message(), HasSubstr("3 lines dropped here"));
  EXPECT_EQ(first->lines(1).message(), "from a");
  Answer(b, question_b->read_log().number(), "from b", true);
  EXPECT_EQ(reading->Next()->lines(0).message(), "from b");
  EXPECT_FALSE(reading->Next().has_value());
  EXPECT_TRUE(reading->reader->Finish().ok());
}

TEST_F(LogTest, WhoFollowsAJobIsDoneWithIt) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  v1::Begin begin;
  Train(a, &begin);
  const auto reading = Read("lenet", /*follow=*/true);
  const auto question = a.NextOf(Orders::kReadLog);
  ASSERT_TRUE(question.has_value());
  EXPECT_EQ(question->read_log().job_id(), job_.id());
  EXPECT_TRUE(question->read_log().query().follow());
  Answer(a, question->read_log().number(), "trains", false);
  EXPECT_EQ(reading->Next()->lines(0).message(), "trains");
  a.Finished(begin, 1, 1);
  const auto stop = a.NextOf(Orders::kReadLog);
  ASSERT_TRUE(stop.has_value());
  EXPECT_TRUE(stop->read_log().stop());
  Answer(a, question->read_log().number(), "done", true);
  EXPECT_EQ(reading->Next()->lines(0).message(), "done");
  EXPECT_FALSE(reading->Next().has_value());
  EXPECT_TRUE(reading->reader->Finish().ok());
}

TEST_F(LogTest, AWorkerThatIsGoneIsNamedWithItsMachine) {
  Start();
  v1::Begin begin;
  {
    FakeWorker a(channel_, {.id = "a"});
    Train(a, &begin);
    a.Finished(begin, 1, 1);
    int messages = 0;
    ASSERT_TRUE(WatchToTheEnd("lenet", &job_, &messages).ok());
  }
  AwaitState("");
  const auto reading = Read("lenet");
  const auto answer = reading->Next();
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->worker_id(), "a");
  EXPECT_THAT(answer->problem(), HasSubstr("host host-a"));
  EXPECT_FALSE(reading->Next().has_value());
}

// As all are for a moment when the coordinator has been restarted.
TEST_F(LogTest, WhoFollowsIsNotToldThatAnAbsentWorkerIsGone) {
  Start();
  FakeWorker first(channel_, {.id = "a"});
  v1::Begin begin;
  Train(first, &begin);
  first.Vanish();
  AwaitState("absent");
  const auto reading = Read("lenet", /*follow=*/true);
  EXPECT_THAT(Read("lenet")->Next()->problem(), HasSubstr("host host-a"));  // who cannot wait is
  FakeWorker again(channel_, {.id = "a", .job_id = begin.job_id(), .view = begin.view()});
  const auto question = again.NextOf(Orders::kReadLog);
  ASSERT_TRUE(question.has_value());
  Answer(again, question->read_log().number(), "back", false);
  const auto answer = reading->Next();
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer->problem(), "");
  EXPECT_EQ(answer->lines(0).message(), "back");
  reading->context.TryCancel();
}

TEST_F(LogTest, AnUnknownJobHasNoLines) {
  Start();
  const auto reading = Read("nobody");
  EXPECT_FALSE(reading->Next().has_value());
  EXPECT_EQ(reading->reader->Finish().error_code(), grpc::StatusCode::NOT_FOUND);
}

TEST_F(LogTest, TooManyCallsAreRefused) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  ASSERT_TRUE(a.NextOf(Orders::kRegistered).has_value());
  std::vector<std::unique_ptr<Reading>> readings;
  while (readings.size() < LogDesk::kMostCalls) {
    readings.push_back(Read("", /*follow=*/true));
    ASSERT_TRUE(a.NextOf(Orders::kReadLog).has_value());
  }
  EXPECT_EQ(Read("")->reader->Finish().error_code(), grpc::StatusCode::RESOURCE_EXHAUSTED);
  for (const auto& reading : readings) reading->context.TryCancel();
}

class ControlTest : public LogTest {
 protected:
  // Calls one of the methods that take a name and return the job.
  template <typename Request, typename Response>
  grpc::Status Call(grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*,
                                                                 const Request&, Response*),
                    const std::string& name) {
    Request request;
    request.set_name(name);
    Response response;
    grpc::ClientContext context;
    SetDeadline(&context);
    const grpc::Status status = ((*jobs_).*method)(&context, request, &response);
    job_ = response.job();
    return status;
  }
};

TEST_F(ControlTest, AJobPausesAtACheckpointAndGoesOnFromIt) {
  Start();
  FakeWorker a(channel_, {.id = "a"});
  v1::Begin begin;
  Train(a, &begin);
  ASSERT_TRUE(Call(&v1::JobService::Stub::PauseJob, "lenet").ok());
  EXPECT_EQ(job_.state(), v1::JOB_STATE_RUNNING);
  EXPECT_THAT(job_.reason(), HasSubstr("pauses at its next checkpoint"));
  v1::WorkerMessage message;
  v1::Checkpointed& written = *message.mutable_checkpointed();
  written.set_job_id(begin.job_id());
  written.set_view(begin.view());
  written.set_name("checkpoint-000001-view-1");
  written.set_workers(1);
  a.Send(message);
  ASSERT_TRUE(a.NextOf(Orders::kStop).has_value());
  ASSERT_TRUE(Get("lenet", &job_).ok());
  EXPECT_EQ(job_.state(), v1::JOB_STATE_PAUSED);
  EXPECT_EQ(job_.conditions().rbegin()->type(), "Paused");
  EXPECT_EQ(job_.conditions().rbegin()->status(), "True");
  ASSERT_TRUE(Call(&v1::JobService::Stub::ResumeJob, "lenet").ok());
  ASSERT_TRUE(a.NextOf(Orders::kFindCheckpoint).has_value());
  v1::WorkerMessage found;
  found.mutable_checkpoint_found()->set_job_id(begin.job_id());
  found.mutable_checkpoint_found()->set_name(written.name());
  a.Send(found);
  EXPECT_TRUE(a.NextOf(Orders::kAssign).has_value());
}

TEST_F(ControlTest, ADeletedJobIsReturnedAsItWasAndGone) {
  Start();
  ASSERT_TRUE(Submit(Spec("lenet"), "", &job_).ok());
  EXPECT_EQ(Call(&v1::JobService::Stub::DeleteJob, "lenet").error_code(),
            grpc::StatusCode::FAILED_PRECONDITION);
  ASSERT_TRUE(Cancel("lenet", &job_).ok());
  ASSERT_TRUE(Call(&v1::JobService::Stub::DeleteJob, "lenet").ok());
  EXPECT_EQ(job_.state(), v1::JOB_STATE_CANCELLED);
  EXPECT_EQ(Get("lenet", &job_).error_code(), grpc::StatusCode::NOT_FOUND);
}

}  // namespace
}  // namespace gg
