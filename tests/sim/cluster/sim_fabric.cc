// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/cluster/sim_fabric.h"

#include <algorithm>
#include <utility>

#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/transport/group.h"

namespace gg {

class SimFabric::SimTransport final : public Transport {
 public:
  SimTransport(SimFabric& fabric, std::string address)
      : fabric_(fabric), address_(std::move(address)) {}
  absl::string_view name() const override { return "sim"; }
  std::string local_address() const override { return address_; }
  absl::StatusOr<std::unique_ptr<PeerGroup>> Join(absl::string_view job_id, const View& view,
                                                  Rank self) override {
    GG_RETURN_IF_ERROR(CheckJoin(view, self, address_));
    return fabric_.NetworkOf(std::string(job_id), view).Join(self);
  }

 private:
  SimFabric& fabric_;
  const std::string address_;
};

std::unique_ptr<Transport> SimFabric::MakeTransport(const std::string& address) {
  return std::make_unique<SimTransport>(*this, address);
}

SimNetwork& SimFabric::NetworkOf(const std::string& job_id, const View& view) {
  const JobView key = {job_id, view.number, view.section};
  const auto found = networks_.find(key);
  if (found != networks_.end()) return *found->second;
  const auto made = networks_.emplace(key, std::make_unique<SimNetwork>(clock_, view, options_));
  SimNetwork& network = *made.first->second;
  network.fate = [this, view](Rank from, Rank to, const Tag& tag) {
    return FateOf(view.members[static_cast<size_t>(from)].address,
                  view.members[static_cast<size_t>(to)].address, tag);
  };
  if (mixes_views && made.first != networks_.begin()) {
    const auto older = std::prev(made.first);
    if (std::get<0>(older->first) == job_id) network.TakeAlsoFrom(*older->second);
  }
  if (claims_samples && view.number > 1) {
    network.on_send = [](Rank, Rank, const Tag& tag, ConstBytes bytes) {
      // A standing ends with the samples of the newest epoch.
      if (tag.channel != Channel::kCollective || tag.step != kStandingPass) return;
      const_cast<uint8_t&>(bytes.back()) = 0xff;
    };
  }
  ApplyFaults(network);
  return network;
}

SimFate SimFabric::FateOf(const std::string& from, const std::string& to, const Tag& tag) const {
  SimFate decided = fate ? fate(from, to, tag) : SimFate();
  for (const auto& [address, thaw] : thaws_) {
    if (address == from || address == to)
      decided.extra_delay = std::max(decided.extra_delay, thaw - clock_.Now());
  }
  return decided;
}

std::set<Rank> SimFabric::RanksOf(const SimNetwork& network,
                                  const std::set<std::string>& addresses) {
  std::set<Rank> ranks;
  for (Rank r = 0; r < network.view().size(); ++r) {
    if (addresses.contains(network.view().members[static_cast<size_t>(r)].address)) ranks.insert(r);
  }
  return ranks;
}

void SimFabric::ApplyFaults(SimNetwork& network) {
  for (const Rank rank : RanksOf(network, killed_)) {
    if (!network.killed(rank)) network.Kill(rank);
  }
  for (const Rank rank : RanksOf(network, silent_)) network.Silence(rank);
  network.Partition(RanksOf(network, one_side_), one_way_);
}

void SimFabric::Kill(const std::string& address) {
  killed_.insert(address);
  for (auto& [key, network] : networks_) ApplyFaults(*network);
}

void SimFabric::Silence(const std::string& address) {
  silent_.insert(address);
  for (auto& [key, network] : networks_) ApplyFaults(*network);
}

void SimFabric::Partition(std::set<std::string> one_side, bool one_way) {
  one_side_ = std::move(one_side);
  one_way_ = one_way;
  for (auto& [key, network] : networks_) ApplyFaults(*network);
}

void SimFabric::Heal() {
  one_side_.clear();
  for (auto& [key, network] : networks_) network->Heal();
}

}  // namespace gg
