// SPDX-License-Identifier: Apache-2.0
#include "worker/control/agent.h"

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "gossipgrad/v1/worker_control.grpc.pb.h"
#include "proto/codec/view_packing.h"
#include "proto/version.h"
#include "security/grpc/connection_trouble.h"
#include "worker/control/control_channel.h"
#include "worker/control/job_record.h"
#include "worker/control/outbox.h"
#include "worker/control/report_pacer.h"

namespace gg {
namespace {

using gossipgrad::v1::CoordinatorMessage;
using gossipgrad::v1::WorkerControl;
using gossipgrad::v1::WorkerMessage;
using ControlStream = grpc::ClientReaderWriter<WorkerMessage, CoordinatorMessage>;

constexpr absl::Duration kConnectTimeout = absl::Seconds(5);
// A coordinator with thousands of workers that reconnect gets so many report intervals more.
constexpr int kSlackIntervals = 4;

// A worker that only waits to tell its result costs little, and hours of work are in that.
constexpr int kResultTimeouts = 100;

absl::Status FromGrpc(const grpc::Status& status) {
  const std::string& message = status.error_message();
  const std::string advice = TroubleWithCertificates(message).advice;
  return absl::Status(static_cast<absl::StatusCode>(status.error_code()),
                      advice.empty() ? message : absl::StrCat(advice, " (", message, ")"));
}

// Tried again, for it may pass: a process goes, a certificate is renewed. But somebody may have to do that.
bool NeedsAPerson(const absl::Status& why) {
  return absl::IsAlreadyExists(why) || !TroubleWithCertificates(why.message()).advice.empty();
}

// Trying again does not change these answers. kAlreadyExists does change: the old process of this
// worker may be gone without the coordinator having noticed yet.
bool IsRefusal(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kFailedPrecondition:
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kUnauthenticated:
    case absl::StatusCode::kUnimplemented:
      return true;
    default:
      return false;
  }
}

class StreamAgent final : public Agent {
 public:
  StreamAgent(AgentOptions options, ControlHandler& handler, Clock& clock, MetricSink& metrics)
      : options_(std::move(options)),
        handler_(handler),
        clock_(clock),
        metrics_(metrics),
        outbox_(clock),
        backoff_(options_.backoff, options_.registration.incarnation()) {
    options_.registration.set_protocol_version(kProtocolVersion);
    metrics_.Set(GaugeId::kCoordinatorConnected, 0);
    thread_ = std::thread([this] { Run(); });
    if (options_.metrics_report) metrics_thread_ = std::thread([this] { ReportMetrics(); });
  }

  ~StreamAgent() override {
    End();
    thread_.join();
    if (metrics_thread_.joinable()) metrics_thread_.join();
  }

  void Send(WorkerMessage message) override {
    {
      MutexLock lock(&monitor_.mu);
      job_.Said(message);
    }
    outbox_.Put(std::move(message));
  }

  bool sending() const override { return outbox_.size() > 0; }

  bool connected() const override {
    MutexLock lock(&monitor_.mu);
    return registered_;
  }

  void Leave(const std::string& reason, absl::Time deadline) override {
    if (connected()) {
      WorkerMessage message;
      message.mutable_leaving()->set_reason(reason);
      outbox_.Put(std::move(message));
      // The coordinator ends the stream when it has read the message; cutting it before could lose
      // that.
      MutexLock lock(&monitor_.mu);
      clock_.Await(
          monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !registered_; }, deadline);
    }
    End();
  }

 private:
  void End() {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    if (context_ != nullptr) context_->TryCancel();
    outbox_.Interrupt();
    monitor_.changed.NotifyAll();
  }

  bool ending() const {
    MutexLock lock(&monitor_.mu);
    return ending_ || left_;
  }

  // Another process has this worker's place in its job: what this one would write, the trained model too, is stale.
  void StopJobOfSuccessor(const absl::Status& why) {
    CoordinatorMessage order;
    {
      MutexLock lock(&monitor_.mu);
      if (!job_.busy()) return;
      order.mutable_stop()->set_job_id(job_.job_id());
      order.mutable_stop()->set_reason(std::string(why.message()));
      job_.Ordered(order);
    }
    handler_.OnStop(order.stop());
  }

  struct Patience {
    absl::Duration duration;
    std::string result_of = "";  // job that has finished here, and no coordinator knows
  };
  // With a coordinator that is away. A job goes on without one.
  Patience PatienceNow() const {
    MutexLock lock(&monitor_.mu);
    if (!job_.busy()) return {options_.timeout};
    if (!job_.owes_result()) return {absl::InfiniteDuration()};
    return {kResultTimeouts * options_.timeout, job_.job_id()};
  }

  void Run() {
    absl::Time away_since = clock_.Now();
    absl::Time lease_ends = absl::InfinitePast();
    int refusals = 0;
    std::string told_of_result;  // its job
    while (!ending()) {
      bool was_registered = false;
      const absl::Status why =
          Annotate(OneStream(was_registered), absl::StrCat("coordinator ", options_.coordinator));
      if (ending()) return;
      if (absl::IsAlreadyExists(why)) StopJobOfSuccessor(why);
      if (was_registered) {
        away_since = clock_.Now();
        lease_ends = away_since + sure_lease_;
        backoff_.Reset();
        refusals = 0;
        handler_.OnDisconnected(why);
      }
      if (IsRefusal(why)) return handler_.OnGivenUp(why);
      // No silence for as long as it is tried again. A coordinator that goes down may look the same, once.
      if (NeedsAPerson(why) && ++refusals == 2) handler_.OnDisconnected(why);
      const Patience patience = PatienceNow();
      if (patience.duration == absl::InfiniteDuration()) away_since = clock_.Now();
      if (patience.result_of != told_of_result) {
        told_of_result = patience.result_of;
        if (!told_of_result.empty()) {
          away_since = clock_.Now();  // for the result
          handler_.OnDisconnected(absl::UnavailableError(
              absl::StrCat(why.message(), "; job ", told_of_result,
                           " has finished but is not reported yet: waiting ",
                           absl::FormatDuration(patience.duration), " to report its result")));
        }
      }
      const absl::Time give_up = away_since + patience.duration;
      absl::Duration pause = backoff_.Next(lease_ends - clock_.Now());
      // Thousands of workers must not all shake hands at once.
      if (was_registered || clock_.Now() > lease_ends) pause += backoff_.Within(report_interval_);
      if (!Pause(std::min(clock_.Now() + pause, give_up))) return;
      if (clock_.Now() >= give_up) {
        return handler_.OnGivenUp(absl::UnavailableError(
            absl::StrCat(absl::IsAlreadyExists(why) ? "refused for " : "not reachable for ",
                         absl::FormatDuration(patience.duration), ": ", why.message(),
                         told_of_result.empty() ? "" : "; could not report the result of job ",
                         told_of_result)));
      }
    }
  }

  // Queues reports while the coordinator asks for them, until the agent ends.
  void ReportMetrics() {
    absl::Time next;
    do {
      {
        MutexLock lock(&monitor_.mu);
        clock_.Await(
            monitor_,
            [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
              return ending_ || (registered_ && granted_.metrics_seconds() > 0);
            },
            absl::InfiniteFuture());
        if (ending_) return;
        next = clock_.Now() + absl::Seconds(std::clamp(granted_.metrics_seconds(), 0.05, 60.0));
      }
      WorkerMessage message;
      message.mutable_metrics()->set_report(options_.metrics_report());
      outbox_.Put(std::move(message));
    } while (Pause(next));
  }

  // False when the agent ends meanwhile.
  bool Pause(absl::Time until) {
    MutexLock lock(&monitor_.mu);
    return !clock_.Await(
        monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_; }, until);
  }

  // Waits for the connection, in pieces so that End() gets through. When it cannot be made, the
  // stream's own error says why; only silence is an error here.
  absl::Status WaitForConnection(grpc::Channel& channel, absl::Duration slack) {
    const absl::Time deadline = clock_.Now() + std::min(kConnectTimeout + slack, options_.timeout);
    while (!ending()) {
      const grpc_connectivity_state state = channel.GetState(/*try_to_connect=*/true);
      if (state == GRPC_CHANNEL_READY || state == GRPC_CHANNEL_TRANSIENT_FAILURE) {
        return absl::OkStatus();
      }
      if (clock_.Now() >= deadline) return absl::UnavailableError("connection attempt timed out");
      channel.WaitForStateChange(state,
                                 std::chrono::system_clock::now() + std::chrono::milliseconds(100));
    }
    return absl::CancelledError("ending");
  }

  // From connecting to the end of the stream. Never OK.
  absl::Status OneStream(bool& was_registered) {
    const absl::Duration slack = kSlackIntervals * report_interval_;
    const auto channel = MakeControlChannel(options_.coordinator, options_.tls.get(), slack);
    GG_RETURN_IF_ERROR(WaitForConnection(*channel, slack));
    const auto stub = WorkerControl::NewStub(channel);
    grpc::ClientContext context;
    {
      MutexLock lock(&monitor_.mu);
      if (ending_) return absl::CancelledError("ending");
      context_ = &context;
      outbox_.Resume();
    }
    const std::unique_ptr<ControlStream> stream = stub->Connect(&context);
    std::thread writer(
        [&, checksum = members_.checksum] { Write(*stream, context, checksum, slack); });
    CoordinatorMessage message;
    absl::Status readable;
    while (stream->Read(&message)) {
      if (readable.ok()) readable = Unpack(message);
      readable.ok() ? Handle(message, was_registered) : context.TryCancel();
    }
    {
      MutexLock lock(&monitor_.mu);
      context_ = nullptr;
      registered_ = false;
      outbox_.Interrupt();
      monitor_.changed.NotifyAll();
    }
    metrics_.Set(GaugeId::kCoordinatorConnected, 0);
    writer.join();
    const absl::Status end = FromGrpc(stream->Finish());
    if (!readable.ok()) return absl::UnavailableError(readable.message());
    return end.ok() ? absl::UnavailableError("it ended the control stream") : end;
  }

  // Gives a packed view its members. After an error, the next stream brings the whole view.
  absl::Status Unpack(CoordinatorMessage& order) {
    if (order.assign().view().packed().empty() && order.new_view().view().packed().empty()) {
      return absl::OkStatus();
    }
    gossipgrad::v1::View& view = order.has_assign() ? *order.mutable_assign()->mutable_view()
                                                    : *order.mutable_new_view()->mutable_view();
    const MemberList known = std::exchange(members_, {});
    GG_ASSIGN_OR_RETURN(members_, UnpackMembers(known, view.packed()));
    *view.mutable_members() = members_.members;
    view.clear_packed();
    return absl::OkStatus();
  }

  void Handle(const CoordinatorMessage& message, bool& was_registered) {
    {
      MutexLock lock(&monitor_.mu);
      job_.Ordered(message);
    }
    switch (message.body_case()) {
      case CoordinatorMessage::kRegistered: {
        report_interval_ = ReportInterval(message.registered());
        {
          MutexLock lock(&monitor_.mu);
          registered_ = true;
          granted_ = message.registered();
          monitor_.changed.NotifyAll();
        }
        sure_lease_ =
            absl::Seconds(message.registered().lease_seconds()) -
            std::max(report_interval_, absl::Seconds(message.registered().heartbeat_seconds()));
        was_registered = true;
        metrics_.Set(GaugeId::kCoordinatorConnected, 1);
        return handler_.OnRegistered(message.registered());
      }
      case CoordinatorMessage::kReady:
        return handler_.OnReady();
      case CoordinatorMessage::kAssign:
        return handler_.OnAssign(message.assign());
      case CoordinatorMessage::kBegin:
        return handler_.OnBegin(message.begin());
      case CoordinatorMessage::kNewView:
        return handler_.OnNewView(message.new_view());
      case CoordinatorMessage::kWriteModel:
        return handler_.OnWriteModel(message.write_model());
      case CoordinatorMessage::kStop:
        return handler_.OnStop(message.stop());
      case CoordinatorMessage::kProbe:
        return handler_.OnProbe(message.probe());
      case CoordinatorMessage::kFindCheckpoint:
        return handler_.OnFindCheckpoint(message.find_checkpoint());
      case CoordinatorMessage::kCheckpointTaken:
        return handler_.OnCheckpointTaken(message.checkpoint_taken());
      case CoordinatorMessage::kAnnounce:
        return handler_.OnAnnounce(message.announce());
      case CoordinatorMessage::kReadLog:
        return handler_.OnReadLog(message.read_log());
      case CoordinatorMessage::BODY_NOT_SET:
        return;
    }
  }

  // Registers, then sends heartbeats and what the outbox holds until the stream ends.
  void Write(ControlStream& stream, grpc::ClientContext& context, uint64_t view_checksum,
             absl::Duration slack) {
    WorkerMessage hello;
    *hello.mutable_register_() = options_.registration;
    hello.mutable_register_()->set_view_checksum(view_checksum);
    if (options_.held_job) hello.mutable_register_()->set_held_job(options_.held_job());
    if (options_.saved_jobs) {
      for (const std::string& id : options_.saved_jobs())
        hello.mutable_register_()->add_saved_jobs(id);
    }
    {
      MutexLock lock(&monitor_.mu);
      hello.mutable_register_()->set_job_id(job_.job_id());
      hello.mutable_register_()->set_view(job_.view());
    }
    if (!stream.Write(hello)) return;
    std::vector<WorkerMessage> again;
    {
      MutexLock lock(&monitor_.mu);
      const bool answered = clock_.Await(
          monitor_,
          [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
            return registered_ || context_ == nullptr || ending_;
          },
          clock_.Now() + options_.answer_timeout + slack);
      if (!registered_) {
        if (!answered) context.TryCancel();
        return;
      }
      again = job_.Again();
    }
    // Before what has waited: that is newer.
    for (const WorkerMessage& report : again) {
      if (!stream.Write(report)) return;
    }
    for (ReportPacer pacer;;) {
      {
        MutexLock lock(&monitor_.mu);
        pacer.Follow(granted_);
      }
      if (clock_.Now() >= pacer.due() && !stream.Write(pacer.Beat(clock_.Now()))) return;
      std::optional<WorkerMessage> said = outbox_.Take(pacer.due());
      if (!said.has_value()) {
        MutexLock lock(&monitor_.mu);
        if (context_ == nullptr || ending_) return;
        continue;
      }
      if (!WriteReports(stream, pacer.Say(*std::move(said)))) return;
    }
  }

  // False: the stream takes nothing more. All but the last report are Progress, which job_ keeps.
  bool WriteReports(ControlStream& stream, std::vector<WorkerMessage> reports) {
    for (const WorkerMessage& report : reports) {
      if (!stream.Write(report)) {
        if (!reports.back().has_leaving()) outbox_.PutBack(std::move(reports.back()));
        return false;
      }
      if (report.has_leaving()) stream.WritesDone();
      MutexLock lock(&monitor_.mu);
      job_.Written(report);
      if (report.has_leaving()) {
        left_ = true;
        return false;
      }
    }
    return true;
  }

  AgentOptions options_;  // constant after construction
  ControlHandler& handler_;
  Clock& clock_;
  MetricSink& metrics_;
  Outbox outbox_;
  Backoff backoff_;                 // owned by thread_
  absl::Duration sure_lease_;       // what is left of it just before a heartbeat; of Run's thread
  absl::Duration report_interval_;  // as last granted; likewise
  MemberList members_;              // of the last packed view; likewise

  mutable Monitor monitor_;
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool registered_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool left_ ABSL_GUARDED_BY(monitor_.mu) = false;  // the good-bye is written
  gossipgrad::v1::Registered granted_ ABSL_GUARDED_BY(monitor_.mu);
  JobRecord job_ ABSL_GUARDED_BY(monitor_.mu);
  grpc::ClientContext* context_ ABSL_GUARDED_BY(monitor_.mu) = nullptr;  // of the standing stream
  std::thread thread_;
  std::thread metrics_thread_;
};

}  // namespace

std::unique_ptr<Agent> Agent::Start(AgentOptions options, ControlHandler& handler, Clock& clock,
                                    MetricSink& metrics) {
  return std::make_unique<StreamAgent>(std::move(options), handler, clock, metrics);
}

}  // namespace gg
