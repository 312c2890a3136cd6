// SPDX-License-Identifier: Apache-2.0
//
// Passes a SharedRing from the receiver of a stream to its sender, since gRPC carries no file
// descriptors. The sender listens on an abstract Unix socket and names it in its Hello. The
// receiver, once it has accepted the Hello, makes the ring, leaves it at that socket, and answers on
// the stream with the ring's id. Abstract names belong to a network namespace, so no ring leaves
// one. Both ends check that the other runs as the same user. Nothing here blocks.
//
// Errors say why the pair has no ring, for humans.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_RING_SOCKET_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_RING_SOCKET_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "worker/transport/grpc/shared_ring.h"

namespace gg {

class RingSocket {
 public:
  // The sender's part.
  static absl::StatusOr<std::unique_ptr<RingSocket>> Listen();
  RingSocket(const RingSocket&) = delete;
  RingSocket& operator=(const RingSocket&) = delete;
  ~RingSocket();

  uint64_t name() const { return name_; }  // never 0
  // The writer's end of the ring with this id, which Deliver has left here.
  absl::StatusOr<std::unique_ptr<SharedRing>> Take(uint64_t id);

  // The receiver's part: the reader's end of a new ring of `bytes`, left at the socket `name`.
  static absl::StatusOr<std::unique_ptr<SharedRing>> Deliver(uint64_t name, uint64_t bytes);

 private:
  RingSocket(int fd, uint64_t name) : fd_(fd), name_(name) {}

  const int fd_;
  const uint64_t name_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_RING_SOCKET_H_
