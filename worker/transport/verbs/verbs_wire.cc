// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/verbs_wire.h"

#include <utility>

namespace gg::verbs {

VerbsWire::VerbsWire(const Devices* devices, Loop* loop, std::unique_ptr<PeerGroup> base,
                     GroupState* group, const std::vector<bool>& paired, uint64_t seed)
    : loop_(loop), base_(std::move(base)), pairs_(paired.size()) {
  for (Rank peer = 0; peer < group->view.size(); ++peer) {
    if (!paired[peer]) continue;
    pairs_[peer] = std::make_unique<Pair>(devices, loop, base_.get(), group, peer, seed);
  }
}

void VerbsWire::Open() {
  const auto waiting = [this](Rank from, Tag tag) {
    if (pairs_[from] != nullptr) pairs_[from]->line().OnWaiting(tag);
  };
  const auto presence = [this](Rank peer, const absl::Status& status) {
    if (pairs_[peer] != nullptr) pairs_[peer]->line().OnPresence(status);
  };
  const bool watched = base_ != nullptr && base_->Watch({.waiting = waiting, .presence = presence});
  for (const auto& pair : pairs_) {
    if (pair != nullptr) pair->line().Open(watched);
  }
}

void VerbsWire::Send(Rank to, OutgoingMessage message) {
  // Messages to a member without verbs come here only while the group ends.
  if (pairs_[to] == nullptr) return message.done(absl::CancelledError("the group was closed"));
  pairs_[to]->Send(std::move(message));
}

void VerbsWire::Probe(Rank from) {
  if (pairs_[from] != nullptr) pairs_[from]->Probe();
}

void VerbsWire::Resume(Rank from) {
  if (pairs_[from] != nullptr) pairs_[from]->Resume();
}

void VerbsWire::Close(Loop::Task closed) {
  for (const auto& pair : pairs_) {
    if (pair != nullptr) pair->Close();
  }
  // Ends what the base still reads and writes; its news are tasks that come before the next one.
  base_.reset();
  loop_->Post([this, closed = std::move(closed)]() mutable {
    for (const auto& pair : pairs_) {
      if (pair != nullptr) pair->End(absl::CancelledError("the group was closed"));
    }
    closed();
  });
}

}  // namespace gg::verbs
