// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/roles.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "core/schedule/sites.h"
#include "core/spec/exchange/signs.h"

namespace gg {
namespace {

// A member needs these parts of the fastest one's share of the samples.
constexpr double kOwnerShare = 0.5;   // To own blocks, or to be a gateway.
constexpr double kFastShare = 0.875;  // To be waited for.

}  // namespace

SignRoles::SignRoles(const ExchangeContext& context, const SignLayout& layout) {
  const std::vector<int64_t>& shares = context.shares;
  const auto most = static_cast<double>(shares.empty() ? 0 : std::ranges::max(shares));
  const auto has_share = [&](Rank rank, double least) {
    return shares.empty() || static_cast<double>(shares[rank]) >= least * most;
  };
  std::vector<Rank> fit;
  for (Rank rank = 0; rank < context.size; ++rank) {
    is_fast_.push_back(has_share(rank, kFastShare));
    if (has_share(rank, kOwnerShare)) fit.push_back(rank);
  }
  const size_t blocks = layout.all().end;
  const size_t parts = std::min(blocks, static_cast<size_t>(context.spec.fragments));
  const size_t count =
      std::min({fit.size(), static_cast<size_t>(SignOwners(context.size)), blocks / parts});
  // They are evenly spread, since neighbouring ranks tend to share a host.
  for (size_t i = 0; i < count; ++i) {
    owners.push_back(fit[i * fit.size() / count]);
    servers_.emplace_back(context.size, owners.back());
  }
  strips = layout.Split(parts * count);
  ChooseGateways(SitesOf(context.group->view()), fit);
}

void SignRoles::ChooseGateways(const std::vector<std::string>& sites,
                               const std::vector<Rank>& fit) {
  std::map<std::string, std::vector<Rank>> by_site;
  for (Rank rank = 0; rank < std::ssize(sites); ++rank) by_site[sites[rank]].push_back(rank);
  for (const auto& [site, members] : by_site) {
    if (members.size() == 1) continue;
    std::vector<Rank> gateways;
    std::ranges::set_intersection(members, fit, std::back_inserter(gateways));
    if (gateways.empty()) gateways = members;
    size_t turn = 0;
    for (size_t owner = 0; owner < owners.size(); ++owner) {
      if (sites[owners[owner]] == site) continue;
      const Rank gateway = gateways[turn++ % gateways.size()];
      for (const Rank member : members) servers_[owner][member] = gateway;
      has_gateways_ = true;
    }
  }
}

std::vector<SignSender> SignRoles::SendersOf(size_t owner, Rank receiver) const {
  std::vector<SignSender> senders(is_fast_.size());
  for (Rank member = 0; member < std::ssize(senders); ++member) {
    const Rank first = server(owner, member);
    if (first != receiver && receiver != owners[owner]) continue;
    SignSender& sender = senders[first == receiver ? member : first];
    ++sender.members;
    sender.fast = sender.fast || is_fast_[member];
  }
  return senders;
}

}  // namespace gg
