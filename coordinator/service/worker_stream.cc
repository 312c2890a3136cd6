// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/worker_stream.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "coordinator/service/metrics/worker_reports.h"
#include "coordinator/service/wire.h"
#include "coordinator/service/write_queue.h"
#include "core/status.h"
#include "files/store.h"
#include "platform/host.h"
#include "proto/version.h"
#include "security/grpc/tls.h"
#include "security/mac.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr size_t kWaitingMessages = 1000;

// `peer` is gRPC's: "ipv4:10.0.0.2:4711", "ipv6:%5B::1%5D:4711". A tunnel ends on loopback.
std::string NatAddress(const std::string& peer, const v1::Register& worker) {
  const std::string address =
      absl::StrReplaceAll(peer.substr(peer.find(':') + 1), {{"%5B", "["}, {"%5D", "]"}});
  const absl::StatusOr<HostPort> source = ParseHostPort(address);
  const auto& own = worker.local_addresses();
  if (!source.ok() || own.empty() || IsLoopback(address).value_or(true)) return "";
  return std::count(own.begin(), own.end(), source->host) > 0 ? "" : source->host;
}

// Lives until gRPC is done with it and the loop has let go of it.
class WorkerStream final
    : public grpc::ServerBidiReactor<v1::WorkerMessage, v1::CoordinatorMessage>,
      public WorkerPort {
 public:
  static WorkerStream* Open(CoordinatorLoop* loop, ProbeDesk* probes, LogDesk* logs,
                            grpc::CallbackServerContext* context) {
    auto stream = std::make_shared<WorkerStream>(loop, probes, logs, context);
    stream->self_ = stream;
    WorkerStream* raw = stream.get();
    const uint64_t session = loop->OpenSession(stream);
    {
      MutexLock lock(&raw->mu_);
      raw->speaker_.session = session;
    }
    if (session == 0) {
      raw->out_.Close(ToGrpc(absl::UnavailableError("the coordinator is not serving")));
    } else {
      raw->StartRead(&raw->in_);
    }
    return raw;
  }

  WorkerStream(CoordinatorLoop* loop, ProbeDesk* probes, LogDesk* logs,
               grpc::CallbackServerContext* context)
      : loop_(loop),
        probes_(probes),
        logs_(logs),
        context_(context),
        out_({[this](const v1::CoordinatorMessage* message) { StartWrite(message); },
              [this](const grpc::Status& status) { Finish(status); }},
             WriteQueue<v1::CoordinatorMessage>::Keep::kAll, kWaitingMessages) {}

  void Send(v1::CoordinatorMessage message) override { out_.Push(std::move(message)); }
  void HangUp(const absl::Status& why) override { out_.Close(ToGrpc(why)); }
  bool sending() override { return out_.writing(); }

  void OnReadDone(bool ok) override {
    if (!ok) {
      Lost();
      // A stream that broke looks like one that was closed; the difference is for the metrics.
      out_.Close(context_->IsCancelled() ? grpc::Status::CANCELLED : grpc::Status::OK);
      return;
    }
    const absl::Status status = Take();
    if (!status.ok()) {
      Lost();
      out_.Close(ToGrpc(status));
      return;
    }
    if (!out_.closing()) StartRead(&in_);
  }
  void OnWriteDone(bool ok) override { out_.WriteDone(ok); }
  void OnCancel() override {
    Lost();
    out_.Close(grpc::Status::CANCELLED);
  }
  void OnDone() override {
    Lost();
    if (const uint64_t session = speaker().session; session != 0) loop_->CloseSession(session);
    const std::shared_ptr<WorkerStream> keep = std::move(self_);
  }

 private:
  absl::Status Take() {
    const input::Speaker from = speaker();
    if (from.worker_id.empty()) return TakeRegister(from.session);
    if (in_.has_metrics()) {
      if (const auto& reports = loop_->options().worker_reports)
        reports->Put(from.session, in_.metrics().report());
      return absl::OkStatus();
    }
    if (in_.has_probed()) probes_->Answer(from.worker_id, in_.probed());
    if (in_.has_log_lines()) logs_->Take(from.worker_id, in_.log_lines());
    if (in_.has_job_log()) StoreLog(from.worker_id, in_.job_log());
    absl::StatusOr<Input> input = FromWire(in_, from);
    if (!input.ok()) return input.status();
    if (!loop_->Post(*std::move(input))) {
      return absl::UnavailableError("the coordinator is not serving, or overloaded");
    }
    return absl::OkStatus();
  }

  // It writes before the next message is read, so a job that has ended has its log.
  void StoreLog(const std::string& worker_id, const v1::JobLog& log) {
    FileStore* const files = loop_->options().files.get();
    if (files == nullptr || !SameMac(log.file_token(), files->TokenOf(log.job_id()))) return;
    const absl::Status stored = files->logs().Append(log.job_id(), worker_id, log.lines());
    if (!std::exchange(drops_log_, !stored.ok()) && !stored.ok())
      loop_->options().log(true, absl::StrCat("the log of job ", log.job_id(),
                                              " is not stored: ", stored.message()));
  }

  absl::Status TakeRegister(uint64_t session) {
    if (!in_.has_register_()) {
      return absl::InvalidArgumentError("the first message of a control stream must be Register");
    }
    const v1::Register& message = in_.register_();
    GG_RETURN_IF_ERROR(CheckProtocols(
        absl::StrCat("worker ", message.worker_id(), " (", message.software_version(), ")"),
        message.protocol_version(), kProtocolVersion));
    if (message.worker_id().empty()) return absl::InvalidArgumentError("Register: no worker_id");
    {
      MutexLock lock(&mu_);
      speaker_.worker_id = message.worker_id();
    }
    input::WorkerRegistered registered = FromWire(message, session);
    registered.info.nat_address = NatAddress(context_->peer(), message);
    registered.info.identity = CallerName(*context_->auth_context());
    registered.info.takes_tickets = message.public_key().size() == kPublicKeyBytes;
    ViewRecipient recipient{message.view_checksum(),
                            registered.info.takes_tickets ? message.public_key() : ""};
    if (!loop_->Register(std::move(registered), std::move(recipient))) {
      return absl::UnavailableError("the coordinator is not serving, or overloaded");
    }
    return absl::OkStatus();
  }

  // Harmless when the worker has left or been given up: its session is over then.
  void Lost() {
    input::Speaker from;
    {
      MutexLock lock(&mu_);
      if (lost_ || speaker_.worker_id.empty()) return;
      lost_ = true;
      from = speaker_;
    }
    loop_->Post(input::WorkerDisconnected{from, "its control stream closed unexpectedly"});
  }

  input::Speaker speaker() {
    MutexLock lock(&mu_);
    return speaker_;
  }

  CoordinatorLoop* const loop_;
  ProbeDesk* const probes_;
  LogDesk* const logs_;
  grpc::CallbackServerContext* const context_;  // gRPC's, until OnDone
  WriteQueue<v1::CoordinatorMessage> out_;
  std::shared_ptr<WorkerStream> self_;
  v1::WorkerMessage in_;    // gRPC's between StartRead and OnReadDone
  bool drops_log_ = false;  // of the reader
  Mutex mu_;
  input::Speaker speaker_ ABSL_GUARDED_BY(mu_);  // no worker_id = not registered yet
  bool lost_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace

grpc::ServerBidiReactor<v1::WorkerMessage, v1::CoordinatorMessage>* WorkerControlService::Connect(
    grpc::CallbackServerContext* context) {
  return WorkerStream::Open(loop_, probes_, logs_, context);
}

}  // namespace gg
