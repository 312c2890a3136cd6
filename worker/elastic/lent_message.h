// SPDX-License-Identifier: Apache-2.0
//
// A message that is lent to the transport, which may keep it beyond a deadline. Own it through a
// shared_ptr. Thread-safety: thread-safe, but `bytes` are the transport's until it is done.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_LENT_MESSAGE_H_
#define GOSSIPGRAD_WORKER_ELASTIC_LENT_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/clock.h"
#include "core/status.h"
#include "worker/transport/member_name.h"
#include "worker/transport/transport.h"

namespace gg {

struct LentMessage : std::enable_shared_from_this<LentMessage> {
  LentMessage(Rank other, size_t size) : peer(other), bytes(size) {}

  Done OnDone() {
    return [self = shared_from_this()](absl::Status status) {
      MutexLock lock(&self->monitor.mu);
      self->result = std::move(status);
      self->monitor.changed.NotifyAll();
    };
  }
  // An error names the peer.
  absl::Status Await(const View& view, Clock& clock, absl::Time deadline) {
    MutexLock lock(&monitor.mu);
    clock.Await(
        monitor, [this] { return result.has_value(); }, deadline);
    return Annotate(result.value_or(absl::DeadlineExceededError("timed out")),
                    MemberName(view, peer));
  }

  const Rank peer;
  std::vector<uint8_t> bytes;
  Monitor monitor;  // guards `result`
  std::optional<absl::Status> result;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_LENT_MESSAGE_H_
