// SPDX-License-Identifier: Apache-2.0
//
// What the other end of a connection must know, and its form on the wire.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_RDMA_ENDPOINT_H_
#define GOSSIPGRAD_RDMA_ENDPOINT_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "rdma/devices.h"

namespace gg::rdma {

struct Endpoint {
  uint32_t queue_pair = 0;    // 24 bits
  uint32_t first_packet = 0;  // sequence number that this end begins with, 24 bits
  Link link = Link::kEthernet;
  uint16_t lid = 0;  // InfiniBand
  Gid gid{};         // on InfiniBand zero where it is not known
  int mtu_bytes = 1024;
  bool needs_grh = false;  // InfiniBand: packets from and to it need a global route header

  std::string ToString() const;  // "queue pair 17 at 10.0.0.1"
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

constexpr size_t kEndpointBytes = 29;

// Version 1: a byte with the version, then the fields above in their order, little-endian, 4 4 1 2 16 bytes, and the MTU as its
// power of two in one byte.
// Version 2 has the same layout. It is used only for InfiniBand with a GID, which version 1 forbids,
// and the top bit of its link byte is `needs_grh`.
constexpr int kEndpointVersion = 2;
std::string EncodeEndpoint(const Endpoint& endpoint);
// Of bytes that anybody may have sent. kInvalidArgument: another version, length, or a value that no device has.
absl::StatusOr<Endpoint> DecodeEndpoint(absl::Span<const uint8_t> bytes);

// kFailedPrecondition: Ethernet and InfiniBand, or IPv4 and IPv6 do not reach each other; or `local` needs a
// global route header and `remote` has no GID to put in it.
absl::Status CheckReachable(const Endpoint& local, const Endpoint& remote);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_ENDPOINT_H_
