// SPDX-License-Identifier: Apache-2.0
#include "bench/coordinator/simulated_worker.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/fail.h"
#include "core/clock.h"
#include "core/rng.h"
#include "proto/version.h"
#include "security/view_ticket.h"
#include "worker/control/control_channel.h"

namespace gg::bench {
namespace {

namespace v1 = gossipgrad::v1;

constexpr int kWorkersPerHost = 8;
constexpr uint64_t kStepsPerEpoch = 100'000;  // no epoch ends during a run
constexpr int kRanksPerTicketCheck = 100;
constexpr size_t kMaxUnpackedViews = 16;

}  // namespace

SimulatedWorker::SimulatedWorker(Crowd* crowd, int index)
    : crowd_(crowd),
      id_(absl::StrCat("gossipgrad-worker-", index)),
      key_(Take(SigningKey::Generate())) {
  on_started_ = [this](bool ok) {
    on_written_(ok);
    stream_->Read(&in_, &on_read_);
  };
  on_read_ = [this](bool ok) { OnRead(ok); };
  on_written_ = [this](bool ok) {
    writing_ = false;
    if (ok) WriteNext();
  };
  on_finished_ = [this](bool) {
    finished_ = true;
    if (!dead()) expelled_ = absl::StrCat(id_, ": its stream ended: ", end_.error_message());
  };
  out_.push_back(Registration(index));
  stream_ = v1::WorkerControl::NewStub(
                MakeControlChannel(crowd->coordinator, crowd->tls.get(), absl::ZeroDuration()))
                ->AsyncConnect(context_.get(), &crowd->queue, &on_started_);
}

// With names and addresses as long, and as hard to compress, as those under the Helm chart.
v1::WorkerMessage SimulatedWorker::Registration(int index) const {
  const int host = index / kWorkersPerHost;
  Rng of_host(1, "host", static_cast<uint64_t>(host));
  Rng own(1, "worker", static_cast<uint64_t>(index));
  const uint64_t boot_high = of_host.NextU64();
  const uint64_t boot_low = of_host.NextU64();
  const uint64_t started = own.NextU64() >> 20;
  v1::WorkerMessage message;
  v1::Register& hello = *message.mutable_register_();
  hello.set_protocol_version(kProtocolVersion);
  hello.set_software_version("simulated");
  hello.set_worker_id(id_);
  hello.set_incarnation(started);
  hello.set_host(absl::StrCat("node-", host));
  hello.set_pid(1);
  // Never dialled.
  hello.set_address(
      absl::StrFormat("grpc:127.%d.%d.%d:7072;unix=gossipgrad-1-%x;shm;host=%016x%016x+%d",
                      host / 256, host % 256, index % kWorkersPerHost + 1, started, boot_high,
                      boot_low, 4026530000 + own.NextU64() % 9999));
  hello.set_transport("grpc");
  hello.set_device("onednn");
  hello.set_cpu_threads(8);
  hello.set_rdma("none: no RDMA device");
  hello.set_awaits_ready(true);
  if (crowd_->tls != nullptr) hello.set_public_key(key_.public_key());
  return message;
}

void SimulatedWorker::Kill() {
  killed_ = true;
  context_->TryCancel();
}

void SimulatedWorker::Advance(absl::Time now) {
  if (finished_ && !writing_) {
    stream_ = nullptr;   // it lives in the context's memory
    context_ = nullptr;  // the last owner of the connection
  }
  if (dead() || ending_ || !registered()) return;
  if (now >= next_step_) {
    next_step_ = now + kStepTime;
    Step();
  }
  if (now >= pacer_.due()) {
    out_.push_back(pacer_.Beat(now));
    WriteNext();
  }
}

void SimulatedWorker::OnRead(bool ok) {
  if (!ok) {
    ending_ = true;
    stream_->Finish(&end_, &on_finished_);
    return;
  }
  if (!dead()) Obey(in_);
  in_ = {};  // frees a view
  stream_->Read(&in_, &on_read_);
}

void SimulatedWorker::Obey(const v1::CoordinatorMessage& order) {
  v1::WorkerMessage answer;
  if (order.has_registered()) {
    lease_seconds_ = order.registered().lease_seconds();
    pacer_.Follow(order.registered());
  } else if (order.has_assign()) {
    job_id_ = order.assign().job_id();
    Enter(order.assign().view(), order.assign().rank());
    v1::Prepared& prepared = *answer.mutable_prepared();
    prepared.set_job_id(job_id_);
    prepared.set_view(view_);
    prepared.set_schedule_fingerprint(1);
    prepared.set_data_fingerprint(2);
    prepared.set_model_fingerprint(3);
    prepared.set_parameter_count(1'000'000);
    prepared.set_steps_per_epoch(kStepsPerEpoch);
    prepared.set_total_steps(kStepsPerEpoch);
    prepared.set_transport("grpc");
    Say(std::move(answer));
  } else if (order.has_begin()) {
    next_step_ = RealClock().Now() + kStepTime;
    answer.mutable_origin()->set_job_id(job_id_);
    answer.mutable_origin()->set_view(view_);
    Say(std::move(answer));
  } else if (order.has_new_view()) {
    Enter(order.new_view().view(), order.new_view().rank());
  } else if (order.has_probe()) {
    *answer.mutable_probed()->mutable_peers() = order.probe().peers();
    for (int i = 0; i < order.probe().peers_size(); ++i)
      answer.mutable_probed()->add_reaches()->set_outcome(v1::REACH_OUTCOME_CONNECTED);
    Say(std::move(answer));
  } else if (order.has_stop()) {
    expelled_ = absl::StrCat(id_, ": told to stop: ", order.stop().reason());
  }
}

void SimulatedWorker::Enter(const v1::View& view, int rank) {
  const WireMembers& members = MembersOf(view);
  if (rank < 0 || rank >= members.size() || members.Get(rank).worker_id() != id_) {
    Fail(absl::StrCat(id_, " does not have rank ", rank, " in view ", view.number()));
  }
  if (crowd_->tls != nullptr && view.key().size() != kPairKeyBytes * members.size()) {
    const Greeting greeting{job_id_, view.number(), rank, 0, id_, members.Get(rank).identity()};
    const bool valid =
        rank % kRanksPerTicketCheck != 0
            ? view.ticket().size() == kSignatureBytes
            : IsTicketToken(view.issuer(), greeting,
                            MakeTicketToken({key_, view.ticket(), view.issuer()}, greeting));
    if (!valid) Fail(absl::StrCat(id_, " got no valid keys for view ", view.number()));
  }
  view_ = view.number();
  view_size_ = members.size();
  view_bytes_ = in_.ByteSizeLong();
  ++views_;
}

const WireMembers& SimulatedWorker::MembersOf(const v1::View& view) {
  if (view.packed().empty()) return view.members();
  for (const Crowd::Unpacked& known : crowd_->unpacked) {
    if (known.base != members_ || known.packed != view.packed()) continue;
    members_ = known.members;
    return members_->members;
  }
  auto members = std::make_shared<const MemberList>(
      Take(UnpackMembers(members_ == nullptr ? MemberList() : *members_, view.packed())));
  crowd_->unpacked.push_front({members_, view.packed(), members});
  if (crowd_->unpacked.size() > kMaxUnpackedViews) crowd_->unpacked.pop_back();
  members_ = std::move(members);
  return members_->members;
}

void SimulatedWorker::Step() {
  ++step_;
  for (const std::string& partner : std::exchange(missed_, {})) {
    v1::WorkerMessage message;
    v1::Incident& incident = *message.mutable_incident();
    incident.set_job_id(job_id_);
    incident.set_view(view_);
    incident.set_step(step_);
    incident.set_partner(partner);
    incident.set_reason("lost");
    incident.set_detail("connection refused");
    Say(std::move(message));
  }
  const double seconds = absl::ToDoubleSeconds(kStepTime);
  v1::WorkerMessage message;
  v1::Progress& progress = *message.mutable_progress();
  progress.set_job_id(job_id_);
  progress.set_view(view_);
  progress.set_step(step_);
  progress.set_epoch(static_cast<double>(step_) / kStepsPerEpoch);
  progress.set_loss(1 + 1 / static_cast<double>(step_));
  progress.set_learning_rate(0.1);
  progress.set_samples_per_second(64 / seconds);
  progress.set_comm_wait_ratio(0.02);
  progress.set_ring_wait_ratio(0.01);
  progress.set_partner_distance(0.1);
  progress.set_step_seconds(0.98 * seconds);
  progress.set_step_data_seconds(0.01 * seconds);
  progress.set_step_wait_seconds(0.02 * seconds);
  progress.set_measured_steps(1);
  progress.set_ring_bytes_per_step(50'000);
  progress.mutable_pairing()->set_seed(1);
  progress.mutable_pairing()->set_workers(static_cast<uint32_t>(view_size_));
  progress.mutable_pairing()->set_last_step(step_ - 1);
  Say(std::move(message));
}

void SimulatedWorker::Say(v1::WorkerMessage message) {
  for (v1::WorkerMessage& due : pacer_.Say(std::move(message))) out_.push_back(std::move(due));
  WriteNext();
}

void SimulatedWorker::WriteNext() {
  if (writing_ || ending_ || dead() || out_.empty()) return;
  writing_ = true;
  ++sent_messages_;
  stream_->Write(out_.front(), &on_written_);  // serialises it at once
  out_.pop_front();
}

}  // namespace gg::bench
