// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/client.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/version_info.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <map>
#include <type_traits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/status.h"
#include "core/utf8.h"
#include "ggctl/client/job_credentials.h"
#include "gossipgrad/v1/file_service.grpc.pb.h"
#include "gossipgrad/v1/join_service.grpc.pb.h"
#include "platform/host.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/version.h"
#include "security/grpc/connection_trouble.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

// How long the second try waits for a connection that was refused or lost: a coordinator that was
// started a moment ago is there by then.
constexpr absl::Duration kReconnect = absl::Seconds(2);
constexpr absl::Duration kReconnectSlice = absl::Milliseconds(100);
constexpr int kFirstReconnectMs = 100;
// How long one attempt may take, greeting included: a busy coordinator or a far one is slow at that, a refusal ends it at once.
constexpr int kConnectMs = 10'000;
constexpr int kMaxMessageBytes = 64 << 20;  // a list of many jobs
constexpr int kQuietMs = 1000;  // of a stream, before its server is asked for a sign of life

// These requests change nothing, so their own answer may show the coordinator's protocol.
template <typename Request>
constexpr bool kOnlyReads =
    std::is_same_v<Request, v1::GetJobRequest> || std::is_same_v<Request, v1::ListJobsRequest> ||
    std::is_same_v<Request, v1::ListWorkersRequest> ||
    std::is_same_v<Request, v1::GetHistoryRequest> ||
    std::is_same_v<Request, v1::GetServerInfoRequest>;

// Whether the server ended the call, rather than the connection to it. Older gRPC says so in the
// error's text. Newer versions do not, which leaves the connection's state after the call.
bool SentByServer(const grpc::ClientContext& context, bool still_connected) {
  if (GRPC_CPP_VERSION_MINOR >= 65 && still_connected) return true;
  return absl::StrContains(context.debug_error_string(), "received from peer");
}

// gRPC's own text for a server that ends a call without a word is the name of the code.
bool SaysNothing(absl::string_view message) {
  return std::all_of(message.begin(), message.end(), [](char c) {
    return absl::ascii_isupper(static_cast<unsigned char>(c)) || c == '_';
  });
}

absl::Status CheckText(const google::protobuf::Message& message);

absl::Status CheckText(const google::protobuf::Message& message,
                       const google::protobuf::FieldDescriptor& field, int index) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field.type() == google::protobuf::FieldDescriptor::TYPE_MESSAGE) {
    return CheckText(field.is_repeated() ? reflection.GetRepeatedMessage(message, &field, index)
                                         : reflection.GetMessage(message, &field));
  }
  if (field.type() != google::protobuf::FieldDescriptor::TYPE_STRING) return absl::OkStatus();
  const std::string text = field.is_repeated()
                               ? reflection.GetRepeatedString(message, &field, index)
                               : reflection.GetString(message, &field);
  const std::string valid = ValidUtf8(text);
  if (valid == text) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(field.name(), " \"", valid, "\" is not valid UTF-8"));
}

// A request with other text cannot be read, and the server would only say that it does not know the call.
absl::Status CheckText(const google::protobuf::Message& message) {
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  message.GetReflection()->ListFields(message, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    const int count = field->is_repeated() ? message.GetReflection()->FieldSize(message, field) : 1;
    for (int i = 0; i < count; ++i) GG_RETURN_IF_ERROR(CheckText(message, *field, i));
  }
  return absl::OkStatus();
}

}  // namespace

JobClient::JobClient(const std::string& server, absl::Duration timeout, MaybeTls tls)
    : server_(server),
      timeout_(timeout),
      tls_(std::move(tls)),
      channel_(Connect(Purpose::kCalls)),
      stub_(v1::JobService::NewStub(channel_)) {}

std::shared_ptr<grpc::Channel> JobClient::Connect(Purpose purpose) const {
  grpc::ChannelArguments arguments;
  // A proxy for the web must not be asked for a cluster's own address.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetMaxReceiveMessageSize(kMaxMessageBytes);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kFirstReconnectMs);
  // Despite its name, this limits one attempt to connect. If it is too small, a busy or distant
  // coordinator fails with "tcp handshaker shutdown".
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  if (purpose == Purpose::kStreams) {
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kQuietMs);
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                     static_cast<int>(std::min<int64_t>(absl::ToInt64Milliseconds(timeout_),
                                                        std::numeric_limits<int>::max())));
    arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);  // as many as it takes
  }
  const bool secured = tls_.ok() && *tls_ != nullptr;
  return grpc::CreateCustomChannel(
      server_,
      secured ? (*tls_)->ForClient(Role::kCoordinator, "") : grpc::InsecureChannelCredentials(),
      arguments);
}

JobClient::RunningCall::RunningCall(JobClient* client, grpc::ClientContext* context)
    : client_(client), context_(context) {
  NameProtocol(*context_);
  MutexLock lock(&client_->mu_);
  started_ = !client_->shut_down_;
  if (started_) client_->running_.insert(context_);
}

JobClient::RunningCall::~RunningCall() {
  MutexLock lock(&client_->mu_);
  client_->running_.erase(context_);
}

void JobClient::Shutdown() {
  MutexLock lock(&mu_);
  shut_down_ = true;
  for (grpc::ClientContext* context : running_) context->TryCancel();
}

absl::Status FromGrpc(const grpc::Status& status, const grpc::ClientContext& context,
                      const std::string& server, bool still_connected) {
  if (status.ok()) return absl::OkStatus();
  std::string message = status.error_message();
  if (const ConnectionTrouble trouble = TroubleWithCertificates(message); !trouble.advice.empty()) {
    return absl::Status(
        trouble.certain ? absl::StatusCode::kUnauthenticated : absl::StatusCode::kUnavailable,
        absl::StrCat("cannot reach the coordinator at ", server, ": ", trouble.advice, " (",
                     message, ")"));
  }
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE &&
      !SentByServer(context, still_connected)) {
    message = absl::StrCat("cannot reach the coordinator at ", server, " (", message,
                           "); is it running? Name another with --server or GGCTL_SERVER, "
                           "or with --context (ggctl config get-contexts)");
  } else if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    message = absl::StrCat("the coordinator at ", server,
                           " did not answer in time; see --request-timeout");
  } else if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    message = absl::StrCat("the server at ", server,
                           " does not offer this call; is it a gg-coordinator of this version?");
  } else if (SaysNothing(message)) {
    message = absl::StrCat("the coordinator at ", server, " ended the call without a reason",
                           status.error_code() == grpc::StatusCode::CANCELLED
                               ? "; it may be shutting down"
                               : "; its log may tell more");
  }
  absl::Status out(static_cast<absl::StatusCode>(status.error_code()), message);
  const auto& trailers = context.GetServerTrailingMetadata();
  if (const auto it = trailers.find(kViolationsKey); it != trailers.end()) {
    out.SetPayload(kViolationsKey,
                   absl::Cord(absl::string_view(it->second.data(), it->second.size())));
  }
  return out;
}

std::vector<FieldError> ViolationsOf(const absl::Status& status) {
  std::vector<FieldError> out;
  const auto payload = status.GetPayload(kViolationsKey);
  v1::FieldViolations violations;
  if (!payload.has_value() || !violations.ParseFromString(std::string(*payload))) return out;
  for (const v1::FieldViolation& violation : violations.violations()) {
    out.push_back({violation.field(), violation.description(), ""});
  }
  return out;
}

std::string NewRequestId() {
  return absl::StrCat(absl::Hex(UniqueBits(), absl::kZeroPad16),
                      absl::Hex(UniqueBits(), absl::kZeroPad16));
}

template <typename Request, typename Response>
absl::Status JobClient::CallOnce(
    grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
    grpc::ClientContext* context, const Request& request, Response* response) {
  if (!tls_.ok()) return tls_.status();
  const RunningCall running(this, context);
  if (!running.started()) return absl::CancelledError("the client was shut down");
  const grpc::Status status = ((*stub_).*method)(context, request, response);
  GG_RETURN_IF_ERROR(
      FromGrpc(status, *context, server_, channel_->GetState(false) == GRPC_CHANNEL_READY));
  if constexpr (std::is_same_v<Request, v1::GetServerInfoRequest>) {
    protocol_ = response->protocol_version();
    return absl::OkStatus();
  } else {
    protocol_ = ProtocolIn(context->GetServerInitialMetadata());
    return CheckProtocols("ggctl", kProtocolVersion, protocol_);
  }
}

absl::Status JobClient::CheckProtocol() {
  if (protocol_ != kProtocolVersion) GG_RETURN_IF_ERROR(ServerInfo().status());
  return CheckProtocols("ggctl", kProtocolVersion, protocol_);
}

// All calls are safe to repeat: reads, a submit with its request id, and what changes nothing the
// second time; of a job that was resumed or deleted by the first try the second says so.
template <typename Request, typename Response>
absl::Status JobClient::Call(grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*,
                                                                          const Request&,
                                                                          Response*),
                             const Request& request, Response* response) {
  GG_RETURN_IF_ERROR(CheckText(request));
  if constexpr (!kOnlyReads<Request>) GG_RETURN_IF_ERROR(CheckProtocol());
  const absl::Time deadline = absl::Now() + timeout_;
  absl::Status first;
  {
    grpc::ClientContext context;
    context.set_deadline(absl::ToChronoTime(deadline));
    first = CallOnce(method, &context, request, response);
    if (!absl::IsUnavailable(first)) return first;
  }
  // The wait for a connection has its own bound, the answer has the whole of the timeout: a submit
  // that was taken must not be called a failure because its commit took a moment.
  if (!WaitForConnection(std::min(deadline, absl::Now() + kReconnect))) return first;
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(deadline));
  return CallOnce(method, &context, request, response);
}

template <typename Request, typename Response>
absl::StatusOr<v1::Job> JobClient::CallForJob(
    grpc::Status (v1::JobService::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
    const Request& request) {
  Response response;
  GG_RETURN_IF_ERROR(Call(method, request, &response));
  return std::move(*response.mutable_job());
}

bool JobClient::WaitForConnection(absl::Time deadline) {
  while (true) {
    {
      MutexLock lock(&mu_);
      if (shut_down_) return false;
    }
    const absl::Time now = absl::Now();
    if (now >= deadline) return false;
    if (channel_->WaitForConnected(absl::ToChronoTime(std::min(deadline, now + kReconnectSlice))))
      return true;
  }
}

template <typename Stub, typename Request, typename Response>
absl::StatusOr<Response> JobClient::CallOther(grpc::Status (Stub::*method)(grpc::ClientContext*,
                                                                           const Request&,
                                                                           Response*),
                                              const Request& request) {
  GG_RETURN_IF_ERROR(CheckText(request));
  GG_RETURN_IF_ERROR(CheckProtocol());
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + timeout_));
  const RunningCall running(this, &context);
  if (!running.started()) return absl::CancelledError("the client was shut down");
  Response response;
  GG_RETURN_IF_ERROR(
      FromGrpc((Stub(channel_).*method)(&context, request, &response), context, server_));
  return response;
}

absl::StatusOr<v1::GetLogResponse> JobClient::StoredLog(const v1::GetLogRequest& request) {
  return CallOther(&v1::FileService::Stub::GetLog, request);
}

absl::StatusOr<v1::ProbeBucketResponse> JobClient::ProbeBucket() {
  return CallOther(&v1::FileService::Stub::ProbeBucket, v1::ProbeBucketRequest());
}

absl::StatusOr<v1::RevokeResponse> JobClient::Revoke(const std::string& subject, bool undo) {
  v1::RevokeRequest request;
  request.set_subject(subject);
  request.set_undo(undo);
  return CallOther(&v1::JoinService::Stub::Revoke, request);
}

absl::StatusOr<std::string> JobClient::CreateToken(const std::string& role, absl::Duration valid) {
  v1::CreateTokenRequest request;
  request.set_role(role);
  request.set_valid_seconds(absl::ToDoubleSeconds(valid));
  // An address that works from here is better than the coordinator's guess.
  if (!IsLoopback(server_).value_or(true)) request.set_address(server_);
  GG_ASSIGN_OR_RETURN(const auto response, CallOther(&v1::JoinService::Stub::CreateToken, request));
  return response.token();
}

absl::StatusOr<v1::Job> JobClient::Submit(const JobSpec& job, const std::string& request_id,
                                          bool validate_only) {
  JobSpec spec = job;
  const std::map<std::string, std::string> credentials = TakeCredentials(spec.script);
  v1::SubmitJobRequest request;
  *request.mutable_spec() = ToProto(spec);
  request.set_request_id(request_id);
  for (const std::string& name : spec.script.secrets) {
    const auto taken = credentials.find(name);
    const char* const value =
        taken != credentials.end() ? taken->second.c_str() : std::getenv(name.c_str());
    if (value == nullptr || *value == '\0')
      return absl::InvalidArgumentError(
          absl::StrCat("the secret ", name, " is empty or not set here: export it first"));
    constexpr size_t kMinUniqueBytes = 12;  // A shorter text may occur by chance.
    if (std::strlen(value) >= kMinUniqueBytes &&
        absl::StrContains(request.spec().SerializeAsString(), value)) {
      return absl::InvalidArgumentError(
          absl::StrCat("the value of the secret ", name,
                       " is also in the job's command or settings, which everyone can read; let "
                       "the script read the variable, and put $",
                       name, " into single quotes"));
    }
    (*request.mutable_secrets())[name] = value;
  }
  request.set_validate_only(validate_only);
  return CallForJob(&v1::JobService::Stub::SubmitJob, request);
}

absl::StatusOr<v1::Job> JobClient::Get(const std::string& name) {
  v1::GetJobRequest request;
  request.set_name(name);
  return CallForJob(&v1::JobService::Stub::GetJob, request);
}

absl::StatusOr<v1::GetJobResponse> JobClient::Get(const v1::GetJobRequest& request) {
  v1::GetJobResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::GetJob, request, &response));
  return response;
}

absl::StatusOr<v1::Job> JobClient::GetBrief(const std::string& name) {
  v1::GetJobRequest request;
  request.set_name(name);
  request.set_brief(true);
  return CallForJob(&v1::JobService::Stub::GetJob, request);
}

absl::StatusOr<std::vector<v1::Job>> JobClient::List() {
  v1::ListJobsRequest request;
  request.set_brief(true);
  v1::ListJobsResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::ListJobs, request, &response));
  return std::vector<v1::Job>(response.jobs().begin(), response.jobs().end());
}

absl::StatusOr<v1::JobHistory> JobClient::History(const std::string& name) {
  v1::GetHistoryRequest request;
  request.set_name(name);
  v1::GetHistoryResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::GetHistory, request, &response));
  return std::move(*response.mutable_history());
}

absl::StatusOr<v1::Job> JobClient::Cancel(const std::string& name, const std::string& reason) {
  v1::CancelJobRequest request;
  request.set_name(name);
  request.set_reason(reason);
  return CallForJob(&v1::JobService::Stub::CancelJob, request);
}

absl::StatusOr<v1::Job> JobClient::Pause(const std::string& name, const std::string& reason) {
  v1::PauseJobRequest request;
  request.set_name(name);
  request.set_reason(reason);
  return CallForJob(&v1::JobService::Stub::PauseJob, request);
}

absl::StatusOr<v1::Job> JobClient::Resume(const std::string& name) {
  v1::ResumeJobRequest request;
  request.set_name(name);
  return CallForJob(&v1::JobService::Stub::ResumeJob, request);
}

absl::StatusOr<v1::Job> JobClient::Delete(const std::string& name) {
  v1::DeleteJobRequest request;
  request.set_name(name);
  return CallForJob(&v1::JobService::Stub::DeleteJob, request);
}

template <typename Stub, typename Request, typename Response>
absl::Status JobClient::ReadStream(std::unique_ptr<grpc::ClientReader<Response>> (Stub::*method)(
                                       grpc::ClientContext*, const Request&),
                                   const Request& request,
                                   absl::FunctionRef<bool(const Response&)> take) {
  GG_RETURN_IF_ERROR(CheckText(request));
  GG_RETURN_IF_ERROR(CheckProtocol());
  const auto stub = std::make_unique<Stub>(Connect(Purpose::kStreams));
  grpc::ClientContext context;
  const RunningCall running(this, &context);
  if (!running.started()) return absl::CancelledError("the client was shut down");
  const auto reader = ((*stub).*method)(&context, request);
  Response response;
  bool enough = false;
  while (!enough && reader->Read(&response)) enough = !take(response);
  if (enough) context.TryCancel();
  const grpc::Status end = reader->Finish();
  return enough ? absl::OkStatus() : FromGrpc(end, context, server_);
}

absl::Status JobClient::ReadLogs(const v1::ReadLogsRequest& request,
                                 absl::FunctionRef<bool(const v1::ReadLogsResponse&)> take) {
  return ReadStream(&v1::JobService::Stub::ReadLogs, request, take);
}

absl::Status JobClient::SnapshotStore(
    absl::FunctionRef<bool(const v1::SnapshotStoreResponse&)> take) {
  return ReadStream(&v1::JobService::Stub::SnapshotStore, v1::SnapshotStoreRequest(), take);
}

absl::Status JobClient::SnapshotFiles(absl::FunctionRef<bool(const v1::GetChunkResponse&)> take) {
  return ReadStream(&v1::FileService::Stub::SnapshotFiles, v1::SnapshotFilesRequest(), take);
}

absl::StatusOr<v1::Job> JobClient::Scale(const std::string& name, std::optional<int64_t> min,
                                         std::optional<int64_t> max) {
  v1::ScaleJobRequest request;
  request.set_name(name);
  if (min.has_value()) request.set_min(*min);
  if (max.has_value()) request.set_max(*max);
  return CallForJob(&v1::JobService::Stub::ScaleJob, request);
}

absl::StatusOr<v1::WorkerStatus> JobClient::Drain(const std::string& worker_id, bool take_back,
                                                  const std::string& reason) {
  v1::DrainWorkerRequest request;
  request.set_worker_id(worker_id);
  request.set_take_back(take_back);
  request.set_reason(reason);
  v1::DrainWorkerResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::DrainWorker, request, &response));
  return std::move(*response.mutable_worker());
}

absl::StatusOr<std::vector<v1::WorkerStatus>> JobClient::ListWorkers() {
  GG_ASSIGN_OR_RETURN(const v1::ListWorkersResponse response,
                      ListWorkers(v1::ListWorkersRequest()));
  return std::vector<v1::WorkerStatus>(response.workers().begin(), response.workers().end());
}

absl::StatusOr<v1::ListWorkersResponse> JobClient::ListWorkers(
    const v1::ListWorkersRequest& request) {
  v1::ListWorkersResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::ListWorkers, request, &response));
  return response;
}

absl::StatusOr<v1::GetServerInfoResponse> JobClient::ServerInfo() {
  v1::GetServerInfoResponse response;
  GG_RETURN_IF_ERROR(
      Call(&v1::JobService::Stub::GetServerInfo, v1::GetServerInfoRequest(), &response));
  return response;
}

absl::StatusOr<Certificate> JobClient::ServerCertificate() {
  if (tls_.ok() && *tls_ == nullptr) {
    return absl::FailedPreconditionError("the connection is not secured");
  }
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + timeout_));
  v1::GetServerInfoResponse response;
  GG_RETURN_IF_ERROR(CallOnce(&v1::JobService::Stub::GetServerInfo, &context,
                              v1::GetServerInfoRequest(), &response));
  return CallerOf(*context.auth_context());
}

absl::StatusOr<v1::ProbeWorkersResponse> JobClient::ProbeWorkers(absl::Duration patience,
                                                                 uint64_t seed) {
  v1::ProbeWorkersRequest request;
  request.set_patience_seconds(absl::ToDoubleSeconds(patience));
  request.set_seed(seed);
  v1::ProbeWorkersResponse response;
  GG_RETURN_IF_ERROR(Call(&v1::JobService::Stub::ProbeWorkers, request, &response));
  return response;
}

}  // namespace gg
