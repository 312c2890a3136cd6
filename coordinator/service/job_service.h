// SPDX-License-Identifier: Apache-2.0
//
// The JobService: decode, ask the loop, encode. No decisions.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SERVICE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SERVICE_H_

#include <string>

#include "coordinator/service/logs/log_desk.h"
#include "coordinator/service/loop.h"
#include "coordinator/service/probe_desk.h"
#include "coordinator/service/snapshot_desk.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"

namespace gg {

class JobServiceImpl final : public gossipgrad::v1::JobService::CallbackService {
 public:
  // `loop`, `probes` and `logs` outlive the service.
  JobServiceImpl(CoordinatorLoop* loop, ProbeDesk* probes, LogDesk* logs,
                 std::string software_version, bool issues_tokens = false);

  grpc::ServerUnaryReactor* SubmitJob(grpc::CallbackServerContext* context,
                                      const gossipgrad::v1::SubmitJobRequest* request,
                                      gossipgrad::v1::SubmitJobResponse* response) override;
  grpc::ServerUnaryReactor* GetJob(grpc::CallbackServerContext* context,
                                   const gossipgrad::v1::GetJobRequest* request,
                                   gossipgrad::v1::GetJobResponse* response) override;
  grpc::ServerUnaryReactor* GetHistory(grpc::CallbackServerContext* context,
                                       const gossipgrad::v1::GetHistoryRequest* request,
                                       gossipgrad::v1::GetHistoryResponse* response) override;
  grpc::ServerUnaryReactor* ListJobs(grpc::CallbackServerContext* context,
                                     const gossipgrad::v1::ListJobsRequest* request,
                                     gossipgrad::v1::ListJobsResponse* response) override;
  grpc::ServerUnaryReactor* CancelJob(grpc::CallbackServerContext* context,
                                      const gossipgrad::v1::CancelJobRequest* request,
                                      gossipgrad::v1::CancelJobResponse* response) override;
  grpc::ServerUnaryReactor* PauseJob(grpc::CallbackServerContext* context,
                                     const gossipgrad::v1::PauseJobRequest* request,
                                     gossipgrad::v1::PauseJobResponse* response) override;
  grpc::ServerUnaryReactor* ResumeJob(grpc::CallbackServerContext* context,
                                      const gossipgrad::v1::ResumeJobRequest* request,
                                      gossipgrad::v1::ResumeJobResponse* response) override;
  grpc::ServerUnaryReactor* DeleteJob(grpc::CallbackServerContext* context,
                                      const gossipgrad::v1::DeleteJobRequest* request,
                                      gossipgrad::v1::DeleteJobResponse* response) override;
  grpc::ServerWriteReactor<gossipgrad::v1::ReadLogsResponse>* ReadLogs(
      grpc::CallbackServerContext* context,
      const gossipgrad::v1::ReadLogsRequest* request) override;
  grpc::ServerUnaryReactor* ScaleJob(grpc::CallbackServerContext* context,
                                     const gossipgrad::v1::ScaleJobRequest* request,
                                     gossipgrad::v1::ScaleJobResponse* response) override;
  grpc::ServerUnaryReactor* DrainWorker(grpc::CallbackServerContext* context,
                                        const gossipgrad::v1::DrainWorkerRequest* request,
                                        gossipgrad::v1::DrainWorkerResponse* response) override;
  grpc::ServerWriteReactor<gossipgrad::v1::WatchJobResponse>* WatchJob(
      grpc::CallbackServerContext* context,
      const gossipgrad::v1::WatchJobRequest* request) override;
  grpc::ServerUnaryReactor* ListWorkers(grpc::CallbackServerContext* context,
                                        const gossipgrad::v1::ListWorkersRequest* request,
                                        gossipgrad::v1::ListWorkersResponse* response) override;
  grpc::ServerUnaryReactor* GetServerInfo(grpc::CallbackServerContext* context,
                                          const gossipgrad::v1::GetServerInfoRequest* request,
                                          gossipgrad::v1::GetServerInfoResponse* response) override;
  grpc::ServerUnaryReactor* ProbeWorkers(grpc::CallbackServerContext* context,
                                         const gossipgrad::v1::ProbeWorkersRequest* request,
                                         gossipgrad::v1::ProbeWorkersResponse* response) override;
  grpc::ServerWriteReactor<gossipgrad::v1::SnapshotStoreResponse>* SnapshotStore(
      grpc::CallbackServerContext* context,
      const gossipgrad::v1::SnapshotStoreRequest* request) override;

 private:
  // Of a request that changes a job: answers with the job as it is then.
  template <typename Response>
  void Change(grpc::ServerUnaryReactor* reactor, Input input, Response* response);
  void Validate(grpc::ServerUnaryReactor* reactor, const std::string& request_id, JobSpec spec,
                gossipgrad::v1::SubmitJobResponse* response);

  CoordinatorLoop* const loop_;
  ProbeDesk* const probes_;
  LogDesk* const logs_;
  SnapshotDesk snapshots_;
  const std::string software_version_;
  const bool issues_tokens_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SERVICE_H_
