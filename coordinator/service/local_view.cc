// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/local_view.h"

#include <grpcpp/grpcpp.h>

#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "gossipgrad/v1/file_service.grpc.pb.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"
#include "proto/version.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

// A browser asks again soon, and holds one of the few threads of the HTTP server meanwhile.
constexpr absl::Duration kPatience = absl::Seconds(3);

class LocalView final : public ClusterView {
 public:
  explicit LocalView(grpc::Server* server) {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);  // there is no other side to protect oneself from
    const auto channel = server->InProcessChannel(arguments);
    stub_ = v1::JobService::NewStub(channel);
    files_ = v1::FileService::NewStub(channel);
  }

  absl::StatusOr<std::vector<v1::Job>> BriefJobs() override {
    v1::ListJobsRequest request;
    request.set_brief(true);
    v1::ListJobsResponse response;
    GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::ListJobs, request, &response));
    return std::vector<v1::Job>(response.jobs().begin(), response.jobs().end());
  }

  absl::StatusOr<v1::GetJobResponse> FindJob(const v1::GetJobRequest& request) override {
    v1::GetJobResponse response;
    GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::GetJob, request, &response));
    return response;
  }

  absl::StatusOr<v1::JobHistory> History(const std::string& job) override {
    v1::GetHistoryRequest request;
    request.set_name(job);
    v1::GetHistoryResponse response;
    GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::GetHistory, request, &response));
    return std::move(*response.mutable_history());
  }

  absl::StatusOr<v1::ListWorkersResponse> Workers(const v1::ListWorkersRequest& request) override {
    v1::ListWorkersResponse response;
    GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::ListWorkers, request, &response));
    return response;
  }

  absl::StatusOr<v1::GetServerInfoResponse> Server() override {
    v1::GetServerInfoResponse response;
    GG_RETURN_IF_ERROR(
        Call(&v1::JobService::Stub::GetServerInfo, v1::GetServerInfoRequest(), &response));
    return response;
  }

  absl::StatusOr<v1::GetLogResponse> Log(const v1::GetLogRequest& request) override {
    grpc::ClientContext context;
    NameProtocol(context);
    context.set_deadline(absl::ToChronoTime(absl::Now() + kPatience));
    v1::GetLogResponse response;
    const grpc::Status status = files_->GetLog(&context, request, &response);
    if (status.ok()) return response;
    return absl::Status(static_cast<absl::StatusCode>(status.error_code()), status.error_message());
  }

 private:
  template <typename Request, typename Response>
  absl::Status Call(grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*,
                                                                 const Request&, Response*),
                    const Request& request, Response* response) {
    grpc::ClientContext context;
    NameProtocol(context);
    context.set_deadline(absl::ToChronoTime(absl::Now() + kPatience));
    const grpc::Status status = ((*stub_).*method)(&context, request, response);
    return absl::Status(static_cast<absl::StatusCode>(status.error_code()), status.error_message());
  }

  std::unique_ptr<v1::JobService::Stub> stub_;
  std::unique_ptr<v1::FileService::Stub> files_;
};

}  // namespace

std::unique_ptr<ClusterView> MakeLocalView(grpc::Server* server) {
  return std::make_unique<LocalView>(server);
}

}  // namespace gg
