// SPDX-License-Identifier: Apache-2.0
#include "worker/script/link/link_server.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "absl/strings/str_cat.h"

// The headers of glibc 2.28 predate these calls.
#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif

namespace gg {

std::unique_ptr<LinkServer> LinkServer::Make(int link) {
  std::unique_ptr<LinkServer> server(new LinkServer);
  server->link_ = Descriptor(fcntl(link, F_DUPFD_CLOEXEC, 0));
  server->socket_ = Descriptor(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  std::array<uint64_t, 3> bits{};
  struct stat file {};
  if (getrandom(bits.data(), sizeof(bits), 0) < 0 || fstat(server->link_.get(), &file) != 0) {
    return nullptr;
  }
  // Every user can see the name, but only the worker's user can read a script's environment.
  const std::string name = absl::StrCat("gossipgrad-", absl::Hex(bits[0]));
  server->secret_ = absl::StrCat(absl::Hex(bits[1]), absl::Hex(bits[2]));
  server->address_ = absl::StrCat(name, ":", server->secret_, ":", file.st_ino);
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(address.sun_path + 1, name.size());
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  const int fd = server->socket_.get(), on = 1;
  if (setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) != 0 ||
      bind(fd, reinterpret_cast<const sockaddr*>(&address), length) != 0) {
    return nullptr;
  }
  return server;
}

void LinkServer::Serve(absl::Duration timeout) {
  pollfd asked{socket_.get(), POLLIN, 0};
  if (poll(&asked, 1, static_cast<int>(absl::ToInt64Milliseconds(timeout))) <= 0) return;
  std::array<char, 64> text{};
  iovec part{text.data(), text.size()};
  sockaddr_un from{};
  // No room for descriptors beside the credentials, so the kernel discards any that were sent.
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  msghdr message{};
  message.msg_name = &from;
  message.msg_namelen = sizeof(from);
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const ssize_t bytes = recvmsg(socket_.get(), &message, MSG_CMSG_CLOEXEC);
  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (bytes <= 0 || header == nullptr || header->cmsg_type != SCM_CREDENTIALS ||
      absl::string_view(text.data(), static_cast<size_t>(bytes)) != secret_) {
    return;
  }
  ucred sender{};
  std::memcpy(&sender, CMSG_DATA(header), sizeof(sender));

  const int link = link_.get();
  part.iov_len = 1;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof(link));
  std::memcpy(CMSG_DATA(header), &link, sizeof(link));
  message.msg_controllen = link >= 0 ? CMSG_SPACE(sizeof(link)) : 0;
  if (link >= 0) {
    joined_ = static_cast<int>(syscall(SYS_pidfd_open, sender.pid, 0));
    joined_pid_ = sender.pid;
  }
  sendmsg(socket_.get(), &message, MSG_NOSIGNAL);  // the sender has a deadline
  link_.Close();
}

bool LinkServer::JoinedRuns() const {
  pollfd ended{joined_, POLLIN, 0};
  return ended.fd >= 0 && poll(&ended, 1, 0) == 0;
}

bool LinkServer::SignalJoined(int signal) const {
  return JoinedRuns() && syscall(SYS_pidfd_send_signal, joined_.load(), signal, nullptr, 0) == 0;
}

}  // namespace gg
