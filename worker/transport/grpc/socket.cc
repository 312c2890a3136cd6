// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/socket.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr int kKeepAliveProbes = 6;
constexpr int kUnixBufferBytes = 512 << 10;  // as much of it as the system allows

// A host that vanished without a word is noticed by the kernel's own probes, which a stopped process still answers. There are none
// while something has been sent that is not acknowledged: that has a limit of its own, by default a quarter of an hour.
void LimitSilence(int fd, absl::Duration silence) {
  const int seconds = std::max(1, static_cast<int>(absl::ToInt64Seconds(silence)));
  const int interval = std::max(1, seconds / (kKeepAliveProbes + 3));
  SetSocketOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPIDLE,
                  std::max(1, seconds - kKeepAliveProbes * interval));
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, interval);
  SetSocketOption(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveProbes);
  SetSocketOption(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, 1000 * seconds);
}

}  // namespace

absl::Status Socket::Error(int code, absl::string_view what) const {
  const std::string message = absl::StrCat(what, " ", target_, ": ", strerror(code));
  return code == ECONNREFUSED ? absl::NotFoundError(message) : absl::UnavailableError(message);
}

absl::StatusOr<Socket> Socket::Dial(const DialTarget& target, absl::Duration silence) {
  Socket socket(::socket(target.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
                target.text);
  if (socket.fd_ < 0) return socket.Error(errno, "cannot make a socket for");
  if (target.address.ss_family == AF_UNIX) {
    SetSocketOption(socket.fd_, SOL_SOCKET, SO_SNDBUF, kUnixBufferBytes);
  } else {
    SetSocketOption(socket.fd_, IPPROTO_TCP, TCP_NODELAY, 1);
    LimitSilence(socket.fd_, silence);
  }
  if (connect(socket.fd_, reinterpret_cast<const sockaddr*>(&target.address), target.length) != 0 &&
      errno != EINPROGRESS) {
    return socket.Error(errno, "cannot connect to");
  }
  return socket;
}

Socket::Socket(Socket&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)), target_(std::move(other.target_)) {}

Socket::~Socket() {
  Close();
}

absl::StatusOr<bool> Socket::Connected() {
  pollfd poll_fd = {.fd = fd_, .events = POLLOUT, .revents = 0};
  if (poll(&poll_fd, 1, 0) <= 0) return false;
  int error = 0;
  socklen_t length = sizeof(error);
  if (getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error != 0) return Error(error, "cannot connect to");
  return true;
}

absl::StatusOr<int> Socket::Duplicate() const {
  const int fd = fcntl(fd_, F_DUPFD_CLOEXEC, 0);
  if (fd < 0) return Error(errno, "cannot duplicate the connection to");
  return fd;
}

void Socket::Shutdown() {
  if (fd_ >= 0) shutdown(fd_, SHUT_RDWR);
}

void Socket::Close() {
  if (fd_ >= 0) close(std::exchange(fd_, -1));
}

void SetSocketOption(int fd, int level, int option, int value) {
  (void)setsockopt(fd, level, option, &value, sizeof(value));
}

bool IsOfSameUser(int fd) {
  ucred peer = {};
  socklen_t length = sizeof(peer);
  return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0 && peer.uid == geteuid();
}

}  // namespace gg
