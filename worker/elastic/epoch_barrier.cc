// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/epoch_barrier.h"

#include <algorithm>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "core/sync.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {

struct EpochBarrier::State : std::enable_shared_from_this<State> {
  State(PeerGroup& of, uint64_t first_epoch)
      : size(of.view().size()), group(&of), arrived(first_epoch), passed(first_epoch) {}

  // Begins the next round, if one is due.
  void Advance() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu) {
    if (group == nullptr || receiving || passed == arrived) return;
    receiving = true;
    const int reach = 1 << round;
    const Rank self = group->self();
    const Tag tag = {Channel::kCollective, kFirstEpochBarrier + round,
                     static_cast<uint32_t>(passed)};
    group->Send((self + reach) % size, tag, {}, [](const absl::Status&) {});
    group->Recv((self + size - reach) % size, tag, {},
                [state = shared_from_this()](const absl::Status& status) { state->Heard(status); });
  }

  void Heard(const absl::Status& status) {
    MutexLock lock(&monitor.mu);
    monitor.changed.NotifyAll();
    if (!status.ok() && !absl::IsDataLoss(status)) {
      group = nullptr;
      return;
    }
    receiving = false;
    if ((1 << ++round) >= size) {
      round = 0;
      ++passed;
    }
    Advance();
  }

  const int size;
  Monitor monitor;
  PeerGroup* group ABSL_GUARDED_BY(monitor.mu);  // null: no further barrier can be passed
  uint64_t arrived ABSL_GUARDED_BY(monitor.mu);
  uint64_t passed ABSL_GUARDED_BY(monitor.mu);
  uint32_t round ABSL_GUARDED_BY(monitor.mu) = 0;
  bool receiving ABSL_GUARDED_BY(monitor.mu) = false;
  bool waits ABSL_GUARDED_BY(monitor.mu) = true;
};

EpochBarrier::EpochBarrier(PeerGroup& group, uint64_t first_epoch)
    : state_(std::make_shared<State>(group, first_epoch)) {}

EpochBarrier::~EpochBarrier() {
  MutexLock lock(&state_->monitor.mu);
  state_->group = nullptr;
}

void EpochBarrier::Arrive(uint64_t epochs) {
  MutexLock lock(&state_->monitor.mu);
  state_->arrived = std::max(state_->arrived, epochs);
  state_->Advance();
}

uint64_t EpochBarrier::passed() const {
  MutexLock lock(&state_->monitor.mu);
  return state_->passed;
}

void EpochBarrier::Await(Clock& clock, absl::Time deadline) {
  State& s = *state_;
  MutexLock lock(&s.monitor.mu);
  clock.Await(
      s.monitor,
      [&s]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(s.monitor.mu) {
        return s.passed == s.arrived || s.group == nullptr || !s.waits;
      },
      deadline);
}

void EpochBarrier::StopWaiting() {
  MutexLock lock(&state_->monitor.mu);
  state_->waits = false;
  state_->monitor.changed.NotifyAll();
}

}  // namespace gg
