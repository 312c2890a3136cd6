// SPDX-License-Identifier: Apache-2.0
//
// Tells all members of a view that one of them is receiving a transfer, so that a worker which waits
// behind another's slow link does not take that for silence (PeerGroup::ViewSilence).
//
// Heartbeats are empty, numbered messages. Each member sends each number once to both neighbours on
// the ring: one direction may be queued behind the transfer itself.
// It owns a thread and runs in real time. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_TRANSFER_HEARTBEAT_H_
#define GOSSIPGRAD_WORKER_ELASTIC_TRANSFER_HEARTBEAT_H_

#include <memory>
#include <thread>

#include "absl/time/time.h"
#include "worker/transport/transport.h"

namespace gg {

class TransferHeartbeat {
 public:
  // `group` has several members and must outlive this. `timeout` is the shortest that depends on
  // heartbeats. Once in a group, since tags must not repeat.
  TransferHeartbeat(PeerGroup& group, absl::Duration timeout);
  ~TransferHeartbeat();

 private:
  class Relay;  // shared with the transport's callbacks
  const std::shared_ptr<Relay> relay_;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_TRANSFER_HEARTBEAT_H_
