// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/roles.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "core/schedule/sites.h"
#include "core/spec/exchange/signs.h"

namespace gg {

SignRoles::SignRoles(const ExchangeContext& context, const SignLayout& layout) {
  const auto members = static_cast<size_t>(context.size);
  const size_t blocks = layout.all().end;
  const size_t parts = std::min(blocks, static_cast<size_t>(context.spec.fragments));
  const size_t count =
      std::min({members, static_cast<size_t>(SignOwners(context.size)), blocks / parts});
  // They are evenly spread, since neighbouring ranks tend to share a host.
  for (size_t i = 0; i < count; ++i) {
    owners.push_back(static_cast<Rank>(i * members / count));
    servers_.emplace_back(context.size, owners.back());
  }
  strips = layout.Split(parts * count);
  ChooseGateways(SitesOf(context.group->view()));
}

void SignRoles::ChooseGateways(const std::vector<std::string>& sites) {
  std::map<std::string, std::vector<Rank>> by_site;
  for (Rank rank = 0; rank < std::ssize(sites); ++rank) by_site[sites[rank]].push_back(rank);
  for (const auto& [site, members] : by_site) {
    if (members.size() == 1) continue;
    size_t turn = 0;
    for (size_t owner = 0; owner < owners.size(); ++owner) {
      if (sites[owners[owner]] == site) continue;
      const Rank gateway = members[turn++ % members.size()];
      for (const Rank member : members) servers_[owner][member] = gateway;
      has_gateways_ = true;
    }
  }
}

std::vector<SignSender> SignRoles::SendersOf(size_t owner, Rank receiver) const {
  std::vector<SignSender> senders(servers_[owner].size());
  for (Rank member = 0; member < std::ssize(senders); ++member) {
    const Rank first = server(owner, member);
    if (first != receiver && receiver != owners[owner]) continue;
    ++senders[first == receiver ? member : first].members;
  }
  return senders;
}

}  // namespace gg
