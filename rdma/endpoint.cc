// SPDX-License-Identifier: Apache-2.0
#include "rdma/endpoint.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "core/little_endian.h"

namespace gg::rdma {
namespace {

constexpr uint8_t kNeedsGrhBit = 0x80;
constexpr uint32_t kMax24 = (1 << 24) - 1;
constexpr uint16_t kFirstMulticastLid = 0xc000;
constexpr int kSmallestMtuPower = 8, kLargestMtuPower = 12;

absl::Status Malformed(absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("malformed RDMA endpoint: ", what));
}

int VersionOf(const Endpoint& endpoint) {
  return endpoint.link == Link::kInfiniBand && !IsZero(endpoint.gid) ? 2 : 1;
}

absl::Status CheckEndpoint(const Endpoint& endpoint) {
  // 0 and 1 are the subnet manager's.
  if (endpoint.queue_pair < 2 || endpoint.queue_pair > kMax24) {
    return Malformed(absl::StrCat("queue pair ", endpoint.queue_pair));
  }
  if (endpoint.first_packet > kMax24) {
    return Malformed(absl::StrCat("packet sequence number ", endpoint.first_packet));
  }
  if (endpoint.link == Link::kEthernet) {
    if (endpoint.lid != 0) return Malformed("a LID on Ethernet");
    return IsZero(endpoint.gid) || endpoint.gid[0] == 0xff ? Malformed("no unicast GID")
                                                           : absl::OkStatus();
  }
  if (endpoint.link != Link::kInfiniBand) {
    return Malformed(absl::StrCat("link ", static_cast<int>(endpoint.link)));
  }
  if (endpoint.gid[0] == 0xff) return Malformed("no unicast GID");
  return endpoint.lid == 0 || endpoint.lid >= kFirstMulticastLid
             ? Malformed(absl::StrCat("LID ", endpoint.lid))
             : absl::OkStatus();
}

}  // namespace

std::string Endpoint::ToString() const {
  return absl::StrCat("queue pair ", queue_pair, " at ",
                      link == Link::kEthernet ? GidText(gid) : absl::StrCat("LID ", lid));
}

std::string EncodeEndpoint(const Endpoint& endpoint) {
  const int version = VersionOf(endpoint);
  const int grh = version == 2 && endpoint.needs_grh ? kNeedsGrhBit : 0;
  std::string out(kEndpointBytes, '\0');
  auto* at = reinterpret_cast<uint8_t*>(out.data());
  PutLittleEndian(at, version, 1);
  PutLittleEndian(at, endpoint.queue_pair, 4);
  PutLittleEndian(at, endpoint.first_packet, 4);
  PutLittleEndian(at, static_cast<uint8_t>(endpoint.link) | grh, 1);
  PutLittleEndian(at, endpoint.lid, 2);
  at = std::copy(endpoint.gid.begin(), endpoint.gid.end(), at);
  PutLittleEndian(at, __builtin_ctz(endpoint.mtu_bytes), 1);
  return out;
}

absl::StatusOr<Endpoint> DecodeEndpoint(absl::Span<const uint8_t> bytes) {
  if (bytes.empty()) return Malformed("no bytes");
  if (bytes[0] == 0 || bytes[0] > kEndpointVersion) {
    return Malformed(absl::StrCat("version ", bytes[0], ", this program knows ", kEndpointVersion));
  }
  if (bytes.size() != kEndpointBytes) {
    return Malformed(absl::StrCat(bytes.size(), " bytes instead of ", kEndpointBytes));
  }
  const uint8_t* at = bytes.data() + 1;
  Endpoint endpoint;
  endpoint.queue_pair = static_cast<uint32_t>(TakeLittleEndian(at, 4));
  endpoint.first_packet = static_cast<uint32_t>(TakeLittleEndian(at, 4));
  const uint64_t link = TakeLittleEndian(at, 1);
  endpoint.needs_grh = bytes[0] == 2 && (link & kNeedsGrhBit) != 0;
  endpoint.link = static_cast<Link>(endpoint.needs_grh ? link ^ kNeedsGrhBit : link);
  endpoint.lid = static_cast<uint16_t>(TakeLittleEndian(at, 2));
  std::copy_n(at, endpoint.gid.size(), endpoint.gid.begin());
  at += endpoint.gid.size();
  const uint64_t mtu_power = TakeLittleEndian(at, 1);
  if (mtu_power < kSmallestMtuPower || mtu_power > kLargestMtuPower) {
    return Malformed(absl::StrCat("MTU of 2^", mtu_power, " bytes"));
  }
  endpoint.mtu_bytes = 1 << mtu_power;
  if (const absl::Status status = CheckEndpoint(endpoint); !status.ok()) return status;
  if (bytes[0] != VersionOf(endpoint)) {
    return Malformed("a GID beside a LID requires version 2, and version 2 requires both");
  }
  return endpoint;
}

absl::Status CheckReachable(const Endpoint& local, const Endpoint& remote) {
  if (local.link != remote.link) {
    return absl::FailedPreconditionError("one end is on InfiniBand, the other on Ethernet");
  }
  if (local.link == Link::kEthernet && IsIpv4(local.gid) != IsIpv4(remote.gid)) {
    return absl::FailedPreconditionError(
        absl::StrCat("one end has an IPv4 address, the other IPv6: ", GidText(local.gid), ", ",
                     GidText(remote.gid)));
  }
  if (local.needs_grh && IsZero(remote.gid)) {
    return absl::FailedPreconditionError(
        "one end needs a global route header, and the other has no GID");
  }
  return absl::OkStatus();
}

}  // namespace gg::rdma
