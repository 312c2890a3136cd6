// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/link_probe.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "core/little_endian.h"

namespace gg {
// Named, because LinkProbe::State has members of these types.
namespace link_probe {

// The messages of one probe. Each but the halves is one little-endian word.
enum class ProbePart : uint32_t {
  kMarker = 16,  // the bytes of each half; 0 = no body
  kFirstHalf,
  kSecondHalf,
  kAck,     // the receiver's clock at the marker, in nanoseconds
  kReport,  // the nanoseconds that a half took
};

// Above the steps, which expire, and above the numbers of RoundNotes and Mailbox.
Tag ProbeTag(uint64_t number, ProbePart part) {
  return {Channel::kExchange, (uint64_t{3} << 61) + number, static_cast<uint32_t>(part)};
}

// Markers that the receiver expects at a time. The sender stops after so many without an answer.
constexpr uint64_t kProbeWindow = 8;

// What the two directions share. `mu` also guards their members, and is held while they call the
// group, so that no call follows the reset of `group`. A Done never runs inside such a call.
struct ProbePort {
  using Word = std::array<uint8_t, sizeof(uint64_t)>;

  void SendWord(Rank to, Tag tag, uint64_t value) const {
    const auto word = std::make_shared<Word>();
    uint8_t* at = word->data();
    PutLittleEndian(at, value, sizeof(value));
    group->Send(to, tag, *word, [word](const absl::Status&) {});
  }

  // `done` runs with `mu` held, unless the port has closed.
  template <class F>
  void Recv(Rank from, Tag tag, Bytes into, F done) {
    group->Recv(from, tag, into,
                [port = self.lock(), done = std::move(done)](const absl::Status& status) {
                  MutexLock lock(&port->mu);
                  if (port->group != nullptr) done(status);
                });
  }

  template <class F>
  void RecvWord(Rank from, Tag tag, F done) {
    const auto word = std::make_shared<Word>();
    Recv(from, tag, absl::MakeSpan(*word),
         [word, done = std::move(done)](const absl::Status& status) {
           const uint8_t* at = word->data();
           done(status, status.ok() ? TakeLittleEndian(at, sizeof(uint64_t)) : 0);
         });
  }

  PeerGroup* group;  // null: closed
  Clock& clock;
  std::weak_ptr<ProbePort> self = {};  // keeps the whole state alive
  Mutex mu = {};
};

constexpr size_t kMinProbeHalf = size_t{64} << 10;
constexpr size_t kMaxProbeHalf = size_t{2} << 20;

class ProbeReceiver {
 public:
  ProbeReceiver(ProbePort& port, Rank from) : port_(port), from_(from) {}

  void Listen() {
    for (uint64_t number = next_; number < next_ + kProbeWindow; ++number) {
      if (!expected_.insert(number).second) continue;
      port_.RecvWord(from_, ProbeTag(number, ProbePart::kMarker),
                     [this, number](const absl::Status& status, uint64_t half) {
                       expected_.erase(number);
                       // After a broken connection, the next Poll listens again.
                       if (number < next_ || (!status.ok() && !absl::IsDataLoss(status))) return;
                       OnMarker(number, status.ok() && half <= kMaxProbeHalf, half);
                     });
    }
  }

  Rank from() const { return from_; }

 private:
  struct Body {
    std::vector<uint8_t> sink;  // lent while `pending`
    uint64_t number = 0;
    int pending = 0;  // halves
    bool valid = false;
    absl::Time marker_at, first_at;
  };
  static constexpr std::array kHalves = {ProbePart::kFirstHalf, ProbePart::kSecondHalf};

  void OnMarker(uint64_t number, bool valid, size_t half) {
    const absl::Time now = port_.clock.Now();
    for (; next_ < number; ++next_) {
      port_.group->CancelRecv(from_, ProbeTag(next_, ProbePart::kMarker));
      DiscardBody(next_);
    }
    ++next_;
    if (valid) {
      port_.SendWord(from_, ProbeTag(number, ProbePart::kAck),
                     static_cast<uint64_t>(absl::ToUnixNanos(now)));
      if (half > 0) ExpectBody(number, half, now);
    } else {
      DiscardBody(number);
    }
    Listen();
  }

  // A Recv of the wrong size drops a message, which would otherwise wait in the transport.
  void DiscardBody(uint64_t number) {
    for (const ProbePart part : kHalves) {
      port_.group->Recv(from_, ProbeTag(number, part), {}, [](const absl::Status&) {});
    }
  }

  void ExpectBody(uint64_t number, size_t half, absl::Time now) {
    if (body_->pending > 0) {
      for (const ProbePart part : kHalves) {
        port_.group->CancelRecv(from_, ProbeTag(body_->number, part));
      }
      body_ = std::make_shared<Body>();
    }
    if (body_->sink.size() < 2 * half) body_->sink = std::vector<uint8_t>(2 * half);
    body_->number = number;
    body_->pending = 2;
    body_->valid = true;
    body_->marker_at = now;
    for (size_t i = 0; i < kHalves.size(); ++i) {
      port_.Recv(from_, ProbeTag(number, kHalves[i]),
                 absl::MakeSpan(body_->sink).subspan(i * half, half),
                 [this, body = body_](const absl::Status& status) { OnHalf(*body, status); });
    }
  }

  void OnHalf(Body& body, const absl::Status& status) {
    const absl::Time now = port_.clock.Now();
    body.valid = body.valid && status.ok();
    if (--body.pending > 0) {
      body.first_at = now;
    } else if (body.valid) {
      // The second half alone looks too fast if this thread was late for the first.
      const absl::Duration took = std::max(now - body.first_at, (now - body.marker_at) / 2);
      port_.SendWord(from_, ProbeTag(body.number, ProbePart::kReport),
                     static_cast<uint64_t>(absl::ToInt64Nanoseconds(took)));
    }
  }

  ProbePort& port_;
  const Rank from_;
  uint64_t next_ = 0;
  std::set<uint64_t> expected_;  // markers whose Recv is pending
  std::shared_ptr<Body> body_ = std::make_shared<Body>();
};

// Rate and round trip from the recent measurements.
class ProbeHistory {
 public:
  // Each delay includes the offset between the two clocks, which cancels in their sum.
  void AddDelays(absl::Time now, absl::Duration out, absl::Duration back) {
    delays_.push_back({now, out, back});
    while (delays_.size() > kMinDelays && now - delays_.front().at > kDelayAge) delays_.pop_front();
    if (delays_.size() == 1) return;  // the first marker may have waited for the connection
    // By direction, so that the two queues need not be empty at the same time.
    for (const Delays& each : delays_) {
      out = std::min(out, each.out);
      back = std::min(back, each.back);
    }
    estimate_.round_trip_seconds =
        absl::ToDoubleSeconds(std::max(out + back, absl::Microseconds(1)));
  }

  // The second highest: other traffic lowers many measurements, and a late thread raises a few.
  void AddRate(double bytes_per_second) {
    rates_.push_back(bytes_per_second);
    if (rates_.size() > kRates) rates_.pop_front();
    std::vector<double> sorted(rates_.begin(), rates_.end());
    std::sort(sorted.begin(), sorted.end(), std::greater<>());
    estimate_.bytes_per_second = sorted[settled() ? 1 : 0];
  }

  void ForgetRates() { rates_.clear(); }

  bool settled() const { return rates_.size() >= 3; }
  const LinkEstimate& estimate() const { return estimate_; }

 private:
  struct Delays {
    absl::Time at;
    absl::Duration out, back;
  };
  static constexpr size_t kRates = 5;
  static constexpr size_t kMinDelays = 6;
  static constexpr absl::Duration kDelayAge = absl::Seconds(3);

  std::deque<Delays> delays_;
  std::deque<double> rates_;
  LinkEstimate estimate_;
};

class ProbeSender {
 public:
  ProbeSender(ProbePort& port, Rank to, size_t model_bytes)
      : port_(port),
        to_(to),
        half_(std::clamp(model_bytes / 16, kMinProbeHalf, 4 * kMinProbeHalf)) {}

  void Poll(bool wanted) {
    wanted_ = wanted;
    const absl::Time now = port_.clock.Now();
    if (!wanted || now - started_at_ < (answered_ ? kMarkerInterval : kTimeout)) return;
    // After a timeout the last body may still be queued, or the peer may not know probes.
    Start(answered_ && now >= body_due_, /*follow_up=*/true);
  }

  // On an idle link, the round trip comes first: answers queue behind the next rank's own bodies.
  void DelayBodies() { bodies_from_ = next_ + kIdleMarkers; }

  Rank to() const { return to_; }
  bool settled() const { return !is_starting_ && history_.settled() && answered_; }
  const LinkEstimate& estimate() const { return history_.estimate(); }

 private:
  static constexpr absl::Duration kTimeout = absl::Seconds(2);
  static constexpr absl::Duration kMarkerInterval = absl::Milliseconds(200);
  static constexpr uint64_t kIdleMarkers = 2;  // the first may wait for the connection
  // A half should take twice as long as a shaper's burst lasts, which is commonly one 250 Hz tick.
  static constexpr absl::Duration kBurst = absl::Milliseconds(4);
  static constexpr double kLinkShare = 0.02;
  static constexpr absl::Duration kBodyInterval = absl::Milliseconds(800);
  // While measurements and estimate differ by kSurprise, bodies may use the share of the next kCredit.
  static constexpr double kSurprise = 1.5;
  static constexpr absl::Duration kCredit = absl::Seconds(3);
  // A half that takes this long, at a rate this many times too low, outdates the earlier ones. To outvote them would
  // take so long that the queue would pass for latency. If it was a hiccup, the next body corrects it.
  static constexpr absl::Duration kCollapseTime = absl::Milliseconds(250);
  static constexpr double kCollapse = 10;
  static constexpr double kSlowStartGain = 1.25;  // Of a body's rate over the estimate.

  void Start(bool needs_body, bool follow_up) {
    if (next_ >= acknowledged_ + kProbeWindow) return;
    const uint64_t number = next_++;
    const bool with_body = needs_body && number >= bodies_from_;
    const size_t half = with_body ? half_ : 0;
    if (zeros_->size() < half) zeros_ = std::make_shared<const std::vector<uint8_t>>(half);
    answered_ = false;
    follow_up_ = follow_up;
    started_at_ = port_.clock.Now();
    port_.SendWord(to_, ProbeTag(number, ProbePart::kMarker), half);
    port_.RecvWord(to_, ProbeTag(number, ProbePart::kAck),
                   [this, number, with_body, needs_body, sent_at = started_at_](
                       const absl::Status& status, uint64_t at) {
                     if (!status.ok()) return;
                     const absl::Time now = port_.clock.Now();
                     const absl::Time there = absl::FromUnixNanos(static_cast<int64_t>(at));
                     history_.AddDelays(now, there - sent_at, now - there);
                     acknowledged_ = std::max(acknowledged_, number + 1);
                     if (!with_body) OnAnswered(number, needs_body);
                   });
    if (!with_body) return;
    for (const ProbePart part : {ProbePart::kFirstHalf, ProbePart::kSecondHalf}) {
      port_.group->Send(to_, ProbeTag(number, part), ConstBytes(zeros_->data(), half),
                        [lent = zeros_](const absl::Status&) {});
    }
    port_.RecvWord(to_, ProbeTag(number, ProbePart::kReport),
                   [this, number, half](const absl::Status& status, uint64_t nanoseconds) {
                     if (!status.ok()) return;
                     OnReport(half, absl::Nanoseconds(std::max<uint64_t>(nanoseconds, 1)));
                     OnAnswered(number, is_starting_ || !history_.settled());
                   });
  }

  void OnReport(size_t half, absl::Duration took) {
    const auto bytes = static_cast<double>(half);
    const double rate = bytes / absl::ToDoubleSeconds(took);
    // A shorter one may have fitted into the burst.
    const bool valid = took >= kBurst || half == kMaxProbeHalf;
    const double expected = estimate().bytes_per_second;
    const bool collapsed = took > kCollapseTime && rate * kCollapse < expected;
    if (collapsed) history_.ForgetRates();
    if (valid) history_.AddRate(rate);
    const absl::Duration round_trip = absl::Seconds(estimate().round_trip_seconds);
    const bool is_rising = round_trip > 2 * kBurst && rate > kSlowStartGain * expected;
    is_starting_ &= is_rising || !history_.settled();
    // Only a body that outlasts a round trip makes TCP open its window.
    const absl::Duration span = is_starting_ ? std::max(2 * kBurst, round_trip) : 2 * kBurst;
    const double fitting = std::min(rate * absl::ToDoubleSeconds(span), 4 * bytes);
    half_ = std::clamp(static_cast<size_t>(fitting), kMinProbeHalf, kMaxProbeHalf);

    const double known = collapsed ? expected : estimate().bytes_per_second;
    const absl::Time now = port_.clock.Now();
    // Opening the window is free, since the exchange would have to do that too.
    const double charged = span > 2 * kBurst ? 0 : 2 * bytes;
    paid_until_ =
        std::max(paid_until_, now) + absl::Seconds(charged / std::max(known, rate) / kLinkShare);
    const bool surprising = !valid || rate > known * kSurprise || rate < known / kSurprise;
    body_due_ = surprising ? paid_until_ - kCredit : std::max(paid_until_, now + kBodyInterval);
  }

  void OnAnswered(uint64_t number, bool needs_body) {
    if (number + 1 != next_) return;
    answered_ = true;
    // Poll comes when the exchange has just filled the queues. A second marker finds them shorter.
    if (wanted_ && follow_up_) Start(needs_body, /*follow_up=*/needs_body);
  }

  ProbePort& port_;
  const Rank to_;
  size_t half_;  // of the next body
  std::shared_ptr<const std::vector<uint8_t>> zeros_ = std::make_shared<std::vector<uint8_t>>();
  ProbeHistory history_;
  uint64_t next_ = 0, bodies_from_ = 0;
  uint64_t acknowledged_ = 0;  // one above the highest number
  bool wanted_ = false;
  bool is_starting_ = true;                   // TCP's slow start may still limit the bodies.
  bool answered_ = true, follow_up_ = false;  // of the last probe
  absl::Time started_at_ = absl::InfinitePast();
  absl::Time body_due_ = absl::InfinitePast();
  absl::Time paid_until_ = absl::InfinitePast();  // when the bodies so far are within kLinkShare
};

// The rate at which a count of bytes has grown in the last one to two seconds.
class ThroughputMeter {
 public:
  void Add(absl::Time now, uint64_t bytes) {
    // Only whole messages are counted, so an interval must begin and end with a large one.
    if (bytes < last_ + kLarge) return;
    last_ = bytes;
    if (now - newer_.at >= absl::Seconds(1)) older_ = std::exchange(newer_, {now, bytes});
    const Mark& since = older_.at == absl::InfinitePast() ? newer_ : older_;
    if (now - since.at < absl::Milliseconds(250)) return;
    bytes_per_second_ =
        static_cast<double>(bytes - since.bytes) / absl::ToDoubleSeconds(now - since.at);
  }
  double bytes_per_second() const { return bytes_per_second_; }

 private:
  struct Mark {
    absl::Time at = absl::InfinitePast();
    uint64_t bytes = 0;
  };
  static constexpr uint64_t kLarge = 4096;

  Mark older_, newer_;
  uint64_t last_ = 0;
  double bytes_per_second_ = 0;
};

}  // namespace link_probe

struct LinkProbe::State {
  State(PeerGroup& group, Clock& clock, size_t model_bytes)
      : port{&group, clock},
        receiver(port, (group.self() + group.view().size() - 1) % group.view().size()),
        sender(port, (group.self() + 1) % group.view().size(), model_bytes) {}

  // Without the lock, since DescribePeer waits for the transport's thread.
  bool IsRemote(Rank peer) const {
    const std::string path = port.group->DescribePeer(peer);
    const auto says = [&](const char* local) { return absl::StrContains(path, local); };
    return std::ranges::none_of(std::array{"shared memory", "unix socket", "inproc"}, says);
  }

  link_probe::ProbePort port;
  link_probe::ProbeReceiver receiver;
  link_probe::ProbeSender sender;
  // Of the training thread.
  link_probe::ThroughputMeter received;
  std::optional<bool> next_is_remote;
  bool alone_on_host = false;  // so all that it receives has crossed the link
};

LinkProbe::LinkProbe(PeerGroup& group, Clock& clock, size_t model_bytes)
    : state_(std::make_shared<State>(group, clock, model_bytes)) {
  state_->port.self = std::shared_ptr<link_probe::ProbePort>(state_, &state_->port);
  Poll(false);
}

LinkProbe::~LinkProbe() {
  MutexLock lock(&state_->port.mu);
  state_->port.group = nullptr;
}

void LinkProbe::Measure(absl::Duration timeout, absl::FunctionRef<bool()> stop) {
  constexpr absl::Duration kPoll = absl::Milliseconds(10);
  Clock& clock = state_->port.clock;
  const auto done = [this] {
    MutexLock lock(&state_->port.mu);
    return !*state_->next_is_remote || state_->sender.settled();
  };
  const absl::Time deadline = clock.Now() + timeout;
  {
    MutexLock lock(&state_->port.mu);
    state_->sender.DelayBodies();
  }
  Poll(true);  // each answer starts the next probe
  while (!done() && !stop() && clock.Now() < deadline) {
    Monitor idle;
    MutexLock lock(&idle.mu);
    clock.Await(
        idle, [] { return false; }, clock.Now() + kPoll);
  }
}

void LinkProbe::Poll(bool wanted) {
  State& state = *state_;
  if (wanted && !state.next_is_remote.has_value()) {
    state.next_is_remote = state.IsRemote(state.sender.to());
    state.alone_on_host = *state.next_is_remote && state.IsRemote(state.receiver.from());
  }
  state.received.Add(state.port.clock.Now(), state.port.group->stats().received_bytes);
  MutexLock lock(&state.port.mu);
  state.receiver.Listen();
  state.sender.Poll(wanted && state.next_is_remote.value_or(false));
}

LinkEstimate LinkProbe::estimate() const {
  MutexLock lock(&state_->port.mu);
  LinkEstimate estimate = state_->sender.estimate();
  if (estimate.bytes_per_second == 0) return {};
  if (state_->alone_on_host) {
    estimate.bytes_per_second =
        std::max(estimate.bytes_per_second, state_->received.bytes_per_second());
  }
  return estimate;
}

}  // namespace gg
