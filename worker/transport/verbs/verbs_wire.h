// SPDX-License-Identifier: Apache-2.0
//
// One view over verbs: a Pair for each member that can use them with this one.
//
// Thread-safety: the loop's thread only, but for pair().
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_WIRE_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_WIRE_H_

#include <memory>
#include <string>
#include <vector>

#include "worker/transport/group.h"
#include "worker/transport/verbs/pair.h"

namespace gg::verbs {

class VerbsWire final : public Wire {
 public:
  // `base`: the pairs' own group of the base transport; null when `paired` has none. `paired`: by rank.
  VerbsWire(const Devices* devices, Loop* loop, std::unique_ptr<PeerGroup> base, GroupState* group,
            const std::vector<bool>& paired, uint64_t seed);

  void Open() override;
  void Send(Rank to, OutgoingMessage message) override;
  void Connect(Rank to) override { pairs_[to]->Connect(); }
  void Probe(Rank from) override;
  void Resume(Rank from) override;
  void Close(Loop::Task closed) override;
  std::string Describe(Rank peer) const override { return pairs_[peer]->Describe(); }
  // Null: none with this member.
  const Pair* pair(Rank peer) const { return pairs_[peer].get(); }

 private:
  Loop* const loop_;
  std::unique_ptr<PeerGroup> base_;
  std::vector<std::unique_ptr<Pair>> pairs_;  // by rank; null: self, and members without verbs
};

}  // namespace gg::verbs

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_WIRE_H_
