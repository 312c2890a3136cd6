// SPDX-License-Identifier: Apache-2.0
#include "ggctl/doctor/network.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "platform/host.h"

namespace gg {
namespace {

// Addresses for documentation, which stand for "any other network": a route to them is looked up, nothing is sent.
constexpr const char* kElsewhere[] = {"203.0.113.1", "2001:db8::1"};

// Docker gives every machine this network, so its addresses mean something else on each.
constexpr char kDockerNetwork[] = "172.17.";

// Of machines and containers inside this machine.
bool IsInner(absl::string_view interface) {
  for (const char* prefix :
       {"docker", "virbr", "veth", "br-", "cni", "flannel", "cali", "lxc", "podman", "vmnet"}) {
    if (absl::StartsWith(interface, prefix)) return true;
  }
  return false;
}

bool IsLoopbackText(const std::string& address) {
  return absl::StartsWith(address, "127.") || address == "::1";
}

std::string Bracketed(const std::string& address) {
  return absl::StrContains(address, ':') ? absl::StrCat("[", address, "]") : address;
}

bool Holds(const std::vector<std::string>& list, const std::string& item) {
  return std::find(list.begin(), list.end(), item) != list.end();
}

}  // namespace

NetworkFacts ReadNetwork(const std::string& coordinator) {
  NetworkFacts facts;
  facts.interfaces = InterfaceAddresses();
  if (!coordinator.empty()) {
    const auto addresses = AddressesOf(coordinator);
    if (addresses.ok() && !IsLoopbackText(addresses->front())) {
      facts.towards = absl::StrCat("the coordinator at ", coordinator);
      facts.route = RouteTo(addresses->front());
      if (facts.route.ok()) return facts;
    }
  }
  facts.towards = "other networks";
  for (const char* address : kElsewhere) {
    facts.route = RouteTo(address);
    if (facts.route.ok()) break;
  }
  return facts;
}

const InterfaceAddress* AddressForOthers(const NetworkFacts& facts) {
  const InterfaceAddress* first = nullptr;
  for (const InterfaceAddress& i : facts.interfaces) {
    if (i.loopback) continue;
    if (facts.route.ok() && facts.route->source == i.address) return &i;
    if (first == nullptr && !i.link_local && !IsInner(i.interface)) first = &i;
  }
  return first;
}

Check CheckAddress(const NetworkFacts& facts) {
  const InterfaceAddress* const own = AddressForOthers(facts);
  if (own == nullptr) {
    return {"address", Verdict::kWarning,
            "no network interface has an address that other machines can reach",
            "a single-machine cluster needs none; otherwise connect a network (`ip address` lists "
            "the interfaces)"};
  }
  const bool routed = facts.route.ok() && facts.route->source == own->address;
  const std::string found =
      absl::StrCat(own->address, " (", own->interface, ")",
                   routed ? absl::StrCat(", used to reach ", facts.towards)
                          : ", the first address that other machines may reach");
  if (absl::StartsWith(own->address, kDockerNetwork)) {
    return {"address", Verdict::kWarning, absl::StrCat(found, ": on Docker's internal network"),
            "other machines cannot reach it: run the container with `--network host`, or publish a "
            "port (`-p 7100:7100`) and start `gg-worker --listen 0.0.0.0:7100 --advertise-host` "
            "with the machine's address"};
  }
  if (own->link_local) {
    return {"address", Verdict::kWarning, absl::StrCat(found, ": link-local only"),
            "give the interface an address on the cluster's network"};
  }
  return Fine("address",
              absl::StrCat(found, "; `gg-worker --listen ", Bracketed(own->address),
                           ":0` publishes it; otherwise only this machine can reach the worker"));
}

Check CheckMtu(const NetworkFacts& facts) {
  const InterfaceAddress* const own = AddressForOthers(facts);
  if (own == nullptr) return Fine("mtu", "no network");
  const int way = facts.route.ok() ? facts.route->mtu_bytes : 0;
  const std::string interface =
      absl::StrCat("packets of ", own->mtu_bytes, " bytes on ", own->interface);
  if (way > 0 && way < own->mtu_bytes) {
    return {"mtu", Verdict::kWarning,
            absl::StrCat(interface, ", but only ", way, " to ", facts.towards),
            absl::StrCat("a hop on the path has a smaller MTU (a tunnel?): `ip link set ",
                         own->interface, " mtu ", way,
                         "` avoids fragmentation, or raise that hop's MTU")};
  }
  return Fine("mtu", interface);
}

NameFacts ReadNames(const std::string& own) {
  NameFacts facts{.host = HostName(), .own = own, .name_of_own = ""};
  facts.addresses = AddressesOf(facts.host);
  if (own.empty()) return facts;
  facts.name_of_own = NameOf(own);
  if (facts.name_of_own.empty()) return facts;
  if (auto back = AddressesOf(facts.name_of_own); back.ok()) facts.of_that_name = *std::move(back);
  return facts;
}

Check CheckNames(const NameFacts& facts) {
  const std::string by_address =
      facts.own.empty() ? "use IP addresses for workers"
                        : absl::StrCat("use IP addresses for its workers (`gg-worker --listen ",
                                       Bracketed(facts.own), ":0`)");
  const std::string in_hosts =
      absl::StrCat("or add this to /etc/hosts or DNS: ", facts.own, " ", facts.host);
  if (!facts.addresses.ok()) {
    return {"names", Verdict::kWarning, std::string(facts.addresses.status().message()),
            facts.own.empty() ? by_address : absl::StrCat(by_address, ", ", in_hosts)};
  }
  const std::string called =
      absl::StrCat(facts.host, " resolves to ", absl::StrJoin(*facts.addresses, ", "));
  if (facts.own.empty()) return Fine("names", called);
  if (std::all_of(facts.addresses->begin(), facts.addresses->end(), IsLoopbackText)) {
    return {"names", Verdict::kWarning,
            absl::StrCat(called, " here: a worker that listens on ", facts.host,
                         " is reachable only from this machine"),
            absl::StrCat(by_address, ", ", in_hosts)};
  }
  if (!Holds(*facts.addresses, facts.own)) {
    return {"names", Verdict::kWarning, absl::StrCat(called, ", not to ", facts.own),
            absl::StrCat(by_address, ", ", in_hosts)};
  }
  if (!facts.name_of_own.empty() && !Holds(facts.of_that_name, facts.own)) {
    return {"names", Verdict::kWarning,
            absl::StrCat(facts.own, " is called ", facts.name_of_own, ", which resolves to ",
                         facts.of_that_name.empty() ? "no address"
                                                    : absl::StrJoin(facts.of_that_name, ", ")),
            absl::StrCat(by_address, ", or fix the DNS entry")};
  }
  return Fine("names", called);
}

}  // namespace gg
