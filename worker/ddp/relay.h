// SPDX-License-Identifier: Apache-2.0
//
// Carries the coded gradients of a DDP program between the workers, without reading them. The
// program shares a memory with its worker, which holds a message to each rank, and behind those a
// message from each rank. No error here ends the job: the program then sends through torch.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DDP_RELAY_H_
#define GOSSIPGRAD_WORKER_DDP_RELAY_H_

#include <cstdint>
#include <memory>

#include "absl/functional/function_ref.h"
#include "core/clock.h"
#include "worker/transport/transport.h"

namespace gg {

class DdpRelay {
 public:
  // Both arguments must outlive the relay.
  DdpRelay(PeerGroup& group, Clock& clock) : group_(group), clock_(clock) {}

  // Replaces the memory, and returns its file descriptor, which stays the relay's.
  // kResourceExhausted: the system refuses it.
  absl::StatusOr<int> Map(size_t bytes);

  // Sends and receives messages of `bytes` each. Every member must make the same calls.
  // `timeout` applies to silence. kUnavailable and kDeadlineExceeded name the missing member; an
  // error of `may_continue`, which is polled, is passed on.
  absl::Status AllToAll(size_t bytes, absl::Duration timeout,
                        absl::FunctionRef<absl::Status()> may_continue);

 private:
  struct Memory;
  struct Transfer;

  Done Track(const std::shared_ptr<Transfer>& transfer, Rank peer);
  absl::Status Await(Transfer& transfer, absl::Duration timeout,
                     absl::FunctionRef<absl::Status()> may_continue);

  PeerGroup& group_;
  Clock& clock_;
  std::shared_ptr<Memory> memory_;  // The transport's callbacks keep it alive after a failure.
  uint64_t serial_ = 0;             // Of the next transfer.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_RELAY_H_
