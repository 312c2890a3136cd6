// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/writers.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <string>

namespace gg {

std::vector<Rank> CheckpointWriters(const View& view, int count) {
  std::map<std::string, int> seen;  // members, by host
  std::vector<int> place_on_host;
  place_on_host.reserve(view.members.size());
  for (const Member& member : view.members) {
    const auto host = member.topology.find("host");
    place_on_host.push_back(seen[host == member.topology.end() ? "" : host->second]++);
  }
  std::vector<Rank> ranks(view.members.size());
  std::iota(ranks.begin(), ranks.end(), 0);
  std::ranges::stable_sort(ranks, {},
                           [&](Rank rank) { return place_on_host[static_cast<size_t>(rank)]; });
  ranks.resize(static_cast<size_t>(std::min(count, view.size())));
  std::ranges::sort(ranks);
  return ranks;
}

}  // namespace gg
