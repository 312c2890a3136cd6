// SPDX-License-Identifier: Apache-2.0
//
// Addresses as RDMA has them: 16 bytes that hold an IPv6 address, an IPv4 address mapped into one (::ffff:10.0.0.1), or
// what InfiniBand's subnet manager gave out.
// Thread-safety: pure functions, except the last two, which read the interfaces.
#ifndef GOSSIPGRAD_RDMA_GID_H_
#define GOSSIPGRAD_RDMA_GID_H_

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg::rdma {

using Gid = std::array<uint8_t, 16>;

// "10.0.0.1", "fd00::1".
std::string GidText(const Gid& gid);
// An IPv4 or IPv6 address without port and brackets. kInvalidArgument: it is neither.
absl::StatusOr<Gid> ParseAddress(absl::string_view text);

bool IsZero(const Gid& gid);
bool IsIpv4(const Gid& gid);
// Of one cable only: fe80::/10.
bool IsLinkLocal(const Gid& gid);

// On InfiniBand with routers, bytes 4 and 5 of a GID may hold the LID by which other subnets reach
// the port (FLID); 0 = none. The rest of the first eight bytes identifies the subnet.
uint16_t FloatingLid(const Gid& gid);
bool SameInfiniBandSubnet(const Gid& a, const Gid& b);

// The address of this worker that its peers use, with the part of it that its subnet shares.
struct DataAddress {
  Gid address{};
  int prefix_bits = 128;  // of all 128: 96 + 24 for 10.0.0.1/24
};
bool InSubnet(const Gid& gid, const DataAddress& subnet);

struct InterfaceAddress {
  uint32_t interface = 0;  // index, unique only within a network namespace
  DataAddress address;
};
// The addresses of this process's network namespace.
absl::StatusOr<std::vector<InterfaceAddress>> ReadInterfaceAddresses();

// kInvalidArgument as for ParseAddress; kNotFound: no interface of this machine has it.
absl::StatusOr<DataAddress> FindDataAddress(absl::string_view address);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_GID_H_
