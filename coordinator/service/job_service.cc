// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/job_service.h"

#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "coordinator/service/file_service.h"
#include "coordinator/service/watch_stream.h"
#include "coordinator/service/wire.h"
#include "core/spec/keeping.h"
#include "core/spec/validate.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/view_codec.h"
#include "proto/version.h"
#include "security/grpc/tls.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr size_t kMaxRequestId = 128;
constexpr size_t kMaxReason = 1024;  // it is stored, logged and sent to workers

void Finish(grpc::ServerUnaryReactor* reactor, const absl::Status& status) {
  reactor->Finish(ToGrpc(status));
}

void FinishNotServing(grpc::ServerUnaryReactor* reactor) {
  Finish(reactor, absl::UnavailableError("the coordinator is not serving, or overloaded"));
}

// Ends the call, and returns true, if its caller speaks another protocol.
bool Refuse(grpc::CallbackServerContext* context, grpc::ServerUnaryReactor* reactor) {
  const absl::Status status = CheckCaller(*context);
  if (!status.ok()) Finish(reactor, status);
  return !status.ok();
}

// Returns the stream that `open` makes, or one that only refuses a caller of another protocol.
template <typename Response>
grpc::ServerWriteReactor<Response>* OpenOrRefuse(
    grpc::CallbackServerContext* context,
    absl::FunctionRef<grpc::ServerWriteReactor<Response>*()> open) {
  struct Refusal final : grpc::ServerWriteReactor<Response> {
    explicit Refusal(const absl::Status& why) { this->Finish(ToGrpc(why)); }
    void OnDone() override { delete this; }
  };
  const absl::Status status = CheckCaller(*context);
  return status.ok() ? open() : new Refusal(status);
}

absl::Status CheckReason(const std::string& reason) {
  if (reason.size() <= kMaxReason) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("reason has ", reason.size(), " bytes, at most ", kMaxReason));
}

std::vector<FieldError> Check(const v1::SubmitJobRequest& request, const JobSpec& spec) {
  if (!request.has_spec()) return {{"spec", "is missing", "send the job's specification"}};
  std::vector<FieldError> errors = Validate(spec);
  if (request.request_id().size() > kMaxRequestId) {
    errors.push_back({"request_id", absl::StrCat("has ", request.request_id().size(), " bytes"),
                      absl::StrCat("at most ", kMaxRequestId)});
  }
  constexpr size_t kMaxSecretBytes = 64 << 10;
  for (const std::string& name : spec.script.secrets) {
    const auto value = request.secrets().find(name);
    if (value == request.secrets().end() || value->second.size() > kMaxSecretBytes ||
        absl::StrContains(value->second, '\0')) {
      errors.push_back(
          {"spec.script.secrets",
           absl::StrCat(name, " needs a value of at most ", kMaxSecretBytes, " bytes, without NUL"),
           ""});
    }
  }
  return errors;
}

}  // namespace

JobServiceImpl::JobServiceImpl(CoordinatorLoop* loop, ProbeDesk* probes, LogDesk* logs,
                               std::string software_version, bool issues_tokens)
    : loop_(loop),
      probes_(probes),
      logs_(logs),
      snapshots_(loop),
      software_version_(std::move(software_version)),
      issues_tokens_(issues_tokens) {}

template <typename Response>
void JobServiceImpl::Change(grpc::ServerUnaryReactor* reactor, Input input, Response* response) {
  const bool posted = loop_->Post(
      std::move(input), [reactor, response](const Decision& decision, const ClusterState& state) {
        if (const Job* job = FindJobById(state, decision.job_id); job != nullptr) {
          *response->mutable_job() = JobToWire(state, *job, History::kWith);
        }
        Finish(reactor, decision.status);
      });
  if (!posted) FinishNotServing(reactor);
}

grpc::ServerUnaryReactor* JobServiceImpl::SubmitJob(grpc::CallbackServerContext* context,
                                                    const v1::SubmitJobRequest* request,
                                                    v1::SubmitJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  JobSpec spec = FromProto(request->spec());
  if (loop_->options().files == nullptr) DropUploadedDefaults(&spec);
  std::vector<FieldError> errors = Check(*request, spec);
  if ((spec.checkpoint.upload || !spec.script.archive.empty()) && loop_->options().files == nullptr)
    errors.push_back({spec.checkpoint.upload ? "spec.checkpoint.upload" : "spec.script.archive",
                      kKeepsNoFiles, ""});
  if (!errors.empty()) {
    context->AddTrailingMetadata(kViolationsKey, ToWire(errors).SerializeAsString());
    Finish(reactor, ToStatus(errors));
    return reactor;
  }
  if (request->validate_only()) {
    Validate(reactor, request->request_id(), std::move(spec), response);
    return reactor;
  }
  const bool posted = loop_->Submit(
      {"", request->request_id(), std::move(spec), CallerName(*context->auth_context())},
      [reactor, response](const Decision& decision, const ClusterState& state) {
        if (const Job* job = FindJobById(state, decision.job_id); job != nullptr) {
          *response->mutable_job() = JobToWire(state, *job, History::kWith);
        }
        Finish(reactor, decision.status);
      },
      {request->secrets().begin(), request->secrets().end()});
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

// What the state says too, as if it were meant; nothing comes of the decision.
void JobServiceImpl::Validate(grpc::ServerUnaryReactor* reactor, const std::string& request_id,
                              JobSpec spec, v1::SubmitJobResponse* response) {
  const bool posted =
      loop_->Ask([reactor, response, submit = input::SubmitJob{"", request_id, std::move(spec)}](
                     const ClusterState& state) {
        *response->mutable_job()->mutable_spec() = ToProto(submit.spec);
        Finish(reactor, Decide(state, submit, absl::UnixEpoch()).status);
      });
  if (!posted) FinishNotServing(reactor);
}

grpc::ServerUnaryReactor* JobServiceImpl::GetJob(grpc::CallbackServerContext* context,
                                                 const v1::GetJobRequest* request,
                                                 v1::GetJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  const bool posted = loop_->Ask([reactor, request, response](const ClusterState& state) {
    const Job* job = FindJob(state, request->name());
    if (job != nullptr) *response = AnswerGetJob(state, *job, *request);
    Finish(reactor, job != nullptr ? absl::OkStatus() : NoSuchJob(request->name()));
  });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::GetHistory(grpc::CallbackServerContext* context,
                                                     const v1::GetHistoryRequest* request,
                                                     v1::GetHistoryResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  const bool posted = loop_->AskHistory(
      request->name(), [reactor, response](absl::StatusOr<v1::JobHistory> history) {
        const absl::Status status = history.status();
        if (status.ok()) *response->mutable_history() = *std::move(history);
        Finish(reactor, status);
      });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::ListJobs(grpc::CallbackServerContext* context,
                                                   const v1::ListJobsRequest* request,
                                                   v1::ListJobsResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  const bool posted = loop_->Ask([reactor, request, response](const ClusterState& state) {
    for (const auto& [number, job] : state.jobs) {
      *response->add_jobs() = request->brief() ? BriefJobToWire(state, job, History::kWithout)
                                               : JobToWire(state, job, History::kWithout);
    }
    Finish(reactor, absl::OkStatus());
  });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::CancelJob(grpc::CallbackServerContext* context,
                                                    const v1::CancelJobRequest* request,
                                                    v1::CancelJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  if (const absl::Status reason = CheckReason(request->reason()); !reason.ok()) {
    Finish(reactor, reason);
    return reactor;
  }
  Change(reactor,
         input::CancelJob{request->name(), request->reason(), CallerName(*context->auth_context())},
         response);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::PauseJob(grpc::CallbackServerContext* context,
                                                   const v1::PauseJobRequest* request,
                                                   v1::PauseJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  if (const absl::Status reason = CheckReason(request->reason()); !reason.ok()) {
    Finish(reactor, reason);
    return reactor;
  }
  Change(reactor, input::PauseJob{request->name(), request->reason()}, response);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::ResumeJob(grpc::CallbackServerContext* context,
                                                    const v1::ResumeJobRequest* request,
                                                    v1::ResumeJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  Change(reactor, input::ResumeJob{request->name()}, response);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::DeleteJob(grpc::CallbackServerContext* context,
                                                    const v1::DeleteJobRequest* request,
                                                    v1::DeleteJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  // First what it was: a job that is over does not change.
  const bool posted = loop_->Ask([this, reactor, request, response](const ClusterState& state) {
    const Job* job = FindJob(state, request->name());
    if (job == nullptr) return Finish(reactor, NoSuchJob(request->name()));
    *response->mutable_job() = JobToWire(state, *job, History::kWith);
    Change(reactor, input::DeleteJob{job->id}, response);
  });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerWriteReactor<v1::ReadLogsResponse>* JobServiceImpl::ReadLogs(
    grpc::CallbackServerContext* context, const v1::ReadLogsRequest* request) {
  return OpenOrRefuse<v1::ReadLogsResponse>(
      context, [&] { return logs_->Open(*request, CallerName(*context->auth_context())); });
}

grpc::ServerWriteReactor<v1::SnapshotStoreResponse>* JobServiceImpl::SnapshotStore(
    grpc::CallbackServerContext* context, const v1::SnapshotStoreRequest*) {
  return OpenOrRefuse<v1::SnapshotStoreResponse>(context, [&] { return snapshots_.Open(); });
}

grpc::ServerUnaryReactor* JobServiceImpl::ScaleJob(grpc::CallbackServerContext* context,
                                                   const v1::ScaleJobRequest* request,
                                                   v1::ScaleJobResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  input::ScaleJob scale{request->name(), std::nullopt, std::nullopt};
  if (request->has_min()) scale.min = request->min();
  if (request->has_max()) scale.max = request->max();
  Change(reactor, std::move(scale), response);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::DrainWorker(grpc::CallbackServerContext* context,
                                                      const v1::DrainWorkerRequest* request,
                                                      v1::DrainWorkerResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  if (const absl::Status reason = CheckReason(request->reason()); !reason.ok()) {
    Finish(reactor, reason);
    return reactor;
  }
  const bool posted = loop_->Post(
      input::DrainWorker{request->worker_id(), request->take_back(), request->reason()},
      [reactor, response, id = request->worker_id()](const Decision& decision,
                                                     const ClusterState& state) {
        response->mutable_worker()->set_worker_id(id);  // of one that is taken back and not there
        if (const auto worker = state.workers.find(id); worker != state.workers.end())
          *response->mutable_worker() = WorkerToWire(state, worker->second);
        Finish(reactor, decision.status);
      });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerWriteReactor<v1::WatchJobResponse>* JobServiceImpl::WatchJob(
    grpc::CallbackServerContext* context, const v1::WatchJobRequest* request) {
  return OpenOrRefuse<v1::WatchJobResponse>(
      context, [&] { return OpenWatch(loop_, *request, CallerName(*context->auth_context())); });
}

grpc::ServerUnaryReactor* JobServiceImpl::ListWorkers(grpc::CallbackServerContext* context,
                                                      const v1::ListWorkersRequest* request,
                                                      v1::ListWorkersResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  if (Refuse(context, reactor)) return reactor;
  const bool posted = loop_->Ask([reactor, request, response](const ClusterState& state) {
    *response = AnswerListWorkers(state, *request);
    Finish(reactor, absl::OkStatus());
  });
  if (!posted) FinishNotServing(reactor);
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::GetServerInfo(grpc::CallbackServerContext* context,
                                                        const v1::GetServerInfoRequest*,
                                                        v1::GetServerInfoResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  response->set_version(software_version_);
  response->set_protocol_version(kProtocolVersion);
  response->set_coordinator_id(loop_->options().coordinator_id);
  response->set_uptime_seconds(absl::ToDoubleSeconds(loop_->Uptime()));
  *response->mutable_time() = ToProto(absl::Now());
  response->set_issues_tokens(issues_tokens_);
  response->set_not_ready(std::string(loop_->Ready().message()));
  Finish(reactor, absl::OkStatus());
  return reactor;
}

grpc::ServerUnaryReactor* JobServiceImpl::ProbeWorkers(grpc::CallbackServerContext* context,
                                                       const v1::ProbeWorkersRequest* request,
                                                       v1::ProbeWorkersResponse* response) {
  const absl::Status status = CheckCaller(*context);
  if (status.ok()) return probes_->Open(context, *request, response);
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  Finish(reactor, status);
  return reactor;
}

}  // namespace gg
