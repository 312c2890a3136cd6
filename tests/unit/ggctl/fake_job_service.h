// SPDX-License-Identifier: Apache-2.0
//
// A JobService with canned answers, for tests of ggctl.
// Thread-safety: set up before Start(); the service itself is thread-safe.
#ifndef GOSSIPGRAD_TESTS_UNIT_GGCTL_FAKE_JOB_SERVICE_H_
#define GOSSIPGRAD_TESTS_UNIT_GGCTL_FAKE_JOB_SERVICE_H_

#include <grpcpp/grpcpp.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "core/sync.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"
#include "proto/version.h"

namespace gg {

class FakeJobService final : public gossipgrad::v1::JobService::Service {
 public:
  std::vector<gossipgrad::v1::WorkerStatus> workers;
  // What ReadLogs sends, whatever is asked.
  std::vector<gossipgrad::v1::ReadLogsResponse> logs;
  // What a watch sends; it ends after the last one.
  std::vector<gossipgrad::v1::Job> watch;
  // Runs before a list of jobs is made.
  std::function<void(size_t call)> before_list;
  // Runs before watch[index] is sent.
  std::function<void(size_t index)> before_send;
  // Runs after the last job of a watch was sent, before the stream ends.
  std::function<void(grpc::ServerContext*)> after_watch;
  // Runs before GetJob and GetServerInfo answer, which is how a follower sees that the server lives.
  std::function<void()> before_sign_of_life = [] {};
  // The answer to a submit when it is not OK.
  grpc::Status submit_status = grpc::Status::OK;
  gossipgrad::v1::FieldViolations violations;
  // It refuses no caller, as a coordinator of protocol 1.
  uint32_t protocol = kProtocolVersion;
  gossipgrad::v1::JobHistory history;
  std::shared_ptr<grpc::ServerCredentials> credentials = grpc::InsecureServerCredentials();

  void AddJob(const gossipgrad::v1::Job& job);
  void SetJobs(const std::vector<gossipgrad::v1::Job>& jobs);
  std::vector<gossipgrad::v1::SubmitJobRequest> submits() const;
  std::vector<gossipgrad::v1::CancelJobRequest> cancels() const;
  std::vector<gossipgrad::v1::ReadLogsRequest> log_requests() const;

  // Serves at `address` ("127.0.0.1:0"); returns host:port.
  std::string Start(const std::string& address);
  ~FakeJobService() override;

  grpc::Status SubmitJob(grpc::ServerContext* context,
                         const gossipgrad::v1::SubmitJobRequest* request,
                         gossipgrad::v1::SubmitJobResponse* response) override;
  grpc::Status GetJob(grpc::ServerContext* context, const gossipgrad::v1::GetJobRequest* request,
                      gossipgrad::v1::GetJobResponse* response) override;
  grpc::Status GetHistory(grpc::ServerContext* context,
                          const gossipgrad::v1::GetHistoryRequest* request,
                          gossipgrad::v1::GetHistoryResponse* response) override;
  grpc::Status ListJobs(grpc::ServerContext* context,
                        const gossipgrad::v1::ListJobsRequest* request,
                        gossipgrad::v1::ListJobsResponse* response) override;
  grpc::Status CancelJob(grpc::ServerContext* context,
                         const gossipgrad::v1::CancelJobRequest* request,
                         gossipgrad::v1::CancelJobResponse* response) override;
  grpc::Status PauseJob(grpc::ServerContext* context,
                        const gossipgrad::v1::PauseJobRequest* request,
                        gossipgrad::v1::PauseJobResponse* response) override;
  grpc::Status ResumeJob(grpc::ServerContext* context,
                         const gossipgrad::v1::ResumeJobRequest* request,
                         gossipgrad::v1::ResumeJobResponse* response) override;
  grpc::Status DeleteJob(grpc::ServerContext* context,
                         const gossipgrad::v1::DeleteJobRequest* request,
                         gossipgrad::v1::DeleteJobResponse* response) override;
  grpc::Status ReadLogs(grpc::ServerContext* context,
                        const gossipgrad::v1::ReadLogsRequest* request,
                        grpc::ServerWriter<gossipgrad::v1::ReadLogsResponse>* writer) override;
  grpc::Status ScaleJob(grpc::ServerContext* context,
                        const gossipgrad::v1::ScaleJobRequest* request,
                        gossipgrad::v1::ScaleJobResponse* response) override;
  grpc::Status DrainWorker(grpc::ServerContext* context,
                           const gossipgrad::v1::DrainWorkerRequest* request,
                           gossipgrad::v1::DrainWorkerResponse* response) override;
  grpc::Status WatchJob(grpc::ServerContext* context,
                        const gossipgrad::v1::WatchJobRequest* request,
                        grpc::ServerWriter<gossipgrad::v1::WatchJobResponse>* writer) override;
  grpc::Status ListWorkers(grpc::ServerContext* context,
                           const gossipgrad::v1::ListWorkersRequest* request,
                           gossipgrad::v1::ListWorkersResponse* response) override;
  grpc::Status GetServerInfo(grpc::ServerContext* context,
                             const gossipgrad::v1::GetServerInfoRequest* request,
                             gossipgrad::v1::GetServerInfoResponse* response) override;

 private:
  void NameProtocolIn(grpc::ServerContext* context) const;
  gossipgrad::v1::Job* Find(const std::string& name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  mutable Mutex mu_;
  std::vector<gossipgrad::v1::Job> jobs_ ABSL_GUARDED_BY(mu_);
  size_t lists_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<gossipgrad::v1::SubmitJobRequest> submits_ ABSL_GUARDED_BY(mu_);
  std::vector<gossipgrad::v1::CancelJobRequest> cancels_ ABSL_GUARDED_BY(mu_);
  std::vector<gossipgrad::v1::ReadLogsRequest> log_requests_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<grpc::Server> server_;
};

// A job in the middle of its training, and the same one well finished.
gossipgrad::v1::Job RunningJob(const std::string& name);
gossipgrad::v1::Job FinishedJob(const std::string& name);

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_GGCTL_FAKE_JOB_SERVICE_H_
