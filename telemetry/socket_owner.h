// SPDX-License-Identifier: Apache-2.0
//
// Finds the user at the other end of a TCP connection within this machine.
// Thread-safety: a pure read of the system. It takes time in proportion to the machine's sockets.
#ifndef GOSSIPGRAD_TELEMETRY_SOCKET_OWNER_H_
#define GOSSIPGRAD_TELEMETRY_SOCKET_OWNER_H_

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <optional>

namespace gg {

struct SocketEnd {
  std::array<unsigned char, 16> address = {};  // IPv6 in network order; IPv4 as ::ffff:A.B.C.D
  uint16_t port = 0;
};

// Returns the user who has made the socket that leads from `from` to `to`. Returns nothing if no
// process in this network namespace has such a socket open, or if /proc cannot be read.
std::optional<uid_t> OwnerOfTcpSocket(const SocketEnd& from, const SocketEnd& to);

}  // namespace gg

#endif  // GOSSIPGRAD_TELEMETRY_SOCKET_OWNER_H_
