// SPDX-License-Identifier: Apache-2.0
#include "rdma/gid.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::rdma {
namespace {

constexpr int kIpv4Bits = 96;  // that an IPv4 address has before its own
constexpr std::array<uint8_t, 12> kIpv4Prefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

Gid MapIpv4(const in_addr& address) {
  Gid gid{};
  std::copy(kIpv4Prefix.begin(), kIpv4Prefix.end(), gid.begin());
  std::memcpy(gid.data() + kIpv4Prefix.size(), &address, sizeof(address));
  return gid;
}

std::optional<Gid> FromSocketAddress(const sockaddr* address) {
  if (address == nullptr) return std::nullopt;
  if (address->sa_family == AF_INET) {
    return MapIpv4(reinterpret_cast<const sockaddr_in*>(address)->sin_addr);
  }
  if (address->sa_family != AF_INET6) return std::nullopt;
  Gid gid;
  std::memcpy(gid.data(), &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr, gid.size());
  return gid;
}

int BitsOfMask(const sockaddr* mask, bool ipv4) {
  if (mask == nullptr) return 128;
  const auto* bytes =
      ipv4 ? reinterpret_cast<const uint8_t*>(&reinterpret_cast<const sockaddr_in*>(mask)->sin_addr)
           : reinterpret_cast<const uint8_t*>(
                 &reinterpret_cast<const sockaddr_in6*>(mask)->sin6_addr);
  int bits = ipv4 ? kIpv4Bits : 0;
  for (int i = 0; i < (ipv4 ? 4 : 16); ++i) bits += __builtin_popcount(bytes[i]);
  return bits;
}

}  // namespace

std::string GidText(const Gid& gid) {
  char text[INET6_ADDRSTRLEN] = "";
  if (IsIpv4(gid)) {
    inet_ntop(AF_INET, gid.data() + kIpv4Prefix.size(), text, sizeof(text));
  } else {
    inet_ntop(AF_INET6, gid.data(), text, sizeof(text));
  }
  return text;
}

absl::StatusOr<Gid> ParseAddress(absl::string_view text) {
  const std::string copy(text);
  in_addr ipv4;
  if (inet_pton(AF_INET, copy.c_str(), &ipv4) == 1) return MapIpv4(ipv4);
  Gid gid;
  if (inet_pton(AF_INET6, copy.c_str(), gid.data()) == 1) return gid;
  return absl::InvalidArgumentError(absl::StrCat("'", text, "' is not an IPv4 or IPv6 address"));
}

bool IsZero(const Gid& gid) {
  return gid == Gid{};
}

bool IsIpv4(const Gid& gid) {
  return std::equal(kIpv4Prefix.begin(), kIpv4Prefix.end(), gid.begin());
}

bool IsLinkLocal(const Gid& gid) {
  return gid[0] == 0xfe && (gid[1] & 0xc0) == 0x80;
}

uint16_t FloatingLid(const Gid& gid) {
  return static_cast<uint16_t>(gid[4] << 8 | gid[5]);
}

bool SameInfiniBandSubnet(const Gid& a, const Gid& b) {
  return std::equal(a.begin(), a.begin() + 4, b.begin()) && a[6] == b[6] && a[7] == b[7];
}

bool InSubnet(const Gid& gid, const DataAddress& subnet) {
  const int bytes = subnet.prefix_bits / 8, bits = subnet.prefix_bits % 8;
  if (!std::equal(gid.begin(), gid.begin() + bytes, subnet.address.begin())) return false;
  return bits == 0 || ((gid[bytes] ^ subnet.address[bytes]) >> (8 - bits)) == 0;
}

absl::StatusOr<std::vector<InterfaceAddress>> ReadInterfaceAddresses() {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) {
    return absl::ErrnoToStatus(errno, "cannot read the network interfaces");
  }
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
  std::vector<InterfaceAddress> addresses;
  for (const ifaddrs* i = first; i != nullptr; i = i->ifa_next) {
    const std::optional<Gid> gid = FromSocketAddress(i->ifa_addr);
    if (!gid.has_value()) continue;
    addresses.push_back(
        {if_nametoindex(i->ifa_name), {*gid, BitsOfMask(i->ifa_netmask, IsIpv4(*gid))}});
  }
  return addresses;
}

absl::StatusOr<DataAddress> FindDataAddress(absl::string_view address) {
  GG_ASSIGN_OR_RETURN(const Gid wanted, ParseAddress(address));
  GG_ASSIGN_OR_RETURN(const std::vector<InterfaceAddress> addresses, ReadInterfaceAddresses());
  for (const InterfaceAddress& own : addresses) {
    if (own.address.address == wanted) return own.address;
  }
  return absl::NotFoundError(
      absl::StrCat("no network interface of this machine has the address ", address));
}

}  // namespace gg::rdma
