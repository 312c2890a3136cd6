// SPDX-License-Identifier: Apache-2.0
#include "rdma/port_choice.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/first_names.h"
#include "core/status.h"
#include "rdma/port_fit.h"
#include "rdma/port_list.h"

namespace gg::rdma {
namespace {

struct Candidate {
  const DeviceDescription* device;
  const PortDescription* port;
  PortFit judgement;  // `why_not` is set as soon as the port is out.
  int position = 0;   // Among the ports that the list allows, by name.
  std::string why_taken = "";

  std::string name() const { return absl::StrCat(device->name, ":", port->number); }
  double speed() const { return port->gbit_per_second; }
  bool is_out() const { return !judgement.why_not.empty(); }
};

// The ports that are still in the running, in the order of their rails.
using Shortlist = std::vector<Candidate*>;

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

// Returns "" if each entry of the list matches a device.
std::string DescribeUnmatched(absl::Span<const DeviceDescription> devices, const PortList& list) {
  constexpr size_t kMaxNamed = 12;
  std::vector<std::string> names;
  for (const DeviceDescription& device : devices) names.push_back(device.name);
  const std::vector<std::string> unmatched = list.Unmatched(names);
  if (unmatched.empty() || names.empty()) return "";
  return absl::StrCat(FirstNames(unmatched, kMaxNamed), ": no such device among ",
                      FirstNames(names, kMaxNamed));
}

// Returns all ports, in the order of their names.
std::vector<Candidate> JudgeAll(absl::Span<const DeviceDescription> devices, const PortList& list,
                                const PortWish& wish, int* allowed) {
  std::vector<Candidate> all;
  for (const DeviceDescription& device : devices) {
    for (const PortDescription& port : device.ports) {
      all.push_back({&device, &port, JudgePort(port, wish.data_address, wish.fabric)});
    }
  }
  std::ranges::stable_sort(all, {}, [](const Candidate& one) { return one.device->name; });
  for (Candidate& one : all) {
    if (list.Allows(one.device->name, one.port->number)) {
      one.position = (*allowed)++;
    } else {
      one.judgement = {.why_not = absl::StrCat("the list '", wish.port, "' skips it")};
    }
  }
  return all;
}

// Takes the ports for which `is_worse` holds out of the running.
template <typename Predicate>
void Drop(Shortlist& ports, const Predicate& is_worse, const std::string& why_not) {
  for (Candidate* const one : ports) {
    if (is_worse(*one)) one->judgement.why_not = why_not;
  }
  std::erase_if(ports, [](const Candidate* one) { return one->is_out(); });
}

// Moves the fastest port to the front, and among equals the nearest to the first GPU.
void SortBestFirst(Shortlist& ports, const PortWish& wish) {
  const PciPlace gpu = wish.gpus.empty() ? PciPlace{} : wish.gpus.front();
  std::ranges::stable_sort(ports, {}, [&](const Candidate* one) {
    return std::tuple(-one->speed(), -PciCloseness(gpu, one->device->place), one->judgement.fit);
  });
}

// A worker has one RDMA address for its peers, so its ports must share the link and IP version.
void KeepOneNetwork(Shortlist& ports) {
  const Candidate& best = *ports.front();
  const auto network = [](const Candidate& one) {
    const bool is_ethernet = one.port->link == Link::kEthernet;
    return std::pair(is_ethernet, is_ethernet && IsIpv4(one.judgement.gid.gid));
  };
  Drop(
      ports, [&](const Candidate& one) { return network(one) != network(best); },
      absl::StrCat("it is on another kind of network than ", best.name()));
}

// Spares the ports that the user has spelled out in `spared`.
void KeepFastest(Shortlist& ports, const PortList& spared = {}) {
  const Candidate& best = *ports.front();
  Drop(
      ports,
      [&](const Candidate& one) {
        return one.speed() < best.speed() && !spared.Spells(one.device->name);
      },
      absl::StrCat("it is slower than ", best.name(), ", which has ", best.speed(), " Gbit/s"));
  for (Candidate* const one : ports) one->why_taken = "no usable port is faster";
}

// Where some cards share a root complex with GPUs, the others are for storage, on another fabric.
void KeepBesideGpus(Shortlist& ports, absl::Span<const PciPlace> gpus) {
  const auto is_apart = [&](const Candidate& one) {
    return std::ranges::none_of(gpus, [&](const PciPlace& gpu) {
      return PciCloseness(gpu, one.device->place) >= kSharedRootCloseness;
    });
  };
  if (std::ranges::all_of(ports, [&](const Candidate* one) { return is_apart(*one); })) return;
  Drop(ports, is_apart, "other ports are as fast, and beside the machine's GPUs");
}

void KeepNearest(Shortlist& ports, absl::Span<const PciPlace> gpus) {
  Shortlist nearest;
  for (const PciPlace& gpu : gpus) {
    const auto closeness = [&](const Candidate* one) {
      return PciCloseness(gpu, one->device->place);
    };
    const int closest = closeness(std::ranges::max(ports, {}, closeness));
    for (Candidate* const one : ports) {
      if (closest == 0 || closeness(one) < closest) continue;
      if (std::ranges::find(nearest, one) != nearest.end()) continue;
      absl::StrAppend(&one->why_taken, ", and none is nearer to the GPU at ", gpu.address());
      nearest.push_back(one);
    }
  }
  if (nearest.empty()) return;
  Drop(
      ports, [&](const Candidate& one) { return std::ranges::count(nearest, &one) == 0; },
      "another port is as fast, and nearer to the GPU");
  ports = nearest;
}

// Other subnets may be for storage, and need not lead to the peers.
void KeepBestAddress(Shortlist& ports) {
  const Candidate& best = *ports.front();
  Drop(
      ports, [&](const Candidate& one) { return one.judgement.fit > best.judgement.fit; },
      absl::StrCat(best.name(), " is as fast, and on the network of this worker's address"));
}

// Narrows `ports` down to those that a worker takes unless it is told which.
void KeepBest(Shortlist& ports, const PortList& list, const PortWish& wish) {
  KeepFastest(ports);
  KeepBesideGpus(ports, wish.installed_gpus);
  KeepOneNetwork(ports);
  KeepNearest(ports, wish.gpus);
  // Each of several GPUs keeps its port, and so does each subnet that the user has named.
  if (wish.gpus.size() <= 1 && !list.names_ports()) KeepBestAddress(ports);
}

}  // namespace

absl::StatusOr<std::vector<ChosenPort>> ChoosePorts(absl::Span<const DeviceDescription> devices,
                                                    const PortWish& wish) {
  GG_ASSIGN_OR_RETURN(const PortList list, PortList::Parse(wish.port));
  int allowed = 0;
  std::vector<Candidate> all = JudgeAll(devices, list, wish, &allowed);
  Shortlist ports;
  for (Candidate& one : all) {
    if (!one.is_out()) ports.push_back(&one);
  }
  SortBestFirst(ports, wish);

  const bool takes_list = list.names_ports() && allowed <= kMaxRails;
  if (takes_list && !ports.empty()) {
    KeepFastest(ports, list);
    KeepOneNetwork(ports);
    std::ranges::sort(ports, {}, &Candidate::position);
    for (Candidate* const one : ports)
      one->why_taken = absl::StrCat("the list '", wish.port, "' names it");
  } else if (!ports.empty()) {
    KeepBest(ports, list, wish);
    for (int rail = 0; rail < std::ssize(ports); ++rail) ports[rail]->position = rail;
    Drop(
        ports, [](const Candidate& one) { return one.position >= kMaxRails; },
        absl::StrCat("a worker uses ", kMaxRails, " ports at most"));
  }

  std::vector<std::string> passed_over = DeviceProblems(devices);
  const std::string unmatched = DescribeUnmatched(devices, list);
  if (!unmatched.empty()) passed_over.insert(passed_over.begin(), unmatched);
  for (const Candidate& one : all) {
    if (one.is_out()) passed_over.push_back(absl::StrCat(one.name(), ": ", one.judgement.why_not));
  }
  if (ports.empty()) {
    return absl::UnavailableError(
        absl::StrCat("no RDMA port can be used: ",
                     passed_over.empty() ? "there is none" : absl::StrJoin(passed_over, "; ")));
  }
  std::vector<ChosenPort> chosen;
  for (const Candidate* const one : ports) {
    chosen.push_back({.device = one->device->name,
                      .port = *one->port,
                      .gid = one->judgement.gid,
                      .why_taken = one->why_taken,
                      .passed_over = passed_over,
                      .rail = one->position,
                      .pkey_index = one->judgement.pkey_index,
                      .wish = wish,
                      .unmatched = unmatched});
  }
  return chosen;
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
  const PortFit judgement = JudgePort(*port, before.wish.data_address, before.wish.fabric);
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
