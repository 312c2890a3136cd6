// SPDX-License-Identifier: Apache-2.0
#include "rdma/port_choice.h"

#include <fnmatch.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/first_names.h"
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
  int pkey_index = 0;
};

constexpr int kFullMember = 0x8000, kPartitionBits = 0x7fff;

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

const GidEntry* GidAt(const PortDescription& port, int index) {
  const auto found = std::ranges::find(port.gids, index, &GidEntry::index);
  return found == port.gids.end() || IsZero(found->gid) ? nullptr : &*found;
}

Judgement JudgeEthernet(const PortDescription& port, const PortWish& wish) {
  if (wish.fabric.gid_index.has_value()) {
    const GidEntry& entry = *GidAt(port, *wish.fabric.gid_index);
    return {std::min(FitOf(entry, wish), Fit::kNamed), entry};
  }
  bool any_v2 = false, any_routable = false, any_foreign = false;
  Judgement best;
  for (const GidEntry& entry : port.gids) {
    if (entry.kind != GidEntry::Kind::kRoceV2 || IsZero(entry.gid)) continue;
    any_v2 = true;
    if (IsLinkLocal(entry.gid)) continue;
    any_foreign |= !entry.own;
    if (!entry.own) continue;
    any_routable = true;
    if (const Fit fit = FitOf(entry, wish); fit < best.fit) best = {fit, entry};
  }
  if (best.fit != Fit::kNone) return best;
  if (!any_v2) {
    best.why_not = port.gids.empty() ? "it has no GID: give its interface an IP address"
                                     : "it speaks RoCE v1 only, which no router forwards";
  } else if (!any_routable && any_foreign) {
    best.why_not =
        "its addresses belong to other network namespaces: give this container an interface on it "
        "(worker.rdma.networks) or the host's network, or set --rdma-gid-index";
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

// Full membership comes first, because two limited members cannot talk to each other.
std::optional<int> FindPkey(const PortDescription& port, std::optional<int> wanted) {
  std::optional<int> limited;
  for (int index = 0; index < std::ssize(port.pkeys); ++index) {
    const int partition = port.pkeys[index] & kPartitionBits;
    if (partition == 0 || partition != (wanted.value_or(partition) & kPartitionBits)) continue;
    if ((port.pkeys[index] & kFullMember) != 0) return index;
    if (!limited.has_value()) limited = index;
  }
  return limited;
}

std::string ListPkeys(const PortDescription& port) {
  std::vector<std::string> keys;
  for (size_t index = 0; index < port.pkeys.size(); ++index) {
    if ((port.pkeys[index] & kPartitionBits) == 0) continue;
    keys.push_back(absl::StrFormat("0x%04x at index %d", port.pkeys[index], index));
  }
  return keys.empty() ? "none" : absl::StrJoin(keys, ", ");
}

Judgement JudgeInfiniBand(const PortDescription& port, const FabricSettings& fabric) {
  if (port.lid == 0) return {.why_not = "it has no LID: the subnet manager is not running"};
  const std::optional<int> pkey_index = FindPkey(port, fabric.pkey);
  if (fabric.pkey.has_value() && !pkey_index.has_value()) {
    return {.why_not = absl::StrFormat("it is not in partition 0x%04x (--rdma-pkey); its keys: %s",
                                       *fabric.pkey, ListPkeys(port))};
  }
  // A subnet manager that sets up routing puts the GID with the floating LID second.
  const GidEntry* const second = GidAt(port, 1);
  const bool routable = second != nullptr && FloatingLid(second->gid) != 0;
  const GidEntry* const gid = GidAt(port, fabric.gid_index.value_or(routable ? 1 : 0));
  if (gid == nullptr && port.needs_grh) {
    return {.why_not = "it needs a global route header but has no GID: give it a port GUID"};
  }
  return {.fit = Fit::kInfiniBand,
          .gid = gid == nullptr ? GidEntry{} : *gid,
          .pkey_index = pkey_index.value_or(0)};
}

Judgement Judge(const DeviceDescription& device, const PortDescription& port,
                const PortWish& wish) {
  if (!wish.port.empty() && !IsNamed(wish.port, device.name, port.number)) {
    return {.why_not = absl::StrCat("'", wish.port, "' is wanted")};
  }
  if (!port.active) return {.why_not = "the port is down: check its cable and ip link"};
  if (const auto index = wish.fabric.gid_index; index && GidAt(port, *index) == nullptr) {
    return {.why_not = absl::StrCat("it has no GID at index ", *index,
                                    " (--rdma-gid-index): `ggctl doctor rdma` lists them")};
  }
  return port.link == Link::kEthernet ? JudgeEthernet(port, wish)
                                      : JudgeInfiniBand(port, wish.fabric);
}

// Each problem once: a machine may have 32 devices of one kind.
std::vector<std::string> DeviceProblems(absl::Span<const DeviceDescription> devices) {
  std::map<std::string, std::vector<std::string>> names;
  for (const DeviceDescription& device : devices) {
    if (!device.problem.empty()) names[device.problem].push_back(device.name);
  }
  std::vector<std::string> problems;
  problems.reserve(names.size());
  for (const auto& [problem, of] : names) {
    problems.push_back(absl::StrCat(FirstNames(of, 2), ": ", problem));
  }
  return problems;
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
  std::vector<std::string> reasons = DeviceProblems(devices);
  const Candidate* best = nullptr;
  for (const DeviceDescription& device : devices) {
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
  return ChosenPort{.device = best->device->name,
                    .port = *best->port,
                    .gid = best->judgement.gid,
                    .passed_over = std::move(reasons),
                    .pkey_index = best->judgement.pkey_index,
                    .wish = wish};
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
      ports.push_back({.device = device->name,
                       .port = port,
                       .gid = judgement.gid,
                       .rail = rail,
                       .pkey_index = judgement.pkey_index,
                       .wish = wish});
    }
  }
  return ports;
}

absl::StatusOr<ChosenPort> ChooseAgain(DeviceDescription device, const ChosenPort& before) {
  const std::string name = absl::StrCat(device.name, ":", before.port.number);
  const auto port = std::ranges::find(device.ports, before.port.number, &PortDescription::number);
  if (port == device.ports.end()) return absl::UnavailableError(absl::StrCat(name, " is gone"));
  if (port->link == Link::kEthernet) {
    std::erase_if(port->gids, [&](const GidEntry& entry) {
      return IsIpv4(entry.gid) != IsIpv4(before.gid.gid);
    });
    std::stable_partition(port->gids.begin(), port->gids.end(),
                          [&](const GidEntry& entry) { return entry.gid == before.gid.gid; });
  }
  PortWish wish = before.wish;
  wish.port = name;
  const Judgement judgement = Judge(device, *port, wish);
  if (judgement.fit == Fit::kNone) {
    return absl::UnavailableError(absl::StrCat(name, " has lost its address: ", judgement.why_not));
  }
  ChosenPort chosen = before;
  chosen.port = *port;
  chosen.gid = judgement.gid;
  chosen.pkey_index = judgement.pkey_index;
  return chosen;
}

}  // namespace gg::rdma
