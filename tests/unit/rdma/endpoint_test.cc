// SPDX-License-Identifier: Apache-2.0
#include "rdma/endpoint.h"

#include <gtest/gtest.h>

namespace gg::rdma {
namespace {

const Endpoint kEthernet{.queue_pair = 0xabcdef,
                         .first_packet = 0x123456,
                         .gid = ParseAddress("10.0.0.1").value(),
                         .mtu_bytes = 4096};
const Endpoint kInfiniBand{
    .queue_pair = 2, .first_packet = 0, .link = Link::kInfiniBand, .lid = 0xbfff, .mtu_bytes = 256};

absl::StatusOr<Endpoint> Decode(const std::string& bytes) {
  return DecodeEndpoint({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
}

TEST(Endpoint, ComesBackFromTheWire) {
  for (const Endpoint& endpoint : {kEthernet, kInfiniBand}) {
    const std::string bytes = EncodeEndpoint(endpoint);
    EXPECT_EQ(bytes.size(), kEndpointBytes);
    const auto decoded = Decode(bytes);
    ASSERT_TRUE(decoded.ok()) << decoded.status();
    EXPECT_EQ(*decoded, endpoint);
  }
}

TEST(Endpoint, TheFormIsFixed) {
  const std::string want(
      "\x01\xef\xcd\xab\0\x56\x34\x12\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\xff\xff\x0a\0\0\x01\x0c", 29);
  EXPECT_EQ(EncodeEndpoint(kEthernet), want);
}

TEST(Endpoint, OnlyAnInfiniBandGidNeedsVersion2) {
  Endpoint global = kInfiniBand;
  global.gid = ParseAddress("fe80::7").value();
  global.needs_grh = true;
  const std::string bytes = EncodeEndpoint(global);
  EXPECT_EQ(
      bytes,
      std::string("\x02\x02\0\0\0\0\0\0\0\x82\xff\xbf\xfe\x80\0\0\0\0\0\0\0\0\0\0\0\0\0\x07\x08",
                  29));
  EXPECT_EQ(Decode(bytes).value(), global);
  EXPECT_EQ(EncodeEndpoint(kInfiniBand)[0], 1);
  EXPECT_FALSE(Decode('\x01' + bytes.substr(1)).ok());
  for (const Endpoint& plain : {kEthernet, kInfiniBand}) {
    EXPECT_FALSE(Decode('\x02' + EncodeEndpoint(plain).substr(1)).ok());
  }
  EXPECT_EQ(CheckReachable(global, kInfiniBand).code(), absl::StatusCode::kFailedPrecondition);
}

TEST(Endpoint, OtherLengthsAndVersionsAreRefused) {
  const std::string bytes = EncodeEndpoint(kEthernet);
  for (size_t length = 0; length < bytes.size(); ++length) {
    EXPECT_FALSE(Decode(bytes.substr(0, length)).ok()) << length;
  }
  EXPECT_FALSE(Decode(bytes + '\0').ok());
  std::string newer = bytes;
  newer[0] = 3;
  EXPECT_EQ(Decode(newer).status().message(),
            "malformed RDMA endpoint: version 3, this program knows 2");
}

TEST(Endpoint, ValuesThatNoDeviceHasAreRefused) {
  using Change = void (*)(Endpoint&);
  for (const Change change : std::initializer_list<Change>{
           [](Endpoint& e) { e.queue_pair = 1; }, [](Endpoint& e) { e.queue_pair = 1 << 24; },
           [](Endpoint& e) { e.first_packet = 1 << 24; },
           [](Endpoint& e) { e.link = static_cast<Link>(3); }, [](Endpoint& e) { e.lid = 1; },
           [](Endpoint& e) { e.gid = {}; }, [](Endpoint& e) { e.gid[0] = 0xff; },
           [](Endpoint& e) { e.mtu_bytes = 128; }, [](Endpoint& e) { e.mtu_bytes = 8192; }}) {
    Endpoint endpoint = kEthernet;
    change(endpoint);
    EXPECT_FALSE(Decode(EncodeEndpoint(endpoint)).ok()) << endpoint.ToString();
  }
  for (const uint16_t lid : {0, 0xc000}) {
    Endpoint endpoint = kInfiniBand;
    endpoint.lid = lid;
    EXPECT_FALSE(Decode(EncodeEndpoint(endpoint)).ok()) << lid;
  }
}

TEST(Endpoint, WhoReachesWhom) {
  Endpoint ipv6 = kEthernet;
  ipv6.gid = ParseAddress("fd00::1").value();
  EXPECT_TRUE(CheckReachable(kEthernet, kEthernet).ok());
  EXPECT_TRUE(CheckReachable(kInfiniBand, kInfiniBand).ok());
  EXPECT_EQ(CheckReachable(kEthernet, kInfiniBand).code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(CheckReachable(kEthernet, ipv6).code(), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace gg::rdma
