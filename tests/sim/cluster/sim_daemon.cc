// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/cluster/sim_daemon.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/device.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/version.h"
#include "worker/daemon/downloads.h"
#include "worker/daemon/workloads.h"

namespace gg {

using gossipgrad::v1::CoordinatorMessage;

namespace {

constexpr absl::Duration kControlDelay = absl::Milliseconds(5);
constexpr absl::Duration kRetry = absl::Milliseconds(200);

}  // namespace

// The coordinator's end of one stream.
class SimDaemon::Port final : public WorkerPort {
 public:
  Port(SimDaemon& daemon, uint64_t stream)
      : daemon_(daemon), alive_(daemon.alive_), stream_(stream) {}
  void Send(CoordinatorMessage message) override {
    if (!*alive_) return;
    daemon_.Later(kControlDelay,
                  [this_daemon = &daemon_, stream = stream_, message = std::move(message)] {
                    this_daemon->Take(stream, message);
                  });
  }
  void HangUp(const absl::Status& /*why*/) override {
    if (!*alive_) return;
    daemon_.Later(kControlDelay,
                  [this_daemon = &daemon_, stream = stream_] { this_daemon->Lost(stream); });
  }

 private:
  SimDaemon& daemon_;
  const std::shared_ptr<bool> alive_;
  const uint64_t stream_;
};

SimDaemon::SimDaemon(SimClock& clock, SimFabric& fabric, ControlPlane& coordinator,
                     std::string worker_id, uint64_t incarnation, absl::Duration ahead)
    : clock_(clock),
      own_clock_(clock, ahead),
      coordinator_(coordinator),
      fabric_(fabric),
      worker_id_(std::move(worker_id)),
      address_(absl::StrCat("sim://", worker_id_, "/", incarnation)),
      incarnation_(incarnation),
      transport_(fabric.MakeTransport(address_)),
      metrics_(PrometheusSink::Make(MetricSide::kWorker, worker_id_)) {
  LoggerOptions log;
  log.component = worker_id_;
  log.write = [this](absl::string_view line) {
    absl::StrAppend(&log_text_, absl::FormatDuration(clock_.elapsed()), " ", line, "\n");
  };
  log.level = LogLevel::kDebug;
  log.keep = [this](LogLevel, absl::string_view message, LogFields fields) {
    if (*alive_ && on_log) on_log(address_, message, fields);
  };
  log_ = MakeLogger(std::move(log));
  JobParts parts;
  parts.make_workload = MakeWorkload;
  parts.worker_id = worker_id_;
  parts.compute.device_name = "reference";
  parts.compute.device = MakeDevice("reference", {}).value();
  parts.transports = {.plain = transport_.get()};
  parts.metrics = metrics_.get();
  parts.log = log_.get();
  parts.log_samples = true;
  parts.clock = &own_clock_;
  parts.send = [this](Message report) { Say(std::move(report)); };
  // The job of one that was killed ends in order here, but nothing of that may reach the disk.
  parts.write_at_once = [this](absl::FunctionRef<void()> write) {
    if (*alive_) write();
  };
  runner_ = std::make_unique<JobRunner>(std::move(parts), JobRunner::Thread::kCallers);
}

SimDaemon::~SimDaemon() {
  *alive_ = false;
}

void SimDaemon::Serve() {
  Connect();
  runner_->Serve();
  if (leaves_after_job_) Leave();
}

void SimDaemon::Kill(bool told) {
  if (!std::exchange(*alive_, false)) return;
  told ? fabric_.Kill(address_) : fabric_.Silence(address_);
  if (told && standing_) coordinator_.Closed(session_);
  standing_ = registered_ = false;
  own_clock_.Thaw();
  runner_->Shutdown("killed", own_clock_.Now());
}

void SimDaemon::Terminate() {
  if (!runner_->orders().keeps_state()) return Leave();
  leaves_after_job_ = true;
  runner_->Shutdown("SIGTERM", own_clock_.Now());
}

void SimDaemon::Leave() {
  Message last;
  last.mutable_leaving()->set_reason("SIGTERM");
  Say(std::move(last));
  Later(kControlDelay, [this] { Kill(/*told=*/true); });
}

void SimDaemon::FreezeUntil(absl::Time thaw) {
  own_clock_.FreezeUntil(thaw);
  fabric_.FreezeUntil(address_, thaw);
}

void SimDaemon::Close() {
  *alive_ = false;
  own_clock_.Thaw();
  runner_->Shutdown("the test is over", own_clock_.Now());
}

void SimDaemon::Later(absl::Duration delay, std::function<void()> what) {
  clock_.After(delay, [this, alive = alive_, what = std::move(what)] {
    if (!*alive) return;
    frozen() ? Later(own_clock_.thaw() - clock_.Now(), what) : what();
  });
}

void SimDaemon::Connect() {
  if (standing_) return;
  const uint64_t stream = ++stream_;
  session_ = {};
  if (clock_.Now() >= cut_until_) {
    session_ = coordinator_.Open(worker_id_, std::make_shared<Port>(*this, stream));
  }
  if (session_.session == 0) {
    Later(kRetry, [this] { Connect(); });
    return;
  }
  standing_ = true;
  Message hello;
  auto& own = *hello.mutable_register_();
  own.set_protocol_version(kProtocolVersion);
  own.set_worker_id(worker_id_);
  own.set_incarnation(incarnation_);
  own.set_host(worker_id_);
  own.set_address(address_);
  own.set_transport("sim");
  own.set_device("reference");
  own.set_cpu_threads(1);
  own.set_job_id(record_.job_id());
  own.set_view(record_.view());
  Write(hello);
}

void SimDaemon::BreakStream() {
  if (!*alive_ || !standing_) return;
  coordinator_.Closed(session_);
  Lost(stream_);
}

void SimDaemon::CutOffUntil(absl::Time until) {
  cut_until_ = until;
  BreakStream();
}

void SimDaemon::Lost(uint64_t stream) {
  if (stream != stream_ || !standing_) return;
  standing_ = registered_ = false;
  runner_->orders().Disconnected();
  Later(kRetry, [this] { Connect(); });
}

void SimDaemon::Take(uint64_t stream, const CoordinatorMessage& order) {
  if (stream != stream_ || !standing_) return;
  record_.Ordered(order);
  JobOrders& orders = runner_->orders();
  switch (order.body_case()) {
    case CoordinatorMessage::kRegistered:
      registered_ = true;
      orders.Registered(absl::Seconds(order.registered().lease_seconds()));
      for (const Message& report : record_.Again()) Write(report);
      while (!waiting_.empty()) {
        Write(waiting_.front());
        record_.Written(waiting_.front());
        waiting_.pop_front();
      }
      return Beat(stream);
    case CoordinatorMessage::kAssign:
      return orders.Assign(order.assign());
    case CoordinatorMessage::kBegin:
      return orders.Begin(order.begin());
    case CoordinatorMessage::kNewView:
      return orders.NewView(order.new_view());
    case CoordinatorMessage::kCheckpointTaken:
      return orders.CheckpointTaken(order.checkpoint_taken());
    case CoordinatorMessage::kWriteModel:
      return orders.WriteModel(order.write_model());
    case CoordinatorMessage::kStop:
      return orders.Stop(order.stop());
    case CoordinatorMessage::kProbe: {  // There are no real connections, and all succeed.
      Message answer;
      *answer.mutable_probed()->mutable_peers() = order.probe().peers();
      for (int i = 0; i < order.probe().peers_size(); ++i)
        answer.mutable_probed()->add_reaches()->set_outcome(
            gossipgrad::v1::REACH_OUTCOME_CONNECTED);
      return Write(answer);
    }
    case CoordinatorMessage::kFindCheckpoint: {
      const gossipgrad::v1::FindCheckpoint& find = order.find_checkpoint();
      Message answer;
      answer.mutable_checkpoint_found()->set_job_id(find.job_id());
      answer.mutable_checkpoint_found()->set_name(
          NewestLocalCheckpoint(FromProto(find.spec()), find.job_id()));
      return Write(answer);
    }
    case CoordinatorMessage::kReady:  // not asked for
    case CoordinatorMessage::kAnnounce:
    case CoordinatorMessage::kReadLog:  // there are no logs
    case CoordinatorMessage::BODY_NOT_SET:
      return;
  }
}

void SimDaemon::Say(Message report) {
  if (!*alive_) return;
  record_.Said(report);
  if (!registered_) {
    waiting_.push_back(std::move(report));
    return;
  }
  Write(report);
  record_.Written(report);
}

void SimDaemon::Write(const Message& report) {
  if (on_report) on_report(report);
  Later(kControlDelay, [this, stream = stream_, report] {
    if (stream == stream_ && standing_) coordinator_.Say(session_, report);
  });
}

void SimDaemon::Beat(uint64_t stream) {
  if (stream != stream_ || !registered_) return;
  Message beat;
  beat.mutable_heartbeat();
  Write(beat);
  Later(absl::Milliseconds(250), [this, stream] { Beat(stream); });
}

}  // namespace gg
