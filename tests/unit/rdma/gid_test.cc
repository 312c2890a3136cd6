// SPDX-License-Identifier: Apache-2.0
#include "rdma/gid.h"

#include <gtest/gtest.h>
#include <net/if.h>

#include <algorithm>
#include <vector>

namespace gg::rdma {
namespace {

TEST(Gid, AddressesAreReadAndWritten) {
  for (const char* text : {"10.77.0.1", "fd00::12", "fe80::1", "::1"}) {
    const auto gid = ParseAddress(text);
    ASSERT_TRUE(gid.ok()) << text;
    EXPECT_EQ(GidText(*gid), text);
  }
  EXPECT_EQ(GidText(ParseAddress("::ffff:10.0.0.1").value()), "10.0.0.1");
  for (const char* text : {"", "10.0.0", "[::1]", "host", "10.0.0.1:7070"}) {
    EXPECT_EQ(ParseAddress(text).status().code(), absl::StatusCode::kInvalidArgument) << text;
  }
}

TEST(Gid, SubnetsEndInsideOfAByteToo) {
  const DataAddress subnet{ParseAddress("10.77.16.5").value(), 96 + 20};
  EXPECT_TRUE(InSubnet(ParseAddress("10.77.31.255").value(), subnet));
  EXPECT_FALSE(InSubnet(ParseAddress("10.77.32.1").value(), subnet));
  EXPECT_FALSE(InSubnet(ParseAddress("fd00::1").value(), subnet));
  const DataAddress itself{subnet.address, 128};
  EXPECT_TRUE(InSubnet(subnet.address, itself));
  EXPECT_FALSE(InSubnet(ParseAddress("10.77.16.4").value(), itself));
}

TEST(Gid, TheSubnetOfAnAddressComesFromItsInterface) {
  const auto loopback = FindDataAddress("127.0.0.1");
  ASSERT_TRUE(loopback.ok()) << loopback.status();
  EXPECT_EQ(loopback->prefix_bits, 96 + 8);
  EXPECT_EQ(FindDataAddress("192.0.2.1").status().code(), absl::StatusCode::kNotFound);
}

TEST(Gid, TheLoopbackAddressIsListedWithItsInterface) {
  const std::vector<InterfaceAddress> addresses = ReadInterfaceAddresses().value();
  EXPECT_TRUE(std::ranges::any_of(addresses, [](const InterfaceAddress& own) {
    return GidText(own.address.address) == "127.0.0.1" && own.interface == if_nametoindex("lo");
  }));
}

}  // namespace
}  // namespace gg::rdma
