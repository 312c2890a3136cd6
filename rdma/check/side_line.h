// SPDX-License-Identifier: Apache-2.0
//
// A connection beside the one that is tested: what two ends of a test tell each other before and after it.
// Thread-safety: thread-compatible; the two ends of Pair() are two objects.
#ifndef GOSSIPGRAD_RDMA_CHECK_SIDE_LINE_H_
#define GOSSIPGRAD_RDMA_CHECK_SIDE_LINE_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/descriptor.h"

namespace gg::rdma {

// A number as 8 bytes, the lowest first, and the first of `bytes`, of which there are enough, taken away from them.
std::string WordBytes(uint64_t value);
uint64_t TakeWord(absl::string_view& bytes);

// All errors name the other end. kUnavailable: it cannot be reached; kAborted: it has gone; kDeadlineExceeded: nothing came in time.
class SideLine {
 public:
  // Over TCP. `peer` is HOST:PORT, as in platform/host.h. Until `deadline` it is tried again: the other end may start later.
  static absl::StatusOr<SideLine> Connect(const std::string& peer, absl::Time deadline);
  // Both ends inside this process.
  static absl::StatusOr<std::pair<SideLine, SideLine>> Pair();

  absl::Status Write(absl::string_view bytes, absl::Time deadline);
  // Exactly so many.
  absl::StatusOr<std::string> Read(size_t bytes, absl::Time deadline);
  int fd() const { return fd_.get(); }  // poll(2) says POLLRDHUP when the other end has gone

 private:
  friend class SideListener;
  SideLine(Descriptor fd, std::string peer) : fd_(std::move(fd)), peer_(std::move(peer)) {}

  Descriptor fd_;
  std::string peer_;
};

class SideListener {
 public:
  // kInvalidArgument: no HOST:PORT; kUnavailable: it cannot be listened on. Port 0 = any free one.
  static absl::StatusOr<SideListener> Open(const std::string& address);
  int port() const { return port_; }
  absl::StatusOr<SideLine> Accept(absl::Time deadline);

 private:
  SideListener(Descriptor fd, int port) : fd_(std::move(fd)), port_(port) {}

  Descriptor fd_;
  int port_;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_CHECK_SIDE_LINE_H_
