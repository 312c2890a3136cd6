// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/peer_reach.h"

#include <grpcpp/create_channel.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/descriptor.h"
#include "platform/aside.h"
#include "platform/host.h"
#include "platform/network.h"
#include "worker/transport/grpc/address.h"
#include "worker/transport/grpc/socket.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using DialTargets = absl::StatusOr<std::vector<DialTarget>>;

// Between two looks at what else there is to do.
constexpr absl::Duration kSlice = absl::Milliseconds(100);
constexpr absl::Duration kSliceBesides = absl::Milliseconds(10);  // for names and certificates
constexpr absl::Duration kGreetingSlice = absl::Milliseconds(2);

// "" of a Unix socket.
std::string HostOf(const DialTarget& target) {
  std::array<char, NI_MAXHOST> host{};
  if (target.address.ss_family == AF_UNIX ||
      getnameinfo(reinterpret_cast<const sockaddr*>(&target.address), target.length, host.data(),
                  host.size(), nullptr, 0, NI_NUMERICHOST) != 0) {
    return "";
  }
  return host.data();
}

v1::ReachOutcome OutcomeOf(int error) {
  switch (error) {
    case 0:
      return v1::REACH_OUTCOME_CONNECTED;
    case ECONNREFUSED:
      return v1::REACH_OUTCOME_REFUSED;
    case ETIMEDOUT:
      return v1::REACH_OUTCOME_TIMED_OUT;
    case ENETUNREACH:
    case EHOSTUNREACH:
    case ENETDOWN:
    case EACCES:  // a route of kind prohibit, or a firewall of this machine
    case EPERM:
    case EINVAL:  // a route of kind blackhole
      return v1::REACH_OUTCOME_NO_ROUTE;
    default:
      return v1::REACH_OUTCOME_FAILED;
  }
}

// More than a jumbo frame, as the beginning of a message that the server waits for in silence: a TLS
// record, or an HTTP/2 frame of an unknown type.
std::string LargePackets(bool secured) {
  using namespace std::string_literals;
  const std::string head =
      secured ? "\x16\x03\x01\x40\x00"s
              : "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\0\x40\0\xf0\0\0\0\0\0"s;
  return head + std::string(10'000, '\0');
}

// Whether the other machine has acknowledged all that was sent, or has hung up on it.
bool HasArrived(int fd) {
  int unacknowledged = 0;
  pollfd ended{fd, POLLRDHUP, 0};
  return ioctl(fd, SIOCOUTQ, &unacknowledged) != 0 || unacknowledged == 0 || poll(&ended, 1, 0) > 0;
}

// All connections of one call. A peer may have several, of which the first that stands counts.
class Trial {
 public:
  Trial(const std::vector<std::string>& addresses, absl::string_view own_address, const Tls* tls)
      : own_id_(LocalHostId()), tls_(tls), peers_(addresses.size()), reaches_(addresses.size()) {
    if (const auto own = ParseGrpcAddress(own_address); own.ok()) own_port_ = own->port;
    for (size_t i = 0; i < addresses.size(); ++i) {
      absl::StatusOr<GrpcAddress> parsed = ParseGrpcAddress(addresses[i]);
      if (!parsed.ok()) {
        Fail(i, v1::REACH_OUTCOME_FAILED, std::string(parsed.status().message()));
        continue;
      }
      peers_[i] = *std::move(parsed);
      if (IsIpAddress(peers_[i].host)) {
        Dial(i, ResolveTargets(peers_[i], own_id_));
      } else {
        lookups_.emplace_back(i, Aside<DialTargets>([peer = peers_[i], own = own_id_] {
                                return ResolveTargets(peer, own);
                              }));
      }
    }
  }

  ~Trial() {
    for (const Attempt& attempt : attempts_) close(attempt.fd);
  }

  std::vector<v1::Reach> Run(absl::Time deadline, const std::function<bool()>& ending) {
    while ((!lookups_.empty() || !attempts_.empty() || !bursts_.empty() || !greetings_.empty()) &&
           !ending()) {
      const absl::Duration left = deadline - RealClock().Now();
      if (left <= absl::ZeroDuration()) break;
      TakeNames();
      const bool looks_around = !lookups_.empty() || !bursts_.empty() || !greetings_.empty();
      Poll(std::min(left, looks_around ? kSliceBesides : kSlice));
      TakeBursts();
      TakeGreetings();
    }
    for (const auto& [peer, lookup] : lookups_) {
      Fail(peer, v1::REACH_OUTCOME_UNKNOWN_NAME,
           absl::StrCat("'", peers_[peer].host, "': no name service answered in time"));
    }
    for (const Attempt& attempt : attempts_) {
      Fail(attempt.peer, v1::REACH_OUTCOME_TIMED_OUT, attempt.text);
    }
    for (const Burst& burst : bursts_)
      Fail(burst.attempt.peer, v1::REACH_OUTCOME_MTU, burst.attempt.text);
    for (const Greeting& greeting : greetings_) {
      Fail(greeting.peer, v1::REACH_OUTCOME_TIMED_OUT,
           absl::StrCat(greeting.reach.detail(), ": it does not show its certificate"));
    }
    return std::move(reaches_);
  }

 private:
  struct Attempt {
    size_t peer = 0;
    std::string host;       // its IP address; "" = a Unix socket
    std::string uri;        // for gRPC; "" = a Unix socket
    std::string text = "";  // for people
    int fd = -1;
    absl::Time began;
  };
  // A connection that stands, and on which large packets are under way.
  struct Burst {
    Attempt attempt;
    Descriptor socket;
    v1::Reach reach;  // if all is well
  };

  // A peer that is there, and to which certificates are shown now.
  struct Greeting {
    size_t peer = 0;
    v1::Reach reach;  // if all is well
    std::shared_ptr<grpc::Channel> channel;
  };

  void TakeNames() {
    std::erase_if(lookups_, [this](const auto& lookup) {
      const std::optional<DialTargets> targets = lookup.second.Wait(absl::InfinitePast());
      if (targets.has_value()) Dial(lookup.first, *targets);
      return targets.has_value();
    });
  }

  void Dial(size_t peer, const DialTargets& targets) {
    if (!targets.ok()) {
      return Fail(peer, v1::REACH_OUTCOME_UNKNOWN_NAME, std::string(targets.status().message()));
    }
    for (const DialTarget& target : *targets) {
      Attempt attempt{
          .peer = peer, .host = HostOf(target), .uri = target.uri, .began = RealClock().Now()};
      attempt.text =
          attempt.host.empty() ? target.text : JoinHostPort(attempt.host, peers_[peer].port);
      attempt.fd = socket(target.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
      const int error =
          attempt.fd >= 0 && connect(attempt.fd, reinterpret_cast<const sockaddr*>(&target.address),
                                     target.length) == 0
              ? 0
              : errno;
      if (error == EINPROGRESS) {
        attempts_.push_back(std::move(attempt));
      } else {
        Settle(attempt, error);
      }
    }
  }

  void Poll(absl::Duration patience) {
    std::vector<pollfd> waiting;
    for (const Attempt& attempt : attempts_) waiting.push_back({attempt.fd, POLLOUT, 0});
    poll(waiting.data(), waiting.size(),
         static_cast<int>(absl::ToInt64Milliseconds(absl::Ceil(patience, absl::Milliseconds(1)))));
    std::vector<Attempt> open;
    for (size_t i = 0; i < waiting.size(); ++i) {
      if (waiting[i].revents == 0) {
        open.push_back(std::move(attempts_[i]));
        continue;
      }
      int error = 0;
      socklen_t size = sizeof error;
      getsockopt(attempts_[i].fd, SOL_SOCKET, SO_ERROR, &error, &size);
      Settle(attempts_[i], error);
    }
    attempts_ = std::move(open);
  }

  // The system has said what came of it.
  void Settle(const Attempt& attempt, int error) {
    const absl::Duration took = RealClock().Now() - attempt.began;
    // The transport goes on to the next way then, and so do we.
    const bool stranger =
        error == 0 && tls_ != nullptr && attempt.uri.empty() && !IsOfSameUser(attempt.fd);
    Descriptor socket(attempt.fd);
    if (stranger) return;
    const absl::StatusOr<Route> route = RouteTo(attempt.host);
    const bool own = route.ok() && route->source == attempt.host;
    if (own && IsMisdirected(attempt, error)) {
      return Fail(attempt.peer, v1::REACH_OUTCOME_MISDIRECTED, attempt.text);
    }
    if (error != 0) {
      return Fail(attempt.peer, OutcomeOf(error),
                  absl::StrCat(attempt.text, ": ", strerror(error)));
    }
    if (reaches_[attempt.peer].outcome() == v1::REACH_OUTCOME_CONNECTED) return;
    v1::Reach reach;
    reach.set_outcome(v1::REACH_OUTCOME_CONNECTED);
    reach.set_seconds(absl::ToDoubleSeconds(took));
    reach.set_mtu_bytes(route.ok() && !own ? route->mtu_bytes : 0);
    reach.set_detail(attempt.text);
    if (!own && !attempt.uri.empty()) {
      const std::string packets = LargePackets(tls_ != nullptr);
      send(socket.get(), packets.data(), packets.size(), MSG_NOSIGNAL);
    }
    bursts_.push_back({attempt, std::move(socket), std::move(reach)});
  }

  void TakeBursts() {
    std::erase_if(bursts_, [this](const Burst& burst) {
      if (!HasArrived(burst.socket.get())) return false;
      if (tls_ == nullptr || burst.attempt.uri.empty()) {
        reaches_[burst.attempt.peer] = burst.reach;
      } else {
        Greet(burst.attempt, burst.reach);
      }
      return true;
    });
  }

  void Greet(const Attempt& attempt, v1::Reach reach) {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // not a connection that stands
    greetings_.push_back(
        {attempt.peer, std::move(reach),
         grpc::CreateCustomChannel(attempt.uri, tls_->ForClient(Role::kWorker, ""), arguments)});
  }

  void TakeGreetings() {
    std::erase_if(greetings_, [this](const Greeting& greeting) {
      // After KeepGrpcThreadsApart, a channel connects only while a thread waits for it.
      greeting.channel->WaitForStateChange(GRPC_CHANNEL_CONNECTING,
                                           absl::ToChronoTime(absl::Now() + kGreetingSlice));
      const grpc_connectivity_state state = greeting.channel->GetState(/*try_to_connect=*/true);
      if (state == GRPC_CHANNEL_READY) reaches_[greeting.peer] = greeting.reach;
      if (state == GRPC_CHANNEL_TRANSIENT_FAILURE) {
        Fail(greeting.peer, v1::REACH_OUTCOME_NOT_TRUSTED, greeting.reach.detail());
      }
      return state == GRPC_CHANNEL_READY || state == GRPC_CHANNEL_TRANSIENT_FAILURE;
    });
  }

  // Whether an address of this machine stands for a peer that is elsewhere. It may be right where this machine passes a port on
  // to a container; then somebody else than this worker answers there.
  bool IsMisdirected(const Attempt& attempt, int error) const {
    const GrpcAddress& peer = peers_[attempt.peer];
    if (peer.host_id.empty() || peer.host_id == own_id_) return false;
    return error != 0 || peer.port == own_port_ || IsLoopback(attempt.text).value_or(false);
  }

  // Unless there is better news. That an address has no route says less than what became of another one of the same host.
  void Fail(size_t peer, v1::ReachOutcome outcome, std::string detail) {
    v1::Reach& reach = reaches_[peer];
    if (reach.outcome() != v1::REACH_OUTCOME_UNSPECIFIED &&
        reach.outcome() != v1::REACH_OUTCOME_NO_ROUTE) {
      return;
    }
    reach.set_outcome(outcome);
    reach.set_detail(std::move(detail));
  }

  const std::string own_id_;
  const Tls* const tls_;
  int own_port_ = 0;
  std::vector<GrpcAddress> peers_;
  std::vector<v1::Reach> reaches_;
  std::vector<std::pair<size_t, Aside<DialTargets>>> lookups_;
  std::vector<Attempt> attempts_;    // under way
  std::vector<Burst> bursts_;        // likewise
  std::vector<Greeting> greetings_;  // likewise
};

}  // namespace

std::vector<v1::Reach> TryPeers(const std::vector<std::string>& addresses,
                                absl::string_view own_address, const Tls* tls,
                                absl::Duration patience, const std::function<bool()>& ending) {
  const absl::Time deadline = RealClock().Now() + patience;
  return Trial(addresses, own_address, tls).Run(deadline, ending);
}

}  // namespace gg
