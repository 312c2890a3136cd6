// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/port_check.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "platform/network.h"
#include "worker/elastic/all_gather.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

// A network plug-in may take some seconds to admit a new Pod.
constexpr absl::Duration kPortTimeout = absl::Seconds(20);
constexpr int kAttemptMs = 1000;

using AddressInfo = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// The result is null if the host is not known.
AddressInfo LookUp(const std::string& host, const std::string& port) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  return {getaddrinfo(host.c_str(), port.c_str(), &hints, &found) == 0 ? found : nullptr,
          freeaddrinfo};
}

Descriptor SocketFor(const addrinfo& address) {
  return Descriptor(socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

struct PortListener {
  Descriptor socket;
  std::string port;  // Empty if nothing listens, so that this member is not tried.
};

// The kernel completes the connections, so nobody has to accept them.
PortListener ListenAt(const std::string& host) {
  const AddressInfo own = LookUp(host, "0");
  if (own == nullptr) return {Descriptor(), ""};
  PortListener listener{SocketFor(*own), ""};
  const int fd = listener.socket.get();
  // A name may mean another address to the others, and that of a NAT cannot be bound. listen() then takes all.
  const bool binds = IsIpAddress(host) || host == "localhost";
  if (binds && bind(fd, own->ai_addr, own->ai_addrlen) != 0 && errno != EADDRNOTAVAIL)
    return listener;
  char port[NI_MAXSERV];
  if (listen(fd, SOMAXCONN) == 0 && getsockname(fd, own->ai_addr, &own->ai_addrlen) == 0 &&
      getnameinfo(own->ai_addr, own->ai_addrlen, nullptr, 0, port, sizeof(port), NI_NUMERICSERV) ==
          0)
    listener.port = port;
  return listener;
}

// Returns why the connection has failed, or "".
std::string TryToConnect(const std::string& host, const std::string& port) {
  const AddressInfo addresses = LookUp(host, port);
  std::string problem = "unknown host";
  for (const addrinfo* address = addresses.get(); address != nullptr; address = address->ai_next) {
    const Descriptor client = SocketFor(*address);
    int error = connect(client.get(), address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
    pollfd ready{client.get(), POLLOUT, 0};
    socklen_t length = sizeof(error);
    if (error == EINPROGRESS && poll(&ready, 1, kAttemptMs) > 0)
      getsockopt(client.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    if (error == 0) return "";
    problem = error == EINPROGRESS ? "no answer" : std::strerror(error);
  }
  return problem;
}

}  // namespace

absl::StatusOr<std::string> FindBlockedPorts(const JobView& here, const std::string& host,
                                             bool tries_neighbours, absl::Duration timeout,
                                             absl::FunctionRef<absl::Status()> may_continue) {
  const auto gather = [&](uint64_t pass, std::string own) {
    return AllGather(*here.group, RealClock(), pass, std::move(own), timeout + kPortTimeout,
                     may_continue);
  };
  const PortListener listener = ListenAt(host);
  GG_ASSIGN_OR_RETURN(const auto addresses,
                      gather(trade_steps::kPortAddresses, absl::StrCat(host, " ", listener.port)));
  const Rank size = here.view.size();
  std::set<Rank> peers = {0};
  if (tries_neighbours) peers.insert({(here.rank + 1) % size, (here.rank + size - 1) % size});
  peers.erase(here.rank);

  std::string finding;
  const absl::Time deadline = RealClock().Now() + kPortTimeout;
  while (!peers.empty() && finding.empty()) {
    GG_RETURN_IF_ERROR(may_continue());
    const Rank peer = *peers.begin();
    const std::pair<std::string, std::string> address = absl::StrSplit(addresses[peer], ' ');
    const auto& [peer_host, port] = address;
    const std::string problem = port.empty() ? "" : TryToConnect(peer_host, port);
    if (problem.empty()) {
      peers.erase(peer);
    } else if (RealClock().Now() < deadline) {
      poll(nullptr, 0, kAttemptMs / 4);
    } else {
      finding = absl::StrCat(
          "worker ", here.view.members[here.rank].worker_id, " cannot connect to worker ",
          here.view.members[peer].worker_id, " at ", peer_host, ", port ", port, " (", problem,
          "). torch uses arbitrary TCP ports, and probably a NetworkPolicy, a firewall or NAT "
          "admits only the workers' own: open all TCP ports between them");
    }
  }
  GG_ASSIGN_OR_RETURN(const auto findings, gather(trade_steps::kPortFindings, finding));
  for (const std::string& found : findings) {
    if (!found.empty()) return found;
  }
  return "";
}

}  // namespace gg
