// SPDX-License-Identifier: Apache-2.0
//
// The network as the system sees it from here: interfaces, routes and names. Addresses are texts without port and brackets.
// Thread-safety: pure reads of the system. AddressesOf and NameOf may wait for a name service, for as long as that likes.
#ifndef GOSSIPGRAD_PLATFORM_NETWORK_H_
#define GOSSIPGRAD_PLATFORM_NETWORK_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "platform/host.h"

namespace gg {

// One address of an interface that is up; an interface with two addresses is there twice.
struct InterfaceAddress {
  std::string interface;
  std::string address;
  int mtu_bytes = 0;  // of the interface; 0 = unknown
  bool loopback = false;
  bool link_local = false;  // 169.254.0.0/16 and fe80::/10: of one cable only
};
std::vector<InterfaceAddress> InterfaceAddresses();

// Of version 4 or 6, rather than a name.
bool IsIpAddress(const std::string& text);

// How packets go to `address`. Nothing is sent.
struct Route {
  // Address of this machine that they carry; `address` itself where that is this machine.
  std::string source;
  int mtu_bytes = 0;  // largest packet that is known to get through; 0 = unknown
};
// kInvalidArgument: not an IP address. kUnavailable: no route.
absl::StatusOr<Route> RouteTo(const std::string& address);

// Of a host's name, in the order of the system. kNotFound: it has none; says why.
absl::StatusOr<std::vector<std::string>> AddressesOf(const std::string& host);
// This machine's address on the way to `host`. If that is "" or unknown, its first one that others
// could use, or loopback.
std::string OwnAddress(const std::string& host);

// "HOST" or "HOST:PORT", where others can connect; port 0 if there is none. kInvalidArgument otherwise.
absl::StatusOr<HostPort> ParseAdvertised(const std::string& text);

inline bool IsWildcard(const std::string& host) {
  return host == "0.0.0.0" || host == "::";
}

// "" when the address has none.
std::string NameOf(const std::string& address);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_NETWORK_H_
