// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/peer_probe.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "proto/codec/link_notes.h"
#include "proto/codec/view_codec.h"
#include "worker/daemon/peer_reach.h"
#include "worker/transport/grpc/measure_path.h"
#include "worker/transport/grpc/tcp_path.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr absl::Duration kMinLinkTestTime = absl::Milliseconds(1500);
constexpr absl::Duration kMaxLinkTestTime = absl::Seconds(4);

// Adds a note to the reach that took longest, if that is a long link to another machine.
void MeasureLongest(std::vector<v1::Reach>& reaches, const Tls* tls, absl::Duration time_left,
                    absl::FunctionRef<bool()> is_cancelled) {
  const auto delay = [](const v1::Reach& reach) {
    return absl::Seconds(reach.mtu_bytes() > 0 ? reach.seconds() : 0);
  };
  const auto longest = std::ranges::max_element(reaches, {}, delay);
  if (longest == reaches.end() || delay(*longest) < kLongRoundTrip || time_left < kMinLinkTestTime)
    return;
  // The detail is the IP address that has answered, so no name is looked up.
  const absl::StatusOr<GrpcAddress> address = ParseGrpcAddress("grpc:" + longest->detail());
  if (!address.ok()) return;
  const absl::StatusOr<std::vector<DialTarget>> targets = ResolveTargets(*address, "");
  if (!targets.ok()) return;
  const std::optional<PathReport> report =
      MeasurePath(targets->front(), tls, std::min(time_left, kMaxLinkTestTime), is_cancelled);
  if (report.has_value()) absl::StrAppend(longest->mutable_detail(), kLinkNote, report->Text());
}

}  // namespace

PeerProbe::PeerProbe(std::string own_address, std::shared_ptr<const Tls> tls, Send send,
                     std::function<bool()> may_measure)
    : own_address_(std::move(own_address)),
      tls_(std::move(tls)),
      send_(std::move(send)),
      may_measure_(std::move(may_measure)),
      thread_([this] { Run(); }) {}

PeerProbe::~PeerProbe() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  thread_.join();
}

void PeerProbe::Take(v1::Probe order) {
  MutexLock lock(&monitor_.mu);
  next_ = Order{std::move(order), absl::Now()};
  monitor_.changed.NotifyAll();
}

void PeerProbe::Run() {
  while (true) {
    Order order;
    {
      MutexLock lock(&monitor_.mu);
      RealClock().Await(
          monitor_,
          [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_ || next_.has_value(); },
          absl::InfiniteFuture());
      if (ending_) return;
      order = *std::exchange(next_, std::nullopt);
    }
    Answer(order);
  }
}

void PeerProbe::Answer(const Order& order) {
  const auto interrupted = [this] {
    MutexLock lock(&monitor_.mu);
    return ending_ || next_.has_value();
  };
  const double seconds = std::clamp(order.probe.patience_seconds(), 0.0, 30.0);
  // The coordinator waits for two seconds more than it allows a connection.
  const absl::Time due = RealClock().Now() + absl::Seconds(seconds + 1);
  std::vector<v1::Reach> reaches =
      TryPeers({order.probe.addresses().begin(), order.probe.addresses().end()}, own_address_,
               tls_.get(), absl::Seconds(seconds), interrupted);
  if (may_measure_()) {
    MeasureLongest(reaches, tls_.get(), due - RealClock().Now(),
                   [&] { return interrupted() || !may_measure_(); });
  }
  if (interrupted()) return;
  v1::WorkerMessage message;
  v1::Probed* const probed = message.mutable_probed();
  probed->set_number(order.probe.number());
  *probed->mutable_peers() = order.probe.peers();
  probed->mutable_reaches()->Add(reaches.begin(), reaches.end());
  *probed->mutable_received() = ToProto(order.received);
  *probed->mutable_answered() = ToProto(absl::Now());
  if (tls_ != nullptr) {
    const Certificate own = tls_->own();
    v1::Identity* const identity = probed->mutable_identity();
    identity->set_name(own.name);
    *identity->mutable_valid_from() = ToProto(own.not_before);
    *identity->mutable_valid_until() = ToProto(own.not_after);
  }
  send_(std::move(message));
}

}  // namespace gg
