// SPDX-License-Identifier: Apache-2.0
#include "rdma/port_choice.h"

#include <fnmatch.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"

namespace gg::rdma {
namespace {

// Best first. Two machines may list their addresses in different orders: among those that only the port's name speaks for, the
// family decides, so that both ends take the same.
enum class Fit { kDataAddress, kSubnet, kInfiniBand, kNamed, kNamedOtherFamily, kNone };

struct Judgement {
  Fit fit = Fit::kNone;
  GidEntry gid = {};
  std::string why_not = "";
};

bool IsNamed(const std::string& wish, const std::string& device, int port) {
  return fnmatch(wish.c_str(), device.c_str(), 0) == 0 ||
         fnmatch(wish.c_str(), absl::StrCat(device, ":", port).c_str(), 0) == 0;
}

Fit FitOf(const GidEntry& entry, const PortWish& wish) {
  if (wish.data_address.has_value()) {
    if (entry.gid == wish.data_address->address) return Fit::kDataAddress;
    if (InSubnet(entry.gid, *wish.data_address)) return Fit::kSubnet;
  }
  if (wish.port.empty()) return Fit::kNone;
  const bool want_ipv4 = !wish.data_address.has_value() || IsIpv4(wish.data_address->address);
  return IsIpv4(entry.gid) == want_ipv4 ? Fit::kNamed : Fit::kNamedOtherFamily;
}

Judgement JudgeEthernet(const PortDescription& port, const PortWish& wish) {
  bool any_v2 = false, any_routable = false;
  Judgement best;
  for (const GidEntry& entry : port.gids) {
    if (entry.kind != GidEntry::Kind::kRoceV2 || IsZero(entry.gid)) continue;
    any_v2 = true;
    if (IsLinkLocal(entry.gid)) continue;
    any_routable = true;
    if (const Fit fit = FitOf(entry, wish); fit < best.fit) best = {fit, entry};
  }
  if (best.fit != Fit::kNone) return best;
  if (!any_v2) {
    best.why_not = port.gids.empty() ? "it has no GID: give its interface an IP address"
                                     : "it speaks RoCE v1 only, which no router forwards";
  } else if (!any_routable) {
    best.why_not = "it has link-local addresses only: give its interface an IP address";
  } else if (!wish.data_address.has_value()) {
    best.why_not = "no data address to match it against: name the port to use it";
  } else {
    best.why_not = absl::StrCat("none of its addresses is in the subnet of ",
                                GidText(wish.data_address->address), ": name the port to use it");
  }
  return best;
}

Judgement Judge(const DeviceDescription& device, const PortDescription& port,
                const PortWish& wish) {
  if (!wish.port.empty() && !IsNamed(wish.port, device.name, port.number)) {
    return {.why_not = absl::StrCat("'", wish.port, "' is wanted")};
  }
  if (!port.active) return {.why_not = "the port is down: check its cable and ip link"};
  if (port.link == Link::kEthernet) return JudgeEthernet(port, wish);
  if (port.lid == 0) return {.why_not = "it has no LID: the subnet manager is not running"};
  return {Fit::kInfiniBand};
}

}  // namespace

absl::StatusOr<ChosenPort> ChoosePort(absl::Span<const DeviceDescription> devices,
                                      const PortWish& wish) {
  struct Candidate {
    std::string name;
    const DeviceDescription* device;
    const PortDescription* port;
    Judgement judgement;
  };
  std::vector<Candidate> candidates;
  std::vector<std::string> reasons;
  const Candidate* best = nullptr;
  for (const DeviceDescription& device : devices) {
    if (!device.problem.empty()) reasons.push_back(absl::StrCat(device.name, ": ", device.problem));
    for (const PortDescription& port : device.ports) {
      candidates.push_back(
          {absl::StrCat(device.name, ":", port.number), &device, &port, Judge(device, port, wish)});
    }
  }
  for (const Candidate& candidate : candidates) {
    if (candidate.judgement.fit < (best == nullptr ? Fit::kNone : best->judgement.fit)) {
      best = &candidate;
    }
  }
  for (const Candidate& candidate : candidates) {
    if (&candidate == best) continue;
    const std::string& why_not = candidate.judgement.why_not;
    reasons.push_back(absl::StrCat(
        candidate.name, ": ",
        why_not.empty() ? absl::StrCat(best->name, " fits better or comes first") : why_not));
  }
  if (best == nullptr) {
    return absl::UnavailableError(
        absl::StrCat("no RDMA port can be used: ",
                     reasons.empty() ? "there is none" : absl::StrJoin(reasons, "; ")));
  }
  return ChosenPort{best->device->name, *best->port, best->judgement.gid, std::move(reasons)};
}

absl::StatusOr<std::vector<ChosenPort>> ChoosePorts(absl::Span<const DeviceDescription> devices,
                                                    const PortWish& wish) {
  GG_ASSIGN_OR_RETURN(ChosenPort best, ChoosePort(devices, wish));
  if (wish.port.find_first_of("*?[") == std::string::npos) return std::vector{std::move(best)};
  std::vector<const DeviceDescription*> by_name;
  for (const DeviceDescription& device : devices) by_name.push_back(&device);
  std::ranges::sort(by_name, {}, &DeviceDescription::name);
  std::vector<ChosenPort> ports;
  int count = 0;
  for (const DeviceDescription* const device : by_name) {
    for (const PortDescription& port : device->ports) {
      if (!IsNamed(wish.port, device->name, port.number)) continue;
      const int rail = count++;
      const Judgement judgement = Judge(*device, port, wish);
      const bool alike =
          port.link == best.port.link &&
          (port.link == Link::kInfiniBand || IsIpv4(judgement.gid.gid) == IsIpv4(best.gid.gid));
      if (judgement.fit == Fit::kNone || !alike) continue;
      ports.push_back({.device = device->name, .port = port, .gid = judgement.gid, .rail = rail});
    }
  }
  return ports;
}

}  // namespace gg::rdma
