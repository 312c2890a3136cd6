// SPDX-License-Identifier: Apache-2.0
#include "worker/job/pair_ways.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/first_names.h"

namespace gg {
namespace {

// A link that breaks in ever new words is not told of for ever.
constexpr size_t kMostReasons = 16;
constexpr size_t kMostNamed = 4;

}  // namespace

PairWays::PairWays(const View& view) {
  for (const Member& member : view.members) ids_.push_back(member.worker_id);
}

void PairWays::Changed(Rank peer, bool rdma, const std::string& reason,
                       const std::string& missing_ports) {
  MutexLock lock(&mu_);
  const bool first = !ways_.contains(peer);
  Way& way = ways_[peer];
  const bool was_rdma = std::exchange(way.rdma, rdma);
  const bool had_missing = std::exchange(way.ports_missing, !missing_ports.empty());
  if (!rdma && (first || was_rdma)) ++lost_;
  if (way.ports_missing && !had_missing) ++ports_lost_;
  if (!rdma) return Tell(peer, Kind::kLost, reason);
  if (!first && !was_rdma) Tell(peer, Kind::kBack, reason);
  if (way.ports_missing) return Tell(peer, Kind::kPortLost, missing_ports);
  if (had_missing) Tell(peer, Kind::kPortBack, reason);
}

void PairWays::Tell(Rank peer, Kind kind, const std::string& reason) {
  Way& way = ways_[peer];
  if (way.told.size() >= kMostReasons || !way.told.emplace(kind, reason).second) return;
  const auto same = std::find_if(news_.begin(), news_.end(), [&](const News& news) {
    return news.kind == kind && news.reason == reason;
  });
  News& news = same != news_.end() ? *same : news_.emplace_back(News{kind, reason, {}});
  news.peers.push_back(ids_[static_cast<size_t>(peer)]);
}

std::vector<PairWays::News> PairWays::TakeNews() {
  MutexLock lock(&mu_);
  return std::exchange(news_, {});
}

std::string PairWays::Summary() const {
  MutexLock lock(&mu_);
  std::vector<std::string> without;
  for (const auto& [peer, way] : ways_) {
    if (!way.rdma) without.push_back(ids_[static_cast<size_t>(peer)]);
  }
  if (ways_.size() == without.size()) return "";
  if (without.empty()) return "verbs";
  return absl::StrCat("verbs, but not with ", FirstNames(without, kMostNamed));
}

PairWays::Counts PairWays::counts() const {
  MutexLock lock(&mu_);
  Counts counts{.lost = lost_, .ports_lost = ports_lost_};
  for (const auto& [peer, way] : ways_) ++(way.rdma ? counts.rdma : counts.without);
  return counts;
}

}  // namespace gg
