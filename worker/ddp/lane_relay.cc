// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/lane_relay.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <functional>
#include <list>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/little_endian.h"
#include "core/status.h"
#include "core/utf8.h"
#include "platform/pause.h"
#include "worker/ddp/lane.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

constexpr uint64_t kMaxLanes = 4096;
constexpr uint64_t kWatcherLane = 0xFFFFFFFF;
constexpr size_t kMaxReasonBytes = 2000;
constexpr int kLanePollMs = 100;
constexpr absl::Duration kDeliveryPoll = absl::Milliseconds(5);
// After a break, the transport takes a peer for lost until that has connected again.
constexpr absl::Duration kReconnectTime = absl::Seconds(15);

class ThreadedLaneRelay final : public LaneRelay {
 public:
  ThreadedLaneRelay(PeerGroup& group, const Options& options) : group_(group), options_(options) {}

  ~ThreadedLaneRelay() override {
    is_stopping_ = true;
    records_.Wake();
    if (thread_.joinable()) thread_.join();
  }

  absl::Status Start() {
    sockaddr_un name{.sun_family = AF_UNIX, .sun_path = {}};
    auto* const generic = reinterpret_cast<sockaddr*>(&name);
    socklen_t length = sizeof(name);
    // Without a name, the kernel chooses a free abstract one.
    if (records_.descriptor() < 0 || listener_.get() < 0 ||
        bind(listener_.get(), generic, sizeof(sa_family_t)) != 0 ||
        listen(listener_.get(), SOMAXCONN) != 0 ||
        getsockname(listener_.get(), generic, &length) != 0) {
      return absl::ResourceExhaustedError(
          absl::StrCat("cannot listen for lanes: ", std::strerror(errno)));
    }
    address_ = name.sun_path + 1;
    for (Rank rank = 0; rank < view_.size(); ++rank) {
      if (rank == group_.self()) continue;
      peers_[rank].active = started_;
      records_.Listen(rank);
    }
    TellAll(Kind::kHello);
    thread_ = std::thread([this] { Run(); });
    return absl::OkStatus();
  }

  const std::string& address() const override { return address_; }

  std::map<Rank, PeerStats> TakeTraffic() override {
    MutexLock lock(&mu_);
    return std::exchange(traffic_, {});
  }

  void Finish() override {
    is_finished_ = true;
    records_.Wake();
  }

  absl::Status AwaitDelivery(absl::FunctionRef<absl::Status()> may_continue) override {
    for (; !is_delivered_; PauseFor(kDeliveryPoll)) GG_RETURN_IF_ERROR(may_continue());
    return absl::OkStatus();
  }

 private:
  using Kind = LaneRecord::Kind;

  struct Peer {
    absl::Time active;  // When a record has last come from it, or left for it.
    absl::Time listen_again = absl::InfiniteFuture();
    uint64_t receipts_due = 0;
    bool has_spoken = false;
    bool needs_receipt = true;  // Records have left for it since the last kLeaving.
    bool has_data = false;      // It was sent a payload.
    bool is_leaving = false;
    bool is_gone = false;  // It has left in good order.
  };
  // A connection that is no lane: a watcher, or one whose number is still to come.
  struct Caller {
    Descriptor socket;
    std::array<uint8_t, 4> number = {};
    size_t filled = 0;
  };

  void Run() {
    for (bool is_last = false; !is_last;) {
      // The turn that follows a flag reads all that the program had written before it.
      is_last = is_stopping_;
      const bool is_finished = is_finished_;
      const bool has_news = is_last || is_finished != std::exchange(knows_finish_, is_finished);
      Serve(has_news ? 0 : kLanePollMs);
      if (reason_.empty() && !is_last) CheckPeers();
      if (reason_.empty() && is_finished) Leave();
      if (!reason_.empty()) CloseAll();
    }
  }

  void Serve(int timeout_ms) {
    std::vector<pollfd> polled = {{listener_.get(), POLLIN, 0}, {records_.descriptor(), POLLIN, 0}};
    std::vector<Lane*> connected;
    for (auto& [number, lane] : lanes_) {
      if (lane.socket() < 0) continue;
      connected.push_back(&lane);
      polled.push_back(
          {lane.socket(), static_cast<int16_t>(POLLIN | (lane.wants_to_write() ? POLLOUT : 0)), 0});
    }
    for (const Caller& caller : callers_) polled.push_back({caller.socket.get(), POLLIN, 0});
    poll(polled.data(), polled.size(), timeout_ms);
    now_ = RealClock().Now();

    const pollfd* ready = polled.data() + 2;
    for (Lane* const lane : connected) {
      if (((ready++)->revents & ~POLLOUT) != 0) Read(*lane);
    }
    for (Caller& caller : callers_) {
      if ((ready++)->revents != 0) Hear(caller);
    }
    if (polled[0].revents != 0) Accept();
    callers_.remove_if([](const Caller& caller) { return caller.socket.get() < 0; });
    for (LaneRecords::Event& event : records_.TakeEvents()) {
      if (reason_.empty()) OnEvent(std::move(event));
    }
    for (Lane* const lane : connected) lane->Write();
  }

  void Accept() {
    for (int fd;
         (fd = accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0;) {
      Caller caller{Descriptor(fd)};
      ucred process = {};
      socklen_t length = sizeof(process);
      if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &process, &length) == 0 &&
          process.uid == options_.user)
        Hear(callers_.emplace_back(std::move(caller)));
    }
    if (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED) return;
    Break(absl::StrCat(MemberName(view_, group_.self()),
                       " cannot accept a lane: ", std::strerror(errno)));
    listener_.Close();
  }

  void Hear(Caller& caller) {
    const size_t missing = caller.number.size() - caller.filled;
    if (missing == 0) return caller.socket.Close();  // A watcher sends nothing but its end.
    const ssize_t bytes = recv(caller.socket.get(), &caller.number[caller.filled], missing, 0);
    if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (bytes <= 0) return caller.socket.Close();
    caller.filled += static_cast<size_t>(bytes);
    const uint8_t* at = caller.number.data();
    const uint64_t number = TakeLittleEndian(at, sizeof(uint32_t));
    if (caller.filled < caller.number.size() || number == kWatcherLane) return;
    Descriptor socket = std::move(caller.socket);
    if (number >= kMaxLanes) return Break(absl::StrCat("there is no lane ", number));
    Lane& lane = LaneAt(static_cast<uint16_t>(number));
    Read(lane);  // An earlier connection may have ended just now.
    BreakUnless(lane.Connect(std::move(socket)));
    Read(lane);
  }

  Lane& LaneAt(uint16_t number) {
    return lanes_.try_emplace(number, view_, group_.self(), number).first->second;
  }

  void Read(Lane& lane) {
    if (!reason_.empty()) return;
    BreakUnless(lane.Read(now_, [this](Rank to, LaneRecord record) {
      Peer& peer = peers_[to];
      if (peer.is_gone) return;
      peer.needs_receipt = true;
      peer.has_data = true;
      Count(to, record, &PeerStats::sent_messages, &PeerStats::sent_bytes);
      records_.Send(to, std::move(record));
    }));
  }

  void Count(Rank peer, const LaneRecord& record, uint64_t PeerStats::*messages,
             uint64_t PeerStats::*bytes) {
    MutexLock lock(&mu_);
    traffic_[peer].*messages += record.header().is_first ? 1 : 0;
    traffic_[peer].*bytes += record.body().size();
  }

  void OnEvent(LaneRecords::Event event) {
    Peer& peer = peers_[event.peer];
    if (event.status.ok()) {
      peer.active = now_;
      if (!event.is_send) OnRecord(event.peer, std::move(event.record));
    } else if (peer.is_leaving && absl::IsUnavailable(event.status)) {
      peer.is_gone |= !event.is_send;  // Its last records may come after a Send has failed.
    } else if (!event.is_send && !peer.has_spoken && options_.generation > 1 &&
               absl::IsUnavailable(event.status) && now_ < started_ + kReconnectTime) {
      peer.listen_again = now_ + absl::Milliseconds(kLanePollMs);
    } else {
      Break(absl::StrCat("lost ", MemberName(view_, event.peer), ": ", event.status.message()));
    }
  }

  void OnRecord(Rank from, LaneRecord record) {
    Peer& peer = peers_[from];
    peer.has_spoken = true;
    const LaneRecord::Header header = record.header();
    switch (header.kind) {
      case Kind::kHello:
        return;
      case Kind::kData:
        Count(from, record, &PeerStats::received_messages, &PeerStats::received_bytes);
        return BreakUnless(LaneAt(header.lane).Receive(from, std::move(record)));
      case Kind::kBreak:
        return Break(std::string(record.body().begin(), record.body().end()));
      case Kind::kLeaving:
        peer.is_leaving = true;
        return records_.Send(from, {Kind::kReceived, ""});
      case Kind::kReceived:
        --peer.receipts_due;
        return;
      case Kind::kClosed:
        peer.is_gone = true;
        return;
    }
  }

  void CheckPeers() {
    for (auto& [rank, peer] : peers_) {
      if (now_ < peer.listen_again) continue;
      peer.listen_again = absl::InfiniteFuture();
      records_.Listen(rank);
    }
    for (const auto& [number, lane] : lanes_)
      lane.ForEachMissing([this](Rank rank, absl::Time since) { CheckAwaited(rank, since); });
  }

  void CheckAwaited(Rank rank, absl::Time since) {
    const Peer& peer = peers_[rank];
    if (peer.is_gone)
      return Break(absl::StrCat("lost ", MemberName(view_, rank), ": its program has ended"));
    // The transfers of other members may fill this machine's link.
    if (now_ - std::max(since, peer.active) >= options_.timeout &&
        group_.OwnSilence(Channel::kCollective) >= options_.timeout) {
      Break(absl::StrCat("nothing from ", MemberName(view_, rank), " for ",
                         absl::FormatDuration(options_.timeout)));
    }
  }

  // A Send ends when the transport has its bytes, so only a receipt shows that they have arrived.
  void Leave() {
    bool is_delivered =
        std::ranges::all_of(lanes_, [](const auto& lane) { return !lane.second.is_waiting(); });
    for (auto& [rank, peer] : peers_) {
      // A peer that has gone still needs to know that this one leaves in good order.
      if (std::exchange(peer.needs_receipt, false)) {
        ++peer.receipts_due;
        peer.active = now_;
        records_.Send(rank, {Kind::kLeaving, ""});
      }
      if (peer.is_gone || peer.receipts_due == 0 || !(peer.has_spoken || peer.has_data)) continue;
      is_delivered = false;
      CheckAwaited(rank, started_);
    }
    const bool is_closed = callers_.empty() && std::ranges::all_of(lanes_, [](const auto& lane) {
                             return lane.second.socket() < 0;
                           });
    if (is_closed && !std::exchange(has_closed_, true)) TellAll(Kind::kClosed);
    is_delivered_ = is_delivered;
  }

  void TellAll(Kind kind, absl::string_view text = "") {
    for (const auto& [rank, peer] : peers_) records_.Send(rank, {kind, text});
  }

  void BreakUnless(const absl::Status& status) {
    if (!status.ok()) Break(std::string(status.message()));
  }

  // Each member passes the reason on, because the first one may not reach all.
  void Break(const std::string& reason) {
    if (!reason_.empty()) return;
    reason_ = ValidUtf8(reason.substr(0, kMaxReasonBytes));
    records_.DropQueued();
    TellAll(Kind::kBreak, reason_);
  }

  // The watchers come first, so that a process which finds its lane closed can read why.
  void CloseAll() {
    callers_.remove_if([this](const Caller& caller) {
      if (caller.filled < caller.number.size()) return false;
      send(caller.socket.get(), reason_.data(), reason_.size(), MSG_NOSIGNAL);
      return true;
    });
    lanes_.clear();
    is_delivered_ = true;
  }

  PeerGroup& group_;
  const View& view_ = group_.view();
  const Options options_;
  const absl::Time started_ = RealClock().Now();
  std::string address_;

  std::atomic<bool> is_finished_ = false;
  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> is_delivered_ = false;
  Mutex mu_;
  std::map<Rank, PeerStats> traffic_ ABSL_GUARDED_BY(mu_);

  // These belong to the thread once it runs.
  LaneRecords records_{group_, options_.generation};
  Descriptor listener_{socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)};
  std::list<Caller> callers_;
  std::map<uint16_t, Lane> lanes_;
  std::map<Rank, Peer> peers_;
  absl::Time now_;
  std::string reason_;  // Empty until the relay breaks.
  bool knows_finish_ = false;
  bool has_closed_ = false;
  std::thread thread_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<LaneRelay>> LaneRelay::Listen(PeerGroup& group,
                                                             const Options& options) {
  auto relay = std::make_unique<ThreadedLaneRelay>(group, options);
  GG_RETURN_IF_ERROR(relay->Start());
  return relay;
}

}  // namespace gg
