// SPDX-License-Identifier: Apache-2.0
#include "rdma/check/side_line.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/little_endian.h"
#include "core/status.h"
#include "platform/host.h"

namespace gg::rdma {
namespace {

using Found = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

absl::Status SocketError(absl::string_view what, int error = errno) {
  const std::string text = absl::StrCat(what, ": ", strerror(error));
  const bool gone = error == EPIPE || error == ECONNRESET;
  return gone ? absl::AbortedError(text) : absl::UnavailableError(text);
}

absl::StatusOr<Found> Resolve(const std::string& address, int flags) {
  GG_ASSIGN_OR_RETURN(const HostPort target, ParseHostPort(address));
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error =
      getaddrinfo(target.host.c_str(), absl::StrCat(target.port).c_str(), &hints, &found);
  if (error != 0) {
    return absl::UnavailableError(
        absl::StrCat("cannot resolve '", target.host, "': ", gai_strerror(error)));
  }
  return Found(found, &freeaddrinfo);
}

Descriptor MakeSocket(const addrinfo& target) {
  return Descriptor(socket(target.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

// False: not until `deadline`.
bool WaitFor(const Descriptor& fd, int16_t events, absl::Time deadline) {
  for (;;) {
    // Rounded up: a wait of less than a millisecond is no busy loop.
    const absl::Duration left = absl::Ceil(deadline - RealClock().Now(), absl::Milliseconds(1));
    constexpr int64_t kLongest = 60'000;
    const int64_t milliseconds = std::clamp<int64_t>(absl::ToInt64Milliseconds(left), 0, kLongest);
    pollfd news{fd.get(), events, 0};
    if (poll(&news, 1, static_cast<int>(milliseconds)) > 0) return true;
    if (RealClock().Now() >= deadline) return false;
  }
}

// What became of a connection that was under way.
int ErrorOf(const Descriptor& fd) {
  int error = 0;
  socklen_t length = sizeof(error);
  return getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &length) == 0 ? error : errno;
}

// One attempt at all addresses.
absl::StatusOr<Descriptor> ConnectOnce(const std::string& peer, absl::Time deadline) {
  GG_ASSIGN_OR_RETURN(const Found found, Resolve(peer, 0));
  absl::Status why;
  for (const addrinfo* target = found.get(); target != nullptr; target = target->ai_next) {
    Descriptor fd = MakeSocket(*target);
    int error = connect(fd.get(), target->ai_addr, target->ai_addrlen) == 0 ? 0 : errno;
    if (error == EINPROGRESS) error = WaitFor(fd, POLLOUT, deadline) ? ErrorOf(fd) : ETIMEDOUT;
    if (error == 0) return fd;
    why = SocketError(absl::StrCat("cannot connect to ", peer), error);
  }
  return why;
}

}  // namespace

std::string WordBytes(uint64_t value) {
  std::string bytes(sizeof(value), '\0');
  auto* to = reinterpret_cast<uint8_t*>(bytes.data());
  PutLittleEndian(to, value, sizeof(value));
  return bytes;
}

uint64_t TakeWord(absl::string_view& bytes) {
  const auto* from = reinterpret_cast<const uint8_t*>(bytes.data());
  const uint64_t value = TakeLittleEndian(from, sizeof(value));
  bytes.remove_prefix(sizeof(value));
  return value;
}

absl::StatusOr<SideLine> SideLine::Connect(const std::string& peer, absl::Time deadline) {
  constexpr absl::Duration kPause = absl::Milliseconds(200);
  GG_RETURN_IF_ERROR(ParseHostPort(peer).status());
  for (;;) {
    absl::StatusOr<Descriptor> fd = ConnectOnce(peer, deadline);
    if (fd.ok()) return SideLine(*std::move(fd), peer);
    if (RealClock().Now() + kPause >= deadline) return fd.status();
    Monitor nobody;
    MutexLock lock(&nobody.mu);
    RealClock().Await(
        nobody, [] { return false; }, RealClock().Now() + kPause);
  }
}

absl::StatusOr<std::pair<SideLine, SideLine>> SideLine::Pair() {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return SocketError("cannot make a pair of sockets");
  }
  return std::pair(SideLine(Descriptor(ends[0]), "this machine"),
                   SideLine(Descriptor(ends[1]), "this machine"));
}

absl::Status SideLine::Write(absl::string_view bytes, absl::Time deadline) {
  while (!bytes.empty()) {
    const ssize_t written = send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (written > 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno != EAGAIN && errno != EINTR) {
      return SocketError(absl::StrCat("connection to ", peer_));
    } else if (!WaitFor(fd_, POLLOUT, deadline)) {
      return absl::DeadlineExceededError(absl::StrCat(peer_, " does not read"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> SideLine::Read(size_t bytes, absl::Time deadline) {
  std::string text(bytes, '\0');
  for (size_t have = 0; have < bytes;) {
    const ssize_t got = recv(fd_.get(), text.data() + have, bytes - have, 0);
    if (got > 0) {
      have += static_cast<size_t>(got);
    } else if (got == 0) {
      return absl::AbortedError(absl::StrCat(peer_, " has closed the connection"));
    } else if (errno != EAGAIN && errno != EINTR) {
      return SocketError(absl::StrCat("connection to ", peer_));
    } else if (!WaitFor(fd_, POLLIN, deadline)) {
      return absl::DeadlineExceededError(absl::StrCat(peer_, " does not answer"));
    }
  }
  return text;
}

absl::StatusOr<SideListener> SideListener::Open(const std::string& address) {
  GG_ASSIGN_OR_RETURN(const Found found, Resolve(address, AI_PASSIVE));
  const std::string what = absl::StrCat("cannot listen on ", address);
  Descriptor fd = MakeSocket(*found);
  const int yes = 1;
  // Only a convenience: without it a second test within a minute needs another port.
  (void)setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  if (bind(fd.get(), found->ai_addr, found->ai_addrlen) != 0 || listen(fd.get(), 1) != 0) {
    return SocketError(what);
  }
  sockaddr_storage bound{};
  socklen_t length = sizeof(bound);
  if (getsockname(fd.get(), reinterpret_cast<sockaddr*>(&bound), &length) != 0) {
    return SocketError(what);
  }
  const in_port_t port = bound.ss_family == AF_INET6
                             ? reinterpret_cast<const sockaddr_in6&>(bound).sin6_port
                             : reinterpret_cast<const sockaddr_in&>(bound).sin_port;
  return SideListener(std::move(fd), ntohs(port));
}

absl::StatusOr<SideLine> SideListener::Accept(absl::Time deadline) {
  for (;;) {
    Descriptor fd(accept4(fd_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (fd.get() >= 0) return SideLine(std::move(fd), "the other end");
    if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
      return SocketError("cannot take a connection");
    }
    if (!WaitFor(fd_, POLLIN, deadline)) return absl::DeadlineExceededError("nobody has connected");
  }
}

}  // namespace gg::rdma
