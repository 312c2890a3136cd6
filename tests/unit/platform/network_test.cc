// SPDX-License-Identifier: Apache-2.0
#include "platform/network.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "platform/aside.h"

namespace gg {
namespace {

using ::testing::Contains;
using ::testing::Field;
using ::testing::HasSubstr;

TEST(Network, LoopbackIsThereAndLeadsToItself) {
  EXPECT_THAT(InterfaceAddresses(), Contains(Field(&InterfaceAddress::address, "127.0.0.1")));
  for (const InterfaceAddress& i : InterfaceAddresses()) {
    if (i.address == "127.0.0.1") {
      EXPECT_TRUE(i.loopback);
      EXPECT_FALSE(i.link_local);
      EXPECT_GT(i.mtu_bytes, 0);
    }
  }
  const auto route = RouteTo("127.0.0.1");
  ASSERT_TRUE(route.ok()) << route.status();
  EXPECT_EQ(route->source, "127.0.0.1");
}

TEST(Network, ARouteIsToAnAddressNotToAName) {
  EXPECT_EQ(RouteTo("localhost").status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(RouteTo("").status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(Network, AnAddressIsToldFromAName) {
  for (const char* address : {"10.0.0.1", "::1", "fe80::1:2"}) EXPECT_TRUE(IsIpAddress(address));
  for (const char* name : {"", "host", "10.0.0", "10.0.0.1:80", "[::1]"}) {
    EXPECT_FALSE(IsIpAddress(name)) << name;
  }
}

TEST(Network, NamesStandForAddresses) {
  const auto addresses = AddressesOf("localhost");
  ASSERT_TRUE(addresses.ok()) << addresses.status();
  EXPECT_FALSE(addresses->empty());
  const auto none = AddressesOf("no such name");
  EXPECT_EQ(none.status().code(), absl::StatusCode::kNotFound);
  EXPECT_THAT(none.status().message(), HasSubstr("'no such name' does not resolve"));
  EXPECT_EQ(NameOf("does not resolve"), "");
}

TEST(Aside, IsNotWaitedForBeyondTheDeadline) {
  // Owned by the thread that is left behind.
  const auto gate = std::make_shared<Monitor>();
  const auto open = std::make_shared<bool>(false);
  const Aside<int> aside([gate, open] {
    MutexLock lock(&gate->mu);
    RealClock().Await(
        *gate, [&] { return *open; }, absl::InfiniteFuture());
    return 7;
  });
  EXPECT_EQ(aside.Wait(absl::InfinitePast()), std::nullopt);
  {
    MutexLock lock(&gate->mu);
    *open = true;
    gate->changed.NotifyAll();
  }
  EXPECT_EQ(aside.Wait(absl::InfiniteFuture()), 7);
  EXPECT_EQ(aside.Wait(absl::InfinitePast()), 7);
}

}  // namespace
}  // namespace gg
