// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/private_network.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "platform/network.h"

namespace gg {
namespace {

struct AddressBlock {
  const char* first;
  size_t prefix_bits;
};

// The internet routes none of these.
constexpr AddressBlock kPrivateBlocks[] = {
    {"0.0.0.0", 8},      {"10.0.0.0", 8},    {"100.64.0.0", 10},  {"127.0.0.0", 8},
    {"169.254.0.0", 16}, {"172.16.0.0", 12}, {"192.168.0.0", 16}, {"198.18.0.0", 15},
    {"240.0.0.0", 4},    {"::", 127},        {"fc00::", 7},       {"fe80::", 10}};

bool IsInBlock(const std::string& address, const AddressBlock& block) {
  const int family = absl::StrContains(block.first, ':') ? AF_INET6 : AF_INET;
  std::array<uint8_t, sizeof(in6_addr)> own = {};
  std::array<uint8_t, sizeof(in6_addr)> first = {};
  if (inet_pton(family, address.c_str(), own.data()) != 1) return false;
  inet_pton(family, block.first, first.data());
  for (size_t bit = 0; bit < block.prefix_bits; ++bit) {
    if (((own[bit / 8] ^ first[bit / 8]) & (0x80U >> bit % 8)) != 0) return false;
  }
  return true;
}

bool IsPublicAddress(std::string address) {
  address.erase(std::min(address.find('%'), address.size()));  // fe80::1%eth0
  return std::ranges::none_of(kPrivateBlocks,
                              [&](const AddressBlock& block) { return IsInBlock(address, block); });
}

}  // namespace

absl::Status CheckPrivateNetwork(const std::vector<std::string>& hosts) {
  const std::set<std::string> distinct(hosts.begin(), hosts.end());
  if (distinct.size() <= 1) return absl::OkStatus();
  for (const std::string& host : distinct) {
    const auto addresses = AddressesOf(host).value_or(std::vector<std::string>());
    const auto found = std::ranges::find_if(addresses, IsPublicAddress);
    if (found == addresses.end()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "--ddp would let torch send weights without encryption, and open an unauthenticated port, "
        "at the public address ",
        *found,
        ": join the workers over a private network, such as WireGuard or Tailscale. If a firewall "
        "keeps others out and you trust the path, add --set script.env.",
        kTrustNetworkVariable, "=1"));
  }
  return absl::OkStatus();
}

}  // namespace gg
