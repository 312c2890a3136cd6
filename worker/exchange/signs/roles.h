// SPDX-License-Identifier: Apache-2.0
//
// Says who owns which blocks in a view of sign-mean, and through whom a member reaches each owner.
// A site of several workers has a *gateway* for each owner in another site. The gateway sums the
// site's messages and passes the answers on, so that a value crosses a slow link once each way.
// The roles are equal on all members. Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ROLES_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ROLES_H_

#include <cstddef>
#include <string>
#include <vector>

#include "worker/exchange/exchange.h"
#include "worker/exchange/signs/owner.h"

namespace gg {

// An `owner` is an index of `owners`.
class SignRoles {
 public:
  SignRoles(const ExchangeContext& context, const SignLayout& layout);

  size_t fragments() const { return strips.size() / owners.size(); }
  BlockRange strip(size_t fragment, size_t owner) const {
    return strips[fragment * owners.size() + owner];
  }
  BlockRange fragment(size_t index) const {
    return {strip(index, 0).begin, strip(index, owners.size() - 1).end};
  }

  bool has_gateways() const { return has_gateways_; }
  // Returns the rank that takes the member's messages: the owner, or the member's gateway for it.
  Rank server(size_t owner, Rank member) const { return servers_[owner][member]; }
  bool IsBehindGateway(size_t owner, Rank member) const {
    return server(owner, member) != owners[owner];
  }
  // Returns, by rank, what that owner or gateway receives.
  std::vector<SignSender> SendersOf(size_t owner, Rank receiver) const;

  std::vector<Rank> owners;
  std::vector<BlockRange> strips;

 private:
  void ChooseGateways(const std::vector<std::string>& sites);

  std::vector<std::vector<Rank>> servers_;  // By owner and rank.
  bool has_gateways_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_ROLES_H_
