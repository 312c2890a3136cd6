// SPDX-License-Identifier: Apache-2.0
//
// One outgoing connection, made without blocking and without a resolver or proxy in between, and
// kept in hand while gRPC uses it: Shutdown() makes whatever is stuck in it fail at once.
//
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SOCKET_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SOCKET_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "worker/transport/grpc/address.h"

namespace gg {

// Whether the process at the other end of a Unix socket is one of this process's user.
bool IsOfSameUser(int fd);

// Best effort: the connection works without.
void SetSocketOption(int fd, int level, int option, int value);

class Socket {
 public:
  // Begins to connect. kUnavailable names the target and the system's reason; kNotFound: nobody listens there. The connection
  // breaks when the other host's kernel has not answered for `silence`, whether there was something to send or not.
  static absl::StatusOr<Socket> Dial(const DialTarget& target, absl::Duration silence);
  // Only names the target, for a connection that gRPC makes.
  static Socket Closed(const DialTarget& target) { return Socket(-1, target.text); }

  Socket(Socket&& other) noexcept;
  Socket& operator=(Socket&&) = delete;
  ~Socket();

  // True: connected. False: not yet, ask again. Errors as Dial.
  absl::StatusOr<bool> Connected();
  const std::string& target() const { return target_; }
  int fd() const { return fd_; }  // negative once it is closed
  // A second descriptor of the same connection, for an owner that closes it.
  absl::StatusOr<int> Duplicate() const;
  void Shutdown();
  // Leaves the name of the target.
  void Close();
  bool PeerIsSameUser() const { return IsOfSameUser(fd_); }

 private:
  Socket(int fd, std::string target) : fd_(fd), target_(std::move(target)) {}
  absl::Status Error(int code, absl::string_view what) const;

  int fd_;
  std::string target_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SOCKET_H_
