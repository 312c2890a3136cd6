// SPDX-License-Identifier: Apache-2.0
#include "worker/script/collectives/progress_gossip.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "core/clock.h"
#include "core/little_endian.h"
#include "worker/transport/trade_steps.h"

namespace gg {

// Guarded by the state's mutex. A buffer is lent to the transport while its flag is set.
struct ProgressGossip::Link {
  Rank to = 0, from = 0;
  std::vector<uint8_t> outgoing = {}, incoming = {};
  uint64_t sent = 0, received = 0;  // messages
  bool sending = false, receiving = false;
  bool up_to_date = false;  // `to` has been sent all that is known here
};

struct ProgressGossip::State {
  void Raise(size_t index, uint64_t value) {
    if (value <= values[index]) return;
    values[index] = value;
    for (Link& link : links) link.up_to_date = false;
  }

  Monitor monitor;               // guards the rest
  std::vector<uint64_t> values;  // by rank, then topic
  std::deque<Link> links;
  bool arrived = false, ending = false;
};

ProgressGossip::ProgressGossip(PeerGroup& group)
    : group_(group), state_(std::make_shared<State>()) {
  const int size = group.view().size();
  state_->values.resize(static_cast<size_t>(size) * kTopics);
  const std::vector<uint8_t> message(state_->values.size() * sizeof(uint64_t));
  for (int reach = 1; reach < size; reach *= 2) {
    state_->links.push_back(
        {(group.self() + reach) % size, (group.self() + size - reach) % size, message, message});
  }
}

ProgressGossip::~ProgressGossip() {
  {
    MutexLock lock(&state_->monitor.mu);
    state_->ending = true;
    state_->monitor.changed.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

void ProgressGossip::Start() {
  thread_ = std::thread([this] { Run(); });
}

void ProgressGossip::Flush() {
  for (Link& link : state_->links) Tell(link);
}

void ProgressGossip::Raise(Topic topic, uint64_t value) {
  MutexLock lock(&state_->monitor.mu);
  state_->Raise(static_cast<size_t>(group_.self()) * kTopics + topic, value);
}

std::vector<uint64_t> ProgressGossip::Values(Topic topic) const {
  MutexLock lock(&state_->monitor.mu);
  std::vector<uint64_t> values;
  for (size_t i = topic; i < state_->values.size(); i += kTopics)
    values.push_back(state_->values[i]);
  return values;
}

void ProgressGossip::Run() {
  State& state = *state_;
  absl::Time tick = RealClock().Now();
  for (size_t turn = 0;;) {
    for (Link& link : state.links) Listen(link);
    if (const absl::Time now = RealClock().Now(); now >= tick) {
      Tell(state.links[turn++ % state.links.size()]);
      tick = now + kInterval;
    }
    MutexLock lock(&state.monitor.mu);
    RealClock().Await(
        state.monitor, [&] { return state.arrived || state.ending; }, tick);
    if (state.ending) return;
    state.arrived = false;
  }
}

void ProgressGossip::Listen(Link& link) {
  Tag tag{Channel::kTrade, trade_steps::kFirstProgress, 0};
  {
    MutexLock lock(&state_->monitor.mu);
    if (std::exchange(link.receiving, true)) return;
    tag.step += link.received;
  }
  group_.Recv(link.from, tag, absl::MakeSpan(link.incoming),
              [state = state_, &link](const absl::Status& status) {
                MutexLock lock(&state->monitor.mu);
                link.receiving = false;
                // A broken link is tried again at the next tick.
                if (!status.ok() && !absl::IsDataLoss(status)) return;
                const uint8_t* at = link.incoming.data();
                for (size_t i = 0; status.ok() && i < state->values.size(); ++i) {
                  state->Raise(i, TakeLittleEndian(at, sizeof(uint64_t)));
                }
                ++link.received;
                state->arrived = true;
                state->monitor.changed.NotifyAll();
              });
}

void ProgressGossip::Tell(Link& link) {
  Tag tag{Channel::kTrade, trade_steps::kFirstProgress, 0};
  {
    MutexLock lock(&state_->monitor.mu);
    if (link.sending || link.up_to_date) return;
    link.sending = link.up_to_date = true;
    tag.step += link.sent;
    uint8_t* at = link.outgoing.data();
    for (const uint64_t value : state_->values) PutLittleEndian(at, value, sizeof(uint64_t));
  }
  group_.Send(link.to, tag, link.outgoing, [state = state_, &link](const absl::Status& status) {
    MutexLock lock(&state->monitor.mu);
    link.sending = false;
    if (status.ok()) {
      ++link.sent;
    } else {
      link.up_to_date = false;
    }
  });
}

}  // namespace gg
