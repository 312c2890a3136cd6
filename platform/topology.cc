// SPDX-License-Identifier: Apache-2.0
#include "platform/topology.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "platform/cpu_list.h"
#include "platform/file.h"

namespace gg {
namespace {

// The largest, cpu/modalias, has a few KB.
constexpr size_t kMostSysfsBytes = size_t{1} << 16;

// High-bandwidth memory has three times the bandwidth or more; less than this is a matter of how many
// channels are populated.
constexpr double kClearlyFaster = 1.5;

// "" when it cannot be read.
std::string ReadSysfs(const std::string& path) {
  return platform::ReadFile(path, kMostSysfsBytes).value_or("");
}

std::vector<int> ReadList(const std::string& path) {
  return ParseCpuList(ReadSysfs(path)).value_or(std::vector<int>());
}

bool Holds(const std::vector<int>& ascending, int number) {
  return std::binary_search(ascending.begin(), ascending.end(), number);
}

struct NodeFacts {
  std::vector<int> cpus;        // all that are online
  std::map<int, int> distance;  // by node
  double bandwidth = 0;         // 0 = not told
  bool has_memory = true;
};

std::map<int, NodeFacts> ReadNodes(const std::string& folder) {
  const std::vector<int> online = ReadList(absl::StrCat(folder, "/online"));
  const std::vector<int> with_memory = ReadList(absl::StrCat(folder, "/has_memory"));
  std::map<int, NodeFacts> nodes;
  for (const int id : online) {
    const std::string node = absl::StrCat(folder, "/node", id);
    NodeFacts& facts = nodes[id];
    facts.cpus = ReadList(absl::StrCat(node, "/cpulist"));
    facts.has_memory = with_memory.empty() || Holds(with_memory, id);
    (void)absl::SimpleAtod(ReadSysfs(absl::StrCat(node, "/access0/initiators/read_bandwidth")),
                           &facts.bandwidth);
    // One number for each node that is online, in their order.
    const std::string distances = ReadSysfs(absl::StrCat(node, "/distance"));
    size_t column = 0;
    for (const absl::string_view word : absl::StrSplit(absl::StripAsciiWhitespace(distances),
                                                       absl::ByAnyChar(" \n"), absl::SkipEmpty())) {
      int distance = 0;
      if (column == online.size() || !absl::SimpleAtoi(word, &distance)) break;
      facts.distance[online[column++]] = distance;
    }
  }
  return nodes;
}

// Family 6, model 0x57 or 0x85 of Intel, whose vendor number is 0 here.
bool IsXeonPhi(const std::string& modalias) {
  return absl::StartsWith(modalias, "cpu:type:x86,ven0000fam0006mod0057:") ||
         absl::StartsWith(modalias, "cpu:type:x86,ven0000fam0006mod0085:");
}

std::vector<int> FastNodes(const std::map<int, NodeFacts>& nodes, const std::string& root) {
  double ordinary = 0;
  for (const auto& [id, node] : nodes) {
    if (!node.cpus.empty()) ordinary = std::max(ordinary, node.bandwidth);
  }
  const bool xeon_phi = ordinary == 0 && IsXeonPhi(ReadSysfs(absl::StrCat(root, "/cpu/modalias")));
  std::vector<int> fast;
  for (const auto& [id, node] : nodes) {
    if (!node.cpus.empty() || !node.has_memory) continue;
    if (xeon_phi || (ordinary > 0 && node.bandwidth > kClearlyFaster * ordinary))
      fast.push_back(id);
  }
  return fast;
}

// Nodes whose distance is not told come last.
std::vector<int> ByDistance(const NodeFacts& from, int self, std::vector<int> nodes) {
  const auto key = [&](int node) {
    const auto found = from.distance.find(node);
    return std::make_pair(node == self                   ? -1
                          : found == from.distance.end() ? 256
                                                         : found->second,
                          node);
  };
  std::sort(nodes.begin(), nodes.end(), [&](int a, int b) { return key(a) < key(b); });
  return nodes;
}

}  // namespace

Topology ReadTopology(const std::vector<int>& usable, const std::string& root) {
  const std::vector<int> online = ReadList(absl::StrCat(root, "/cpu/online"));
  const std::map<int, NodeFacts> nodes = ReadNodes(absl::StrCat(root, "/node"));
  Topology topology;
  topology.whole_machine =
      std::includes(usable.begin(), usable.end(), online.begin(), online.end());
  std::vector<int> with_cpus;
  for (const int id : usable) {
    Cpu cpu{.id = id, .core = id, .node = 0};
    const std::vector<int> siblings =
        ReadList(absl::StrCat(root, "/cpu/cpu", id, "/topology/thread_siblings_list"));
    if (Holds(siblings, id)) cpu.core = siblings.front();
    for (const auto& [node, facts] : nodes) {
      if (Holds(facts.cpus, id)) cpu.node = node;
    }
    if (std::find(with_cpus.begin(), with_cpus.end(), cpu.node) == with_cpus.end())
      with_cpus.push_back(cpu.node);
    topology.cpus.push_back(cpu);
  }
  std::sort(with_cpus.begin(), with_cpus.end());
  const std::vector<int> fast = FastNodes(nodes, root);
  for (const int id : with_cpus) {
    const auto found = nodes.find(id);
    const NodeFacts facts = found == nodes.end() ? NodeFacts() : found->second;
    MemoryNode node{.id = id, .nearest = ByDistance(facts, id, with_cpus)};
    if (!fast.empty()) node.fast_node = ByDistance(facts, id, fast).front();
    topology.nodes.push_back(std::move(node));
  }
  return topology;
}

}  // namespace gg
