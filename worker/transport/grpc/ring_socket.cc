// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/ring_socket.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/host.h"
#include "worker/transport/grpc/socket.h"

namespace gg {
namespace {

constexpr int kRingSocketType = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
constexpr int kRingBacklog = 8;

absl::Status RingSocketError(absl::string_view doing) {
  return absl::UnavailableError(
      absl::StrCat("cannot ", doing, " the ring's socket: ", strerror(errno)));
}

// bind or connect. A name is a number, so a peer cannot point at any other kind of socket.
template <typename Call>
bool AtRingSocket(Call call, int fd, uint64_t name) {
  const std::string text = absl::StrCat("gossipgrad-ring-", absl::Hex(name));
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path + 1, text.data(), text.size());
  return call(fd, reinterpret_cast<const sockaddr*>(&address),
              offsetof(sockaddr_un, sun_path) + 1 + text.size()) == 0;
}

// One byte, with room for exactly one file descriptor beside it.
class DescriptorMessage {
 public:
  DescriptorMessage() {
    header_.msg_iov = &data_;
    header_.msg_iovlen = 1;
    header_.msg_control = control_;
    header_.msg_controllen = CMSG_LEN(sizeof(int));
  }
  DescriptorMessage(const DescriptorMessage&) = delete;
  DescriptorMessage& operator=(const DescriptorMessage&) = delete;

  bool Send(int connection, int fd) {
    cmsghdr* part = CMSG_FIRSTHDR(&header_);
    part->cmsg_level = SOL_SOCKET;
    part->cmsg_type = SCM_RIGHTS;
    part->cmsg_len = CMSG_LEN(sizeof(fd));
    std::memcpy(CMSG_DATA(part), &fd, sizeof(fd));
    return sendmsg(connection, &header_, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
  }

  // -1: none came.
  int Receive(int connection) {
    int fd = -1;
    if (recvmsg(connection, &header_, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != 1) return fd;
    const cmsghdr* part = CMSG_FIRSTHDR(&header_);
    if (part != nullptr && part->cmsg_level == SOL_SOCKET && part->cmsg_type == SCM_RIGHTS &&
        part->cmsg_len == CMSG_LEN(sizeof(fd))) {
      std::memcpy(&fd, CMSG_DATA(part), sizeof(fd));
    }
    return fd;
  }

 private:
  char byte_ = 0;
  iovec data_ = {.iov_base = &byte_, .iov_len = 1};
  alignas(cmsghdr) char control_[CMSG_SPACE(sizeof(int))] = {};
  msghdr header_ = {};
};

}  // namespace

absl::StatusOr<std::unique_ptr<RingSocket>> RingSocket::Listen() {
  const int fd = socket(AF_UNIX, kRingSocketType, 0);
  if (fd < 0) return RingSocketError("make");
  std::unique_ptr<RingSocket> made(new RingSocket(fd, UniqueBits() | 1));
  if (!AtRingSocket(::bind, fd, made->name_) || ::listen(fd, kRingBacklog) != 0) {
    return RingSocketError("listen on");
  }
  return made;
}

RingSocket::~RingSocket() {
  close(fd_);
}

absl::StatusOr<std::unique_ptr<SharedRing>> RingSocket::Take(uint64_t id) {
  // Any process may have connected. The kernel queues one more than the backlog.
  for (int i = 0; i <= kRingBacklog; ++i) {
    const int connection = accept4(fd_, nullptr, nullptr, SOCK_CLOEXEC);
    if (connection < 0 && errno == EAGAIN) break;
    if (connection < 0) return RingSocketError("accept on");
    const int memory = IsOfSameUser(connection) ? DescriptorMessage().Receive(connection) : -1;
    close(connection);
    if (memory < 0) continue;
    auto ring = SharedRing::Map(memory, SharedRing::End::kWriter);
    close(memory);
    if (!ring.ok() || (*ring)->id() == id) return ring;
  }
  return absl::UnavailableError("the peer's ring did not arrive");
}

absl::StatusOr<std::unique_ptr<SharedRing>> RingSocket::Deliver(uint64_t name, uint64_t bytes) {
  const int connection = socket(AF_UNIX, kRingSocketType, 0);
  if (connection < 0) return RingSocketError("make");
  const absl::Cleanup close_connection = [connection] { close(connection); };
  if (!AtRingSocket(::connect, connection, name)) return RingSocketError("connect to");
  if (!IsOfSameUser(connection)) {
    return absl::PermissionDeniedError("the two workers run as different users");
  }
  GG_ASSIGN_OR_RETURN(const int memory, SharedRing::CreateMemory(bytes));
  const absl::Cleanup close_memory = [memory] { close(memory); };
  auto ring = SharedRing::Map(memory, SharedRing::End::kReader);
  if (ring.ok() && !DescriptorMessage().Send(connection, memory)) {
    return RingSocketError("write to");
  }
  return ring;
}

}  // namespace gg
