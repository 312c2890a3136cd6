// SPDX-License-Identifier: Apache-2.0
#include "platform/placement.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "platform/cpu_list.h"

namespace gg {
namespace {

using Core = std::vector<int>;  // its usable hardware threads, ascending

// By node, in the order of their first CPUs.
std::map<int, std::vector<Core>> CoresByNode(const Topology& topology) {
  std::map<int, std::vector<Core>> nodes;
  std::map<int, size_t> place;  // of a core in its node
  for (const Cpu& cpu : topology.cpus) {
    std::vector<Core>& cores = nodes[cpu.node];
    const auto [found, is_new] = place.try_emplace(cpu.core, cores.size());
    if (is_new) cores.emplace_back();
    cores[found->second].push_back(cpu.id);
  }
  return nodes;
}

int CoreCount(const Topology& topology) {
  std::set<int> cores;
  for (const Cpu& cpu : topology.cpus) cores.insert(cpu.core);
  return static_cast<int>(cores.size());
}

int CoresOfTeam(const Topology& topology, int workers, int threads) {
  return std::min(threads, CoreCount(topology) / std::max(workers, 1));
}

// The node with the fewest free cores that has enough, so that larger gaps stay for others; else the one with the most.
int FirstNode(const std::map<int, std::vector<Core>>& free, size_t wanted) {
  int best = free.begin()->first;
  for (const auto& [id, cores] : free) {
    const size_t have = cores.size(), had = free.at(best).size();
    const bool better = had < wanted ? have > had : have >= wanted && have < had;
    if (better) best = id;
  }
  return best;
}

// There are enough in `free`.
std::vector<Core> TakeCores(const Topology& topology, size_t wanted,
                            std::map<int, std::vector<Core>>& free) {
  const int first = FirstNode(free, wanted);
  const auto node = std::find_if(topology.nodes.begin(), topology.nodes.end(),
                                 [&](const MemoryNode& n) { return n.id == first; });
  std::vector<Core> taken;
  for (const int id : node->nearest) {
    std::vector<Core>& cores = free.at(id);
    const auto end =
        cores.begin() + static_cast<std::ptrdiff_t>(std::min(cores.size(), wanted - taken.size()));
    std::move(cores.begin(), end, std::back_inserter(taken));
    cores.erase(cores.begin(), end);
  }
  return taken;
}

// The first hardware thread of each core, then the second ones, and so on. Fewer than `threads`: there are no more.
std::vector<int> OnePerCoreFirst(const std::vector<Core>& cores, size_t threads) {
  std::vector<int> cpus;
  for (size_t rank = 0, before = 1; before > 0 && cpus.size() < threads; ++rank) {
    before = 0;
    for (const Core& core : cores) {
      if (rank >= core.size() || cpus.size() == threads) continue;
      cpus.push_back(core[rank]);
      ++before;
    }
  }
  std::sort(cpus.begin(), cpus.end());
  return cpus;
}

// Of threads that run on any of topology.cpus. Nothing is said about `free` ones that could all run in any one of several
// nodes: where the kernel puts them is where their memory will be.
void ChooseMemory(const Topology& topology, const std::vector<int>& cpus, int threads,
                  Placement& placement) {
  std::set<int> used, fast;
  size_t largest = 0;
  for (const Cpu& cpu : topology.cpus) {
    if (cpus.empty() || std::binary_search(cpus.begin(), cpus.end(), cpu.id)) used.insert(cpu.node);
  }
  for (const auto& [id, cores] : CoresByNode(topology)) largest = std::max(largest, cores.size());
  placement.memory_text = "near the threads";
  if (cpus.empty() && used.size() > 1 && static_cast<size_t>(threads) <= largest) return;
  bool all_fast = !used.empty();
  for (const MemoryNode& node : topology.nodes) {
    if (used.count(node.id) == 0) continue;
    all_fast = all_fast && node.fast_node >= 0;
    fast.insert(node.fast_node);
  }
  const std::set<int>& chosen = all_fast ? fast : used;
  const absl::string_view kind = all_fast ? " (high bandwidth)" : "";
  if (chosen.size() <= 1 && !all_fast) return;
  placement.memory_nodes.assign(chosen.begin(), chosen.end());
  const std::string nodes = CpuListText(placement.memory_nodes);
  if (chosen.size() == 1) {
    placement.memory = MemoryPolicy::kPrefer;
    placement.memory_text = absl::StrCat("node ", nodes, kind, " first");
  } else {
    placement.memory = MemoryPolicy::kInterleave;
    placement.memory_text = absl::StrCat("spread over nodes ", nodes, kind);
  }
}

constexpr char kRoom[] = "the CPUs have room for others";

// "" when the worker may pin its threads.
std::string WhyNot(const Topology& topology, const PinWish& wish, int threads, double cpu_limit,
                   absl::string_view openmp_setting) {
  if (!openmp_setting.empty()) return absl::StrCat(openmp_setting, " is set");
  if (wish.mode == PinWish::kOff) return "--pin off";
  if (wish.mode != PinWish::kAuto) return "";
  std::string shared = WhyShared(topology, 1, threads, cpu_limit);
  if (topology.whole_machine) shared = "others may use this machine too";
  // The mask may be that of several workers, which would all take the first hardware threads.
  if (shared.empty() && 2 * static_cast<size_t>(threads) <= topology.cpus.size()) shared = kRoom;
  return shared.empty() ? "" : absl::StrCat(shared, "; --pin all if not");
}

}  // namespace

int ComputeThreads(const Topology& topology, double cpu_limit) {
  // A single core is most often two processors of a virtual machine, which cannot tell whether they are one.
  const int cores = CoreCount(topology) > 1 ? CoreCount(topology)
                                            : std::max(1, static_cast<int>(topology.cpus.size()));
  if (cpu_limit <= 0 || cpu_limit >= cores) return cores;
  return std::max(1, static_cast<int>(std::ceil(cpu_limit)));
}

std::vector<std::vector<int>> DisjointTeams(const Topology& topology, int workers, int threads) {
  const int cores = CoresOfTeam(topology, workers, threads);
  if (cores < 1) return {};
  std::map<int, std::vector<Core>> free = CoresByNode(topology);
  std::vector<std::vector<int>> teams;
  for (int worker = 0; worker < workers; ++worker) {
    const std::vector<Core> taken = TakeCores(topology, static_cast<size_t>(cores), free);
    teams.push_back(OnePerCoreFirst(taken, static_cast<size_t>(threads)));
    if (teams.back().size() < static_cast<size_t>(threads)) return {};
  }
  return teams;
}

std::string WhyShared(const Topology& topology, int workers, int threads, double cpu_limit) {
  if (cpu_limit > 0 && cpu_limit < static_cast<double>(topology.cpus.size()))
    return "the CPU quota is below the CPUs, so others use them too";
  if (workers * CoresOfTeam(topology, workers, threads) < CoreCount(topology)) return kRoom;
  return "";
}

absl::StatusOr<PinWish> ParsePinWish(absl::string_view text) {
  if (text == "auto") return PinWish{PinWish::kAuto, {}};
  if (text == "off") return PinWish{PinWish::kOff, {}};
  if (text == "all") return PinWish{PinWish::kAll, {}};
  absl::StatusOr<std::vector<int>> cpus = ParseCpuList(text);
  if (cpus.ok() && !cpus->empty()) return PinWish{PinWish::kList, *std::move(cpus)};
  return absl::InvalidArgumentError(
      absl::StrCat("'", text, "' is not auto, off, all or a list of CPUs such as 0-3,8"));
}

absl::StatusOr<std::vector<int>> WishedCpus(const PinWish& wish, const std::vector<int>& usable) {
  if (wish.mode != PinWish::kList) return usable;
  if (std::includes(usable.begin(), usable.end(), wish.cpus.begin(), wish.cpus.end()))
    return wish.cpus;
  return absl::InvalidArgumentError(absl::StrCat(
      "CPUs ", CpuListText(wish.cpus), ": this process may use ", CpuListText(usable), " alone"));
}

absl::StatusOr<Placement> PlaceWorker(const Topology& topology, const PinWish& wish, int threads,
                                      double cpu_limit, absl::string_view openmp_setting) {
  Placement placement;
  const std::string why_not = WhyNot(topology, wish, threads, cpu_limit, openmp_setting);
  if (why_not.empty()) {
    std::vector<std::vector<int>> teams = DisjointTeams(topology, 1, threads);
    if (teams.empty() && wish.mode != PinWish::kAuto) {
      return absl::InvalidArgumentError(absl::StrCat(threads, " compute threads do not fit on ",
                                                     topology.cpus.size(),
                                                     " CPUs: use fewer --threads, or --pin off"));
    }
    if (!teams.empty()) placement.cpus = std::move(teams.front());
  }
  placement.cpus_text =
      !placement.cpus.empty()
          ? CpuListText(placement.cpus)
          : absl::StrCat("any (", why_not.empty() ? "more threads than CPUs" : why_not, ")");
  ChooseMemory(topology, placement.cpus, threads, placement);
  return placement;
}

}  // namespace gg
