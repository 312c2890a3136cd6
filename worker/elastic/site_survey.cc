// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/site_survey.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "core/schedule/sites.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace site_survey {

constexpr int kMaxWorkers = 64;  // Each connects to all others.
constexpr uint32_t kPings = 10;  // The two workers of a pair send them in turns.
constexpr absl::Duration kPingTimeout = absl::Seconds(2);

// These are round trips in milliseconds.
constexpr uint8_t kNear = 5;  // A site has only shorter ones.
constexpr uint8_t kFar = 10;  // Sites need one that a busy CPU does not explain.
constexpr uint8_t kUnknown = 255;

// Answers on the transport's thread, also after Await, so that a member that is late can measure.
class Pings : public std::enable_shared_from_this<Pings> {
 public:
  Pings(PeerGroup& group, Clock& clock)
      : group_(group),
        clock_(clock),
        pending_(group.view().size() - 1),
        shortest_(group.view().members.size(), kUnknown) {}

  // Returns the shortest round trip to each rank.
  std::vector<uint8_t> Await() {
    MutexLock lock(&monitor_.mu);
    for (Rank peer = 0; peer < group_.view().size(); ++peer) {
      if (peer > group_.self()) Send(peer, 0);
      if (peer < group_.self()) Expect(peer, 0);
    }
    clock_.Await(
        monitor_, [this] { return pending_ == 0; }, clock_.Now() + kPingTimeout);
    return shortest_;
  }

 private:
  static Tag TagOf(uint32_t number) { return {Channel::kCollective, kSitePings, number}; }

  void Send(Rank peer, uint32_t number) {
    if (number < kPings) group_.Send(peer, TagOf(number), {}, [](const absl::Status&) {});
    number + 1 < kPings ? Expect(peer, number + 1) : EndPair();
  }

  void Expect(Rank peer, uint32_t number) {
    group_.Recv(peer, TagOf(number), {},
                [self = shared_from_this(), peer, number,
                 since = clock_.Now()](const absl::Status& status) {
                  MutexLock lock(&self->monitor_.mu);
                  status.ok() ? self->OnPing(peer, number, since) : self->EndPair();
                });
  }

  void OnPing(Rank peer, uint32_t number, absl::Time since) {
    const int64_t took = absl::ToInt64Milliseconds(clock_.Now() - since);
    // The first two wait for the peer, and for a connection each way.
    if (number >= 2)
      shortest_[peer] =
          static_cast<uint8_t>(std::min<int64_t>({took, shortest_[peer], kUnknown - 1}));
    Send(peer, number + 1);
  }

  void EndPair() {
    --pending_;
    monitor_.changed.NotifyAll();
  }

  PeerGroup& group_;
  Clock& clock_;
  Monitor monitor_;  // It guards the rest.
  int pending_;
  std::vector<uint8_t> shortest_;
};

// Takes a symmetric matrix of round trips.
std::vector<std::string> NameSites(const std::vector<uint8_t>& round_trips, size_t size) {
  const auto is_far = [](uint8_t each) { return each >= kFar && each != kUnknown; };
  if (std::ranges::none_of(round_trips, is_far)) return {};
  std::vector<std::vector<size_t>> sites;
  std::vector<std::string> names;
  for (size_t rank = 0; rank < size; ++rank) {
    const auto is_near = [&](size_t other) { return round_trips[rank * size + other] < kNear; };
    auto site = std::ranges::find_if(
        sites, [&](const auto& members) { return std::ranges::any_of(members, is_near); });
    if (site == sites.end()) site = sites.emplace(site);
    site->push_back(rank);
    names.push_back(absl::StrCat("site-", site - sites.begin()));
  }
  if (sites.size() == 1 || sites.size() == size) return {};
  return names;
}

}  // namespace site_survey

bool NeedsSiteSurvey(const View& view) {
  std::set<std::string> hosts;
  for (const Member& member : view.members) {
    const std::string& address = member.address;
    hosts.insert(address.substr(0, address.rfind(':', address.find(';'))));
  }
  return hosts.size() > 1 && view.size() > 2 && view.size() <= site_survey::kMaxWorkers &&
         SitesOf(view).empty();
}

absl::StatusOr<std::vector<std::string>> SiteSurvey::Run(absl::Time deadline) {
  const std::vector<uint8_t> own = std::make_shared<site_survey::Pings>(group_, clock_)->Await();
  const size_t size = own.size();
  const auto self = static_cast<size_t>(group_.self());
  Dissemination::Message round_trips(size * size, site_survey::kUnknown);
  for (size_t peer = 0; peer < size; ++peer) {
    round_trips[self * size + peer] = own[peer];
    round_trips[peer * size + self] = own[peer];
  }
  const auto merge = [&](const Dissemination::Message& others) {
    for (size_t i = 0; i < others.size(); ++i) round_trips[i] = std::min(round_trips[i], others[i]);
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(among_all_.GoRound(
      kSitesPass, deadline, [&] { return round_trips; }, merge));
  return site_survey::NameSites(round_trips, size);
}

}  // namespace gg
