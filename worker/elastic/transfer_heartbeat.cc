// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/transfer_heartbeat.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "core/clock.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr int kHeartbeatsPerTimeout = 4;
constexpr absl::Duration kMinHeartbeatInterval = absl::Milliseconds(50);

Tag HeartbeatTag(uint32_t number) {
  return {Channel::kCollective, kTransferHeartbeats, number};
}

}  // namespace

// The monitor guards all; the private methods need it held.
class TransferHeartbeat::Relay : public std::enable_shared_from_this<Relay> {
 public:
  explicit Relay(PeerGroup& group) : group_(&group) {
    const int size = group.view().size();
    for (const int offset : {1, size - 1}) listening_[(group.self() + offset) % size] = false;
  }

  void Run(absl::Duration interval) {
    MutexLock lock(&monitor_.mu);
    const auto closed = [this] { return group_ == nullptr; };
    // The first interval passes without a message, so a short view opens no connection for this.
    for (uint32_t before = 0; !RealClock().Await(monitor_, closed, RealClock().Now() + interval);
         before = next_) {
      Listen();
      if (next_ == before && group_->OwnSilence() < 2 * interval) Beat();
    }
  }

  void Close() {
    MutexLock lock(&monitor_.mu);
    group_ = nullptr;
    monitor_.changed.NotifyAll();
  }

 private:
  void Beat() {
    for (auto& [neighbour, listening] : listening_) {
      if (std::exchange(listening, false)) group_->CancelRecv(neighbour, HeartbeatTag(next_));
      group_->Send(neighbour, HeartbeatTag(next_), {}, [](const absl::Status&) {});
    }
    ++next_;
    Listen();
  }

  void Listen() {
    for (auto& entry : listening_) {
      if (std::exchange(entry.second, true)) continue;
      group_->Recv(entry.first, HeartbeatTag(next_), {},
                   [self = shared_from_this(), from = entry.first,
                    number = next_](const absl::Status& status) {
                     MutexLock lock(&self->monitor_.mu);
                     if (self->group_ != nullptr && number == self->next_)
                       self->OnHeard(from, status);
                   });
    }
  }

  void OnHeard(Rank from, const absl::Status& status) {
    listening_[from] = false;
    if (!status.ok() && !absl::IsDataLoss(status)) return;  // Run listens again
    group_->NoteRemoteTransfer();
    Beat();
  }

  Monitor monitor_;
  PeerGroup* group_;                // null: closed
  std::map<Rank, bool> listening_;  // by neighbour: a Recv for `next_` is pending
  uint32_t next_ = 0;
};

TransferHeartbeat::TransferHeartbeat(PeerGroup& group, absl::Duration timeout)
    : relay_(std::make_shared<Relay>(group)),
      thread_(&Relay::Run, relay_,
              std::max(kMinHeartbeatInterval, timeout / kHeartbeatsPerTimeout)) {}

TransferHeartbeat::~TransferHeartbeat() {
  relay_->Close();
  thread_.join();
}

}  // namespace gg
