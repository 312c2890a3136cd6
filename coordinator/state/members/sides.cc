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

// Takes out who has the most broken links, until none is left; of equals who is missed most, then
// the last.
std::set<Rank> WorstConnected(const BrokenLinks& broken) {
  std::map<Rank, std::set<Rank>> misses, missed_by;
  for (const auto& [from, to] : broken) {
    misses[from].insert(to);
    missed_by[to].insert(from);
  }
  const auto badness = [&](Rank rank) {
    return std::make_tuple(misses[rank].size() + missed_by[rank].size(), missed_by[rank].size(),
                           rank);
  };
  std::set<std::tuple<size_t, size_t, Rank>> order;
  for (const auto& [from, to] : broken) order.insert({badness(from), badness(to)});
  std::set<Rank> out;
  while (!order.empty() && std::get<0>(*order.rbegin()) > 0) {
    const Rank worst = std::get<2>(*order.rbegin());
    order.erase(badness(worst));
    out.insert(worst);
    const auto unlink = [&](Rank other, std::set<Rank>* links) {
      if (other == worst) return;
      order.erase(badness(other));
      links->erase(worst);
      order.insert(badness(other));
    };
    for (const Rank other : misses[worst]) unlink(other, &missed_by[other]);
    for (const Rank other : missed_by[worst]) unlink(other, &misses[other]);
  }
  return out;
}

}  // namespace

std::vector<Rank> LargestSide(const Job& job) {
  std::vector<Rank> ranks = Remaining(job, -1);
  const BrokenLinks broken = BrokenAmong(job, ranks);
  if (auto side = LargerOfTwo(ranks, broken); side.has_value()) return *std::move(side);
  const std::set<Rank> out = WorstConnected(broken);
  std::erase_if(ranks, [&](Rank rank) { return out.contains(rank); });
  return ranks;
}

}  // namespace gg
