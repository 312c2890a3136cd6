// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/own_address.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "core/status.h"
#include "platform/host.h"
#include "platform/network.h"

namespace gg {
namespace {

constexpr int kJoinedWorkerPort = 7100;  // firewalls need a number
constexpr int kJoinedWorkerSparePorts = 15;

}  // namespace

absl::Status ChooseAddress(bool has_listen, WorkerFlags& flags) {
  if (!flags.advertise_host.empty()) {
    const absl::StatusOr<HostPort> advertised = ParseAdvertised(flags.advertise_host);
    if (!advertised.ok()) return Annotate(advertised.status(), "--advertise-host");
    flags.advertise_host = advertised->host;
    flags.advertise_port = advertised->port;
  }
  GG_ASSIGN_OR_RETURN(HostPort listen, ParseHostPort(flags.listen));
  GG_ASSIGN_OR_RETURN(const HostPort coordinator, ParseHostPort(flags.coordinator));
  const bool is_remote = !IsLoopback(flags.coordinator).value_or(true);
  if (!has_listen && is_remote) {
    flags.finds_address = flags.advertise_host.empty();
    listen.host = flags.finds_address ? OwnAddress(coordinator.host) : "0.0.0.0";
    if (flags.join.has_value() || flags.advertise_port != 0) listen.port = kJoinedWorkerPort;
    if (flags.join.has_value() && flags.advertise_port == 0)
      flags.spare_ports = kJoinedWorkerSparePorts;
    flags.listen = JoinHostPort(listen.host, listen.port);
  } else if (IsWildcard(listen.host) && flags.advertise_host.empty()) {
    flags.finds_address = true;
    flags.advertise_host = OwnAddress(is_remote ? coordinator.host : "");
  }
  flags.rdma.host = flags.advertise_host.empty() ? listen.host : flags.advertise_host;
  return absl::OkStatus();
}

AddressWatch::AddressWatch(WorkerFlags flags)
    : flags_(std::move(flags)), address_(ParseHostPort(flags_.listen)->host) {
  if (IsWildcard(address_)) address_ = flags_.advertise_host;
  for (const InterfaceAddress& own : InterfaceAddresses()) {
    if (own.address == address_ && !own.loopback) interface_ = own.interface;
  }
}

std::optional<WorkerFlags> AddressWatch::Moved() const {
  if (interface_.empty()) return std::nullopt;
  const std::vector<InterfaceAddress> all = InterfaceAddresses();
  if (std::ranges::count(all, address_, &InterfaceAddress::address) > 0) return std::nullopt;
  // Only on the same interface: when a tunnel goes down, the worker must not move out of it.
  const auto next = std::ranges::find_if(all, [this](const InterfaceAddress& own) {
    return own.interface == interface_ && !own.link_local &&
           absl::StrContains(own.address, ':') == absl::StrContains(address_, ':');
  });
  if (next == all.end()) return std::nullopt;
  WorkerFlags moved = flags_;
  HostPort listen = *ParseHostPort(moved.listen);
  for (std::string* host : {&listen.host, &moved.advertise_host, &moved.rdma.host}) {
    if (*host == address_) *host = next->address;
  }
  moved.listen = JoinHostPort(listen.host, listen.port);
  return moved;
}

}  // namespace gg
