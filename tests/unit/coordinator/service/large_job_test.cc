// SPDX-License-Identifier: Apache-2.0
// Brief jobs, pages of workers and limited logs, for a job of more than 64 workers.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "gtest/gtest.h"
#include "proto/json/brief_job.h"
#include "tests/unit/coordinator/service/fake_worker.h"
#include "tests/unit/coordinator/service/server_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

class LargeJobTest : public ServerFixture {
 protected:
  static constexpr int kSize = 70;

  // All but w42 have prepared.
  void SetUp() override {
    Start();
    for (int i = 0; i < kSize; ++i) {
      workers_.push_back(std::make_unique<FakeWorker>(
          channel_, FakeWorker::Options{.id = absl::StrCat("w", i), .beats = false}));
      ASSERT_TRUE(workers_.back()->NextOf(v1::CoordinatorMessage::kRegistered).has_value());
    }
    ASSERT_TRUE(Submit(Spec("big", kSize, kSize), "", &job_).ok());
    for (int i = 0; i < kSize; ++i) {
      const auto assign = workers_[i]->NextOf(v1::CoordinatorMessage::kAssign);
      if (!assign.has_value()) FAIL() << "no assignment for worker " << i;
      if (i != 42) workers_[i]->Prepared(assign->assign());
    }
    v1::GetJobRequest request;
    request.set_name("big");
    request.mutable_workers()->set_match("READY");
    const absl::Time deadline = absl::Now() + absl::Seconds(20);
    while (Call(&v1::JobService::Stub::GetJob, request).counts().matching() != kSize - 1)
      ASSERT_LT(absl::Now(), deadline);
  }

  template <typename Request, typename Response>
  Response Call(grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*, const Request&,
                                                             Response*),
                const Request& request) {
    grpc::ClientContext context;
    SetDeadline(&context);
    Response response;
    EXPECT_TRUE(((*jobs_).*method)(&context, request, &response).ok());
    return response;
  }

  std::vector<std::unique_ptr<FakeWorker>> workers_;
  v1::Job job_;
};

TEST_F(LargeJobTest, OnlyWhoAsksForItGetsABriefJob) {
  v1::ListJobsRequest list;
  EXPECT_EQ(Call(&v1::JobService::Stub::ListJobs, list).jobs(0).workers_size(), kSize);
  list.set_brief(true);
  const v1::Job brief = Call(&v1::JobService::Stub::ListJobs, list).jobs(0);
  EXPECT_EQ(brief.workers_size(), 0);
  EXPECT_EQ(OmittedMembers(brief), size_t{kSize});

  const auto complete = CompleteJobs(std::vector{brief}, [&](const std::string& id) {
    v1::Job job;
    EXPECT_TRUE(Get(id, &job).ok());
    return absl::StatusOr<v1::Job>(job);
  });
  ASSERT_TRUE(complete.ok());
  EXPECT_EQ(complete->at(0).workers_size(), kSize);
  EXPECT_EQ(complete->at(0).events_size(), 0);

  v1::WatchJobRequest watch;
  watch.set_name("big");
  watch.set_brief(true);
  grpc::ClientContext context;
  SetDeadline(&context);
  const auto reader = jobs_->WatchJob(&context, watch);
  v1::WatchJobResponse response;
  ASSERT_TRUE(reader->Read(&response));
  EXPECT_EQ(OmittedMembers(response.job()), size_t{kSize});
  ASSERT_TRUE(Cancel("big", &job_).ok());
  while (reader->Read(&response)) job_ = response.job();
  EXPECT_TRUE(reader->Finish().ok());
  EXPECT_EQ(response.job().workers_size(), kSize);  // the final state is complete
}

TEST_F(LargeJobTest, WorkersComeInPages) {
  v1::GetJobRequest get;
  get.set_name("big");
  get.mutable_workers()->set_limit(3);
  get.mutable_workers()->set_worst_first(true);
  const v1::GetJobResponse worst = Call(&v1::JobService::Stub::GetJob, get);
  ASSERT_EQ(worst.job().workers_size(), 3);
  EXPECT_EQ(worst.job().workers(0).worker_id(), "w42");
  EXPECT_EQ(OmittedMembers(worst.job()), size_t{kSize - 3});
  EXPECT_EQ(worst.counts().states().at("preparing"), 1u);

  v1::ListWorkersRequest list;
  list.mutable_workers()->set_match("W1");  // w1, w10 to w19
  list.mutable_workers()->set_offset(9);
  list.mutable_workers()->set_limit(5);
  const v1::ListWorkersResponse page = Call(&v1::JobService::Stub::ListWorkers, list);
  EXPECT_EQ(page.counts().matching(), 11u);
  ASSERT_EQ(page.workers_size(), 2);
  EXPECT_EQ(page.workers(0).worker_id(), "w18");
  list.mutable_workers()->set_offset(99);
  EXPECT_EQ(Call(&v1::JobService::Stub::ListWorkers, list).workers_size(), 0);
}

TEST_F(LargeJobTest, LimitedLogsAreThoseOfTheFirstAndTheWorst) {
  v1::ReadLogsRequest request;
  request.set_job("big");
  request.set_max_workers(2);
  grpc::ClientContext context;
  SetDeadline(&context);
  const auto reader = jobs_->ReadLogs(&context, request);
  ASSERT_TRUE(Get("big", &job_).ok());
  const int first = std::stoi(job_.workers(0).worker_id().substr(1));
  for (const int i : {first, 42}) {
    const auto question = workers_[i]->NextOf(v1::CoordinatorMessage::kReadLog);
    if (!question.has_value()) FAIL() << "worker " << i << " was not asked";
    v1::WorkerMessage answer;
    answer.mutable_log_lines()->set_number(question->read_log().number());
    answer.mutable_log_lines()->set_end(true);
    workers_[i]->Send(answer);
  }
  v1::ReadLogsResponse response;
  ASSERT_TRUE(reader->Read(&response));
  EXPECT_EQ(response.workers_omitted(), uint32_t{kSize - 2});
  EXPECT_FALSE(reader->Read(&response));
  EXPECT_TRUE(reader->Finish().ok());
}

}  // namespace
}  // namespace gg
