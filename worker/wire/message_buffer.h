// SPDX-License-Identifier: Apache-2.0
//
// Memory for one message of floats after another, between a device and a transport. It is memory that the host and the device reach,
// and, where the transport's cards reach the device's own memory (PeerGroup::PrepareTwin), also a twin there. Each message lies in one of
// the two: in the twin when it goes over RDMA, or comes so, and then it never touches the host's memory. For other peers, and for a device whose
// memory is the host's, everything is as without a twin.
//
//   sending:    device writes Outgoing(to); when that is done (host_queue.h) values() is given to Send; after its Done it is free
//   receiving:  Recv gets Expect(); after its Done(OK), Arrive(), then the device reads values()
//
// Why that order is enough for the cards: kernels/direct_memory.h.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_WIRE_MESSAGE_BUFFER_H_
#define GOSSIPGRAD_WORKER_WIRE_MESSAGE_BUFFER_H_

#include <cstddef>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kernels/device.h"
#include "worker/transport/transport.h"

namespace gg {

class MessageBuffer {
 public:
  // Destroyed before the device and the group, and not while an operation uses it. Errors: no memory that both reach. Without memory
  // for the twin it does without.
  static absl::StatusOr<std::unique_ptr<MessageBuffer>> Allocate(Device& device, PeerGroup& group,
                                                                 size_t floats);
  // Of memory that is never lent to a transport.
  static absl::StatusOr<std::unique_ptr<MessageBuffer>> AllocateUnlent(Device& device,
                                                                       size_t floats);
  ~MessageBuffer();

  // Where the device is to put a message to `to`; -1: one that stays here.
  Flat Outgoing(Rank to);
  Flat Expect();
  // An error is that of the device.
  absl::Status Arrive();
  // What Outgoing gave last, or where the message is that has arrived.
  Flat values() const { return values_; }
  // Whether the host must not touch values().
  bool on_device() const { return on_device_; }

 private:
  class Twin;
  MessageBuffer();

  // In order of construction: what is prepared ends before its memory does.
  std::unique_ptr<Buffer> shared_;
  std::unique_ptr<Twin> twin_;  // null: none is used
  std::unique_ptr<PreparedMemory> prepared_;
  Flat values_;
  bool on_device_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_WIRE_MESSAGE_BUFFER_H_
