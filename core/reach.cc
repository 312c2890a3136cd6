// SPDX-License-Identifier: Apache-2.0
#include "core/reach.h"

#include "absl/strings/str_cat.h"

namespace gg {

bool AnnouncesNat(const UnreachedWorker& worker) {
  const std::string host = worker.address.substr(0, worker.address.rfind(':'));
  return host == worker.nat_address || host == absl::StrCat("[", worker.nat_address, "]");
}

ReachAdvice ExplainUnreached(Reachability outcome, const std::string& detail,
                             const UnreachedWorker& peer) {
  using enum Reachability;
  const std::string& at = peer.address;
  const std::string port = at.substr(at.rfind(':') + 1);
  const std::string start = absl::StrCat("start ", peer.id, " on ", peer.host, " with ");
  const bool is_absent =
      outcome == kRefused || outcome == kTimedOut || outcome == kNoRoute || outcome == kMisdirected;
  if (is_absent && !peer.nat_address.empty()) {
    if (AnnouncesNat(peer)) {
      return {"it is behind NAT, where that port is closed",
              absl::StrCat("forward TCP port ", port, " to the port of its --listen")};
    }
    return {
        absl::StrCat("it is behind NAT, and connects from ", peer.nat_address),
        absl::StrCat("forward a TCP port to it and ", start, "`--advertise-host ", peer.nat_address,
                     ":PORT`, or connect the machines with WireGuard or Tailscale")};
  }
  switch (outcome) {
    case kMisdirected:
      return {
          "that address points to their own machine",
          absl::StrCat(start,
                       "`gg-worker --listen ADDRESS:0`, using an address that the others can reach "
                       "(`ggctl doctor` on that machine shows it), or with --advertise-host")};
    case kRefused:
      return {"nothing listens there",
              absl::StrCat("the port is closed, another machine may have this address, or a port "
                           "is not forwarded: ",
                           start,
                           "`gg-worker --listen ADDRESS:PORT`, plus --advertise-host if others "
                           "reach it at a different address")};
    case kTimedOut:
      return {"no answer", absl::StrCat("a firewall between them drops the packets, or ", peer.host,
                                        " is down: open TCP port ", port, " on ", peer.host,
                                        "; `gg-worker --listen ADDRESS:PORT` pins the port")};
    case kNoRoute:
      return {
          detail,
          absl::StrCat("add a route (`ip route get ", at.substr(0, at.rfind(':')),
                       "` shows the current one), or ", start,
                       "`gg-worker --listen` and an address on a network that all workers share")};
    case kUnknownName:
      return {detail, absl::StrCat(start,
                                   "`gg-worker --advertise-host` and its IP address, or make the "
                                   "name resolve on the other machines")};
    case kNotTrusted:
      return {"one of the two does not accept the other's certificate",
              "check that neither has expired (`tls` in `ggctl doctor`) and that ca.crt in each "
              "--tls directory holds the CA of both"};
    case kMtu:
      return {"small packets pass but large packets are lost, so the path has a smaller MTU",
              absl::StrCat("lower the MTU on ", peer.host, ": `ip link set DEVICE mtu 1280`")};
    default:
      return {detail, absl::StrCat("the log of ", peer.id, " may say more")};
  }
}

}  // namespace gg
