// SPDX-License-Identifier: Apache-2.0
#include "platform/network.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr char kAnyPort[] = "9";  // a route does not depend on it

using AddressList = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// Null, and why, when there is none.
AddressList LookUp(const std::string& host, int flags, int* error) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  *error = getaddrinfo(host.c_str(), kAnyPort, &hints, &found);
  return {found, &freeaddrinfo};
}

std::string TextOf(const sockaddr* address, socklen_t length, int flags) {
  std::array<char, NI_MAXHOST> text{};
  if (getnameinfo(address, length, text.data(), text.size(), nullptr, 0, flags) != 0) return "";
  return text.data();
}

socklen_t LengthOf(const sockaddr& address) {
  return address.sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
}

bool IsLinkLocal(const sockaddr& address) {
  if (address.sa_family == AF_INET) {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(address);
    return ntohl(v4.sin_addr.s_addr) >> 16 == 0xa9fe;
  }
  return IN6_IS_ADDR_LINKLOCAL(&reinterpret_cast<const sockaddr_in6&>(address).sin6_addr);
}

int MtuOf(int socket, const char* interface) {
  ifreq request = {};
  std::snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
  return ioctl(socket, SIOCGIFMTU, &request) == 0 ? request.ifr_mtu : 0;
}

}  // namespace

std::vector<InterfaceAddress> InterfaceAddresses() {
  std::vector<InterfaceAddress> out;
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return out;
  const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const absl::Cleanup clean = [&] {
    freeifaddrs(first);
    if (fd >= 0) close(fd);
  };
  for (const ifaddrs* i = first; i != nullptr; i = i->ifa_next) {
    if (i->ifa_addr == nullptr || (i->ifa_flags & IFF_UP) == 0) continue;
    if (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6) continue;
    out.push_back({.interface = i->ifa_name,
                   .address = TextOf(i->ifa_addr, LengthOf(*i->ifa_addr), NI_NUMERICHOST),
                   .mtu_bytes = MtuOf(fd, i->ifa_name),
                   .loopback = (i->ifa_flags & IFF_LOOPBACK) != 0,
                   .link_local = IsLinkLocal(*i->ifa_addr)});
  }
  return out;
}

bool IsIpAddress(const std::string& text) {
  in6_addr ignored;
  return inet_pton(AF_INET, text.c_str(), &ignored) == 1 ||
         inet_pton(AF_INET6, text.c_str(), &ignored) == 1;
}

absl::StatusOr<Route> RouteTo(const std::string& address) {
  int error = 0;
  const AddressList target = LookUp(address, AI_NUMERICHOST, &error);
  if (target == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat("'", address, "' is not an IP address"));
  }
  const int fd = socket(target->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const absl::Cleanup clean = [fd] {
    if (fd >= 0) close(fd);
  };
  if (fd < 0 || connect(fd, target->ai_addr, target->ai_addrlen) != 0) {
    return absl::UnavailableError(absl::StrCat("no route to ", address, ": ", strerror(errno)));
  }
  sockaddr_storage own = {};
  socklen_t length = sizeof own;
  auto* const source = reinterpret_cast<sockaddr*>(&own);
  Route route;
  if (getsockname(fd, source, &length) == 0) route.source = TextOf(source, length, NI_NUMERICHOST);
  const bool v4 = target->ai_family == AF_INET;
  socklen_t size = sizeof route.mtu_bytes;
  if (getsockopt(fd, v4 ? IPPROTO_IP : IPPROTO_IPV6, v4 ? IP_MTU : IPV6_MTU, &route.mtu_bytes,
                 &size) != 0) {
    route.mtu_bytes = 0;
  }
  return route;
}

absl::StatusOr<std::vector<std::string>> AddressesOf(const std::string& host) {
  int error = 0;
  const AddressList found = LookUp(host, 0, &error);
  if (found == nullptr) {
    return absl::NotFoundError(
        absl::StrCat("'", host, "' does not resolve: ", gai_strerror(error)));
  }
  std::vector<std::string> out;
  for (const addrinfo* i = found.get(); i != nullptr; i = i->ai_next) {
    std::string text = TextOf(i->ai_addr, i->ai_addrlen, NI_NUMERICHOST);
    if (std::find(out.begin(), out.end(), text) == out.end()) out.push_back(std::move(text));
  }
  return out;
}

std::string OwnAddress(const std::string& host) {
  for (const std::string& address : AddressesOf(host).value_or(std::vector<std::string>())) {
    if (const auto route = RouteTo(address); route.ok()) return route->source;
  }
  for (const InterfaceAddress& own : InterfaceAddresses()) {
    if (!own.loopback && !own.link_local) return own.address;
  }
  return "127.0.0.1";
}

absl::StatusOr<HostPort> ParseAdvertised(const std::string& text) {
  HostPort parsed = {text, 0};
  if (!IsIpAddress(text.substr(0, text.find('%'))))
    parsed = ParseHostPort(text).value_or(ParseHostPort(text + ":0").value_or(HostPort()));
  const std::string& host = parsed.host;
  const bool is_name = host.find_first_not_of("0123456789.") != std::string::npos &&
                       std::ranges::all_of(host, [](unsigned char c) {
                         return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
                       });
  if (is_name || (IsIpAddress(host.substr(0, host.find('%'))) && !IsWildcard(host))) return parsed;
  return absl::InvalidArgumentError(absl::StrCat(
      "expected HOST or HOST:PORT at which others reach this machine, got '", text, "'"));
}

std::string NameOf(const std::string& address) {
  int error = 0;
  const AddressList found = LookUp(address, AI_NUMERICHOST, &error);
  return found == nullptr ? "" : TextOf(found->ai_addr, found->ai_addrlen, NI_NAMEREQD);
}

}  // namespace gg
