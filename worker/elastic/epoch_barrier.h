// SPDX-License-Identifier: Apache-2.0
//
// Finds out which epochs all members of a view have ended, while they train on. For each epoch
// there is one dissemination barrier (dissemination.h), which the transport's threads carry out.
// Its messages are empty, so corruption does no harm. A member that is lost or takes no part only
// keeps passed() from growing.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_EPOCH_BARRIER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_EPOCH_BARRIER_H_

#include <cstdint>
#include <memory>

#include "absl/time/time.h"
#include "core/clock.h"
#include "worker/transport/transport.h"

namespace gg {

class EpochBarrier {
 public:
  // One for each group, which has several members and must outlive it. `first_epoch`: the one that
  // the view begins with, from 0, equal on all members.
  EpochBarrier(PeerGroup& group, uint64_t first_epoch);
  EpochBarrier(const EpochBarrier&) = delete;
  EpochBarrier& operator=(const EpochBarrier&) = delete;
  ~EpochBarrier();

  // This member has ended the first `epochs` of the run. Does not block.
  void Arrive(uint64_t epochs);
  // How many epochs of the run all members are known to have ended.
  uint64_t passed() const;

  // Until all have come as far as this member, a link is lost, StopWaiting, or `deadline`.
  void Await(Clock& clock, absl::Time deadline);
  // Ends Await, also one that has not begun.
  void StopWaiting();

 private:
  struct State;  // shared with the transport's callbacks
  const std::shared_ptr<State> state_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_EPOCH_BARRIER_H_
