// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/sides.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

namespace gg {
namespace {

using BrokenLinks = std::set<std::pair<Rank, Rank>>;  // who misses whom

BrokenLinks BrokenAmong(const Job& job, const std::vector<Rank>& ranks) {
  std::map<std::string, Rank> by_id;
  for (const Rank rank : ranks) by_id[job.members[rank].worker.worker_id] = rank;
  BrokenLinks broken;
  for (const Rank rank : ranks) {
    for (const std::string& id : job.members[rank].misses) {
      if (by_id.contains(id)) broken.emplace(rank, by_id.at(id));
    }
  }
  return broken;
}

// Round the ranks, the side changes at every broken link. None: two sides do not explain what is broken.
std::optional<std::vector<Rank>> LargerOfTwo(const std::vector<Rank>& ranks,
                                             const BrokenLinks& broken) {
  std::array<std::vector<Rank>, 2> sides;
  std::map<Rank, size_t> side_of;
  size_t side = 0;
  for (size_t i = 0; i < ranks.size(); ++i) {
    const Rank rank = ranks[i], next = ranks[(i + 1) % ranks.size()];
    sides[side].push_back(rank);
    side_of[rank] = side;
    if (broken.contains({rank, next}) || broken.contains({next, rank})) side = 1 - side;
  }
  if (side != 0) return std::nullopt;
  for (const auto& [from, to] : broken) {
    if (side_of.at(from) == side_of.at(to)) return std::nullopt;
  }
  return sides[sides[1].size() > sides[0].size() ? 1 : 0];
}

// Who has the most broken links; of equals who is missed most, then the last.
Rank WorstConnected(const BrokenLinks& broken) {
  std::map<Rank, int> links, missed;
  for (const auto& [from, to] : broken) {
    ++links[from];
    ++links[to];
    ++missed[to];
  }
  std::tuple<int, int, Rank> worst = {0, 0, 0};
  for (const auto& [rank, count] : links) {
    worst = std::max(worst, std::make_tuple(count, missed[rank], rank));
  }
  return std::get<2>(worst);
}

}  // namespace

std::vector<Rank> LargestSide(const Job& job) {
  std::vector<Rank> ranks = Remaining(job, -1);
  BrokenLinks broken = BrokenAmong(job, ranks);
  if (auto side = LargerOfTwo(ranks, broken); side.has_value()) return *std::move(side);
  while (!broken.empty()) {
    const Rank out = WorstConnected(broken);
    std::erase(ranks, out);
    std::erase_if(broken,
                  [&](const auto& link) { return link.first == out || link.second == out; });
  }
  return ranks;
}

}  // namespace gg
