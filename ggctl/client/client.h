// SPDX-License-Identifier: Apache-2.0
//
// The coordinator's JobService with deadlines, one retry and absl::Status. Field violations of the
// server travel as a payload of the status: ViolationsOf(). Every call but ServerInfo fails with
// kFailedPrecondition if the coordinator speaks another protocol. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_CLIENT_H_
#define GOSSIPGRAD_GGCTL_CLIENT_CLIENT_H_

#include <grpcpp/channel.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/spec/job_spec.h"
#include "core/spec/validate.h"
#include "core/sync.h"
#include "gossipgrad/v1/file_service.pb.h"
#include "gossipgrad/v1/job_service.grpc.pb.h"
#include "gossipgrad/v1/join_service.pb.h"
#include "security/grpc/tls.h"

namespace gg {

class JobClient {
 public:
  // Null: the connection is not secured. An error: there can be none, because a certificate or a context is wrong, and every call ends with that.
  using MaybeTls = absl::StatusOr<std::shared_ptr<const Tls>>;
  // `server` is host:port. Nothing is connected yet. `timeout` bounds each call but streams.
  JobClient(const std::string& server, absl::Duration timeout, MaybeTls tls = nullptr);

  // The same `request_id` again never makes a second job, so that a retry is safe.
  // The values of spec.script.secrets come from the environment; kInvalidArgument: one is missing.
  absl::StatusOr<gossipgrad::v1::Job> Submit(const JobSpec& spec, const std::string& request_id,
                                             bool validate_only);
  absl::StatusOr<gossipgrad::v1::Job> Get(const std::string& name);
  absl::StatusOr<gossipgrad::v1::GetJobResponse> Get(const gossipgrad::v1::GetJobRequest& request);
  // These two return large jobs without their workers (proto/json/brief_job.h).
  absl::StatusOr<gossipgrad::v1::Job> GetBrief(const std::string& name);
  absl::StatusOr<std::vector<gossipgrad::v1::Job>> List();
  absl::StatusOr<gossipgrad::v1::JobHistory> History(const std::string& name);
  absl::StatusOr<gossipgrad::v1::Job> Cancel(const std::string& name, const std::string& reason);
  absl::StatusOr<gossipgrad::v1::Job> Pause(const std::string& name, const std::string& reason);
  absl::StatusOr<gossipgrad::v1::Job> Resume(const std::string& name);
  // The job as it was.
  absl::StatusOr<gossipgrad::v1::Job> Delete(const std::string& name);
  // Until there are no more, or `take` returns false. kUnavailable also where the server stops answering meanwhile. The timeout does not
  // bound how long a connection takes: whether somebody is there another call says sooner.
  absl::Status ReadLogs(const gossipgrad::v1::ReadLogsRequest& request,
                        absl::FunctionRef<bool(const gossipgrad::v1::ReadLogsResponse&)> take);
  // The coordinator's store, part by part. Ends as ReadLogs does.
  absl::Status SnapshotStore(
      absl::FunctionRef<bool(const gossipgrad::v1::SnapshotStoreResponse&)> take);
  // What follows the store in a snapshot. Ends as ReadLogs does.
  absl::Status SnapshotFiles(absl::FunctionRef<bool(const gossipgrad::v1::GetChunkResponse&)> take);
  absl::StatusOr<gossipgrad::v1::GetLogResponse> StoredLog(
      const gossipgrad::v1::GetLogRequest& request);
  absl::StatusOr<gossipgrad::v1::ProbeBucketResponse> ProbeBucket();
  absl::StatusOr<gossipgrad::v1::RevokeResponse> Revoke(const std::string& subject, bool undo);
  // Absent: as many as so far.
  absl::StatusOr<gossipgrad::v1::Job> Scale(const std::string& name, std::optional<int64_t> min,
                                            std::optional<int64_t> max);
  absl::StatusOr<gossipgrad::v1::WorkerStatus> Drain(const std::string& worker_id, bool take_back,
                                                     const std::string& reason);
  absl::StatusOr<std::vector<gossipgrad::v1::WorkerStatus>> ListWorkers();
  absl::StatusOr<gossipgrad::v1::ListWorkersResponse> ListWorkers(
      const gossipgrad::v1::ListWorkersRequest& request);
  absl::StatusOr<gossipgrad::v1::GetServerInfoResponse> ServerInfo();
  // A join token (security/join_token.h).
  absl::StatusOr<std::string> CreateToken(const std::string& role, absl::Duration valid);
  // What the coordinator shows. kFailedPrecondition: the connection is not secured.
  absl::StatusOr<Certificate> ServerCertificate();
  // Each connection between two workers has `patience`; the timeout must leave two seconds more.
  absl::StatusOr<gossipgrad::v1::ProbeWorkersResponse> ProbeWorkers(absl::Duration patience,
                                                                    uint64_t seed);

  // Asks the coordinator for its protocol, unless an answer has shown the right one. One of protocol 1
  // refuses no caller, so this precedes each stream and each call that may change something.
  absl::Status CheckProtocol();

  gossipgrad::v1::JobService::Stub& stub() { return *stub_; }
  const std::string& server() const { return server_; }
  absl::Duration timeout() const { return timeout_; }
  const MaybeTls& tls() const { return tls_; }

  // Ends all running calls with kCancelled and lets none begin: for a thread that must be joined.
  void Shutdown();

  // A call that Shutdown() ends, for as long as this object lives. It names the protocol. When
  // `started()` is false the call must not be made.
  class RunningCall {
   public:
    RunningCall(JobClient* client, grpc::ClientContext* context);
    ~RunningCall();
    RunningCall(const RunningCall&) = delete;
    RunningCall& operator=(const RunningCall&) = delete;
    bool started() const { return started_; }

   private:
    JobClient* const client_;
    grpc::ClientContext* const context_;
    bool started_ = false;
  };

 private:
  // A stream has no deadline: what it is on finds out by itself whether the server still answers.
  enum class Purpose { kCalls, kStreams };
  std::shared_ptr<grpc::Channel> Connect(Purpose purpose) const;

  template <typename Request, typename Response>
  absl::Status Call(grpc::Status (gossipgrad::v1::JobService::Stub::*method)(grpc::ClientContext*,
                                                                             const Request&,
                                                                             Response*),
                    const Request& request, Response* response);

  template <typename Request, typename Response>
  absl::Status CallOnce(grpc::Status (gossipgrad::v1::JobService::Stub::*method)(
                            grpc::ClientContext*, const Request&, Response*),
                        grpc::ClientContext* context, const Request& request, Response* response);

  // The job in the answer.
  template <typename Request, typename Response>
  absl::StatusOr<gossipgrad::v1::Job> CallForJob(
      grpc::Status (gossipgrad::v1::JobService::Stub::*method)(grpc::ClientContext*, const Request&,
                                                               Response*),
      const Request& request);

  // Calls another service than JobService, once.
  template <typename Stub, typename Request, typename Response>
  absl::StatusOr<Response> CallOther(grpc::Status (Stub::*method)(grpc::ClientContext*,
                                                                  const Request&, Response*),
                                     const Request& request);
  template <typename Stub, typename Request, typename Response>
  absl::Status ReadStream(std::unique_ptr<grpc::ClientReader<Response>> (Stub::*method)(
                              grpc::ClientContext*, const Request&),
                          const Request& request, absl::FunctionRef<bool(const Response&)> take);

  // Whether a connection stands before `deadline`, or before Shutdown().
  bool WaitForConnection(absl::Time deadline);

  const std::string server_;
  const absl::Duration timeout_;
  const MaybeTls tls_;
  const std::shared_ptr<grpc::Channel> channel_;
  const std::unique_ptr<gossipgrad::v1::JobService::Stub> stub_;
  std::atomic<uint32_t> protocol_ = 0;  // in the coordinator's last answer
  Mutex mu_;
  bool shut_down_ ABSL_GUARDED_BY(mu_) = false;
  std::unordered_set<grpc::ClientContext*> running_ ABSL_GUARDED_BY(mu_);
};

// Message and code of a finished call. A connection error says which server and what to try; what
// the server itself said stays as it is; the bare name of a code becomes a sentence.
absl::Status FromGrpc(const grpc::Status& status, const grpc::ClientContext& context,
                      const std::string& server, bool still_connected = false);

// What the server found wrong, by field; empty when the error is of another kind.
std::vector<FieldError> ViolationsOf(const absl::Status& status);

// 128 random bits in hex.
std::string NewRequestId();

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_CLIENT_H_
