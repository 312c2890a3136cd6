// SPDX-License-Identifier: Apache-2.0
#include "rdma/port_choice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/support/first_port.h"

namespace gg::rdma {
namespace {

using ::testing::HasSubstr;
using Kind = GidEntry::Kind;

struct GidRow {
  const char* address;
  Kind kind;
};

DeviceDescription Ethernet(const std::string& name, const std::vector<GidRow>& gids) {
  PortDescription port;
  for (const GidRow& row : gids) {
    port.gids.push_back(
        {static_cast<int>(port.gids.size()), ParseAddress(row.address).value(), row.kind});
  }
  return {.name = name, .problem = "", .limits = {}, .ports = {port}};
}

DeviceDescription InfiniBand(const std::string& name, uint16_t lid) {
  return {.name = name,
          .problem = "",
          .limits = {},
          .ports = {{.link = Link::kInfiniBand, .lid = lid}}};
}

PortWish Address(const char* address, int prefix_bits = 96 + 24) {
  return {.data_address = DataAddress{ParseAddress(address).value(), prefix_bits}};
}

PortWish Named(const std::string& port, PortWish wish = {}) {
  wish.port = port;
  return wish;
}

// The GID that is taken, as text, or the reason.
std::string Taken(const std::vector<DeviceDescription>& devices, const PortWish& wish) {
  const auto chosen = ChoosePort(devices, wish);
  if (!chosen.ok()) {
    EXPECT_EQ(chosen.status().code(), absl::StatusCode::kUnavailable);
    return std::string(chosen.status().message());
  }
  return absl::StrCat(chosen->device, ":", chosen->port.number, " ",
                      chosen->port.link == Link::kEthernet
                          ? absl::StrCat(GidText(chosen->gid.gid), " at ", chosen->gid.index)
                          : "LID");
}

TEST(PortChoice, SetsOfGids) {
  const std::vector<GidRow> link_local = {{"fe80::1", Kind::kRoceV1}, {"fe80::1", Kind::kRoceV2}};
  const std::vector<GidRow> v1_only = {{"fe80::1", Kind::kRoceV1}, {"10.0.0.1", Kind::kRoceV1}};
  const std::vector<GidRow> usual = {{"fe80::1", Kind::kRoceV1},
                                     {"fe80::1", Kind::kRoceV2},
                                     {"10.0.0.1", Kind::kRoceV1},
                                     {"10.0.0.1", Kind::kRoceV2}};
  const std::vector<GidRow> ipv6 = {{"fe80::1", Kind::kRoceV2}, {"fd00::1", Kind::kRoceV2}};
  const std::vector<GidRow> two_subnets = {
      {"10.0.1.1", Kind::kRoceV2}, {"10.0.0.9", Kind::kRoceV2}, {"10.0.0.1", Kind::kRoceV2}};
  const std::vector<GidRow> both_families = {{"fd00::1", Kind::kRoceV2},
                                             {"10.0.1.1", Kind::kRoceV2}};
  struct Row {
    const std::vector<GidRow>& gids;
    PortWish wish;
    std::string taken;
  };
  for (const Row& row : {
           Row{link_local, Address("10.0.0.1"), "link-local addresses only"},
           Row{link_local, Named("a"), "link-local addresses only"},
           Row{v1_only, Address("10.0.0.1"), "RoCE v1 only"},
           Row{{}, Address("10.0.0.1"), "has no GID"},
           Row{usual, Address("10.0.0.1"), "a:1 10.0.0.1 at 3"},
           Row{usual, Address("10.0.0.2"), "a:1 10.0.0.1 at 3"},
           Row{usual, Address("10.0.9.1"), "a:1 10.0.0.1 at 3"},
           Row{usual, {}, "a:1 10.0.0.1 at 3"},
           Row{usual, Named("a", Address("10.0.9.1")), "a:1 10.0.0.1 at 3"},
           Row{ipv6, Address("fd00::1", 64), "a:1 fd00::1 at 1"},
           Row{ipv6, Address("10.0.0.1"), "a:1 fd00::1 at 1"},
           Row{ipv6, Named("a"), "a:1 fd00::1 at 1"},
           Row{two_subnets, Address("10.0.0.1"), "a:1 10.0.0.1 at 2"},
           Row{two_subnets, Address("10.0.0.2"), "a:1 10.0.0.9 at 1"},
           Row{both_families, Named("a"), "a:1 10.0.1.1 at 1"},
           Row{both_families, Named("a", Address("fd01::1", 64)), "a:1 fd00::1 at 0"},
       }) {
    EXPECT_THAT(Taken({Ethernet("a", row.gids)}, row.wish), HasSubstr(row.taken));
  }
}

TEST(PortChoice, AddressesOfOtherNamespacesNeedTheirIndex) {
  DeviceDescription shared =
      Ethernet("a", {{"10.0.0.1", Kind::kRoceV2}, {"10.0.0.5", Kind::kRoceV2}});
  shared.ports[0].gids[0].own = false;
  EXPECT_EQ(Taken({shared}, Named("a")), "a:1 10.0.0.5 at 1");
  EXPECT_EQ(Taken({shared}, {.fabric = {.gid_index = 0}}), "a:1 10.0.0.1 at 0");
  EXPECT_THAT(Taken({shared}, {.fabric = {.gid_index = 2}}), HasSubstr("no GID at index 2"));
  shared.ports[0].gids[1].own = false;
  EXPECT_THAT(Taken({shared}, Named("a")), HasSubstr("belong to other network namespaces"));
}

TEST(PortChoice, AnAddressIsKeptUnlessItIsGoneOrTheDataAddressReturns) {
  const auto port = [](const std::vector<const char*>& addresses) {
    std::vector<GidRow> rows;
    rows.reserve(addresses.size());
    for (const char* address : addresses) rows.push_back({address, Kind::kRoceV2});
    return Ethernet("a", rows);
  };
  ChosenPort chosen = ChoosePort({port({"10.0.0.1"})}, Address("10.0.0.1")).value();
  const auto again = [&](const std::vector<const char*>& addresses) {
    chosen = ChooseAgain(port(addresses), chosen).value();
    return absl::StrCat(GidText(chosen.gid.gid), " at ", chosen.gid.index);
  };
  EXPECT_EQ(again({"10.9.0.1"}), "10.9.0.1 at 0");
  EXPECT_EQ(again({"10.8.0.1", "10.9.0.1"}), "10.9.0.1 at 1");
  EXPECT_EQ(again({"10.8.0.1", "10.9.0.1", "10.0.0.1"}), "10.0.0.1 at 2");
  EXPECT_EQ(ChooseAgain(port({"fd00::1"}), chosen).status().code(), absl::StatusCode::kUnavailable);
}

TEST(PortChoice, PartitionKeys) {
  DeviceDescription device = InfiniBand("a", 7);
  device.ports[0].pkeys = {0x7fff, 0x8000, 0x0001, 0x8001, 0x0002};
  const auto index = [&](std::optional<int> key) {
    return ChoosePort({device}, {.fabric = {.pkey = key}}).value().pkey_index;
  };
  EXPECT_EQ(index(std::nullopt), 3);
  EXPECT_EQ(index(0x0001), 3);
  EXPECT_EQ(index(0x8002), 4);
  EXPECT_EQ(index(0xffff), 0);
  EXPECT_THAT(Taken({device}, {.fabric = {.pkey = 3}}),
              HasSubstr("0x0003 (--rdma-pkey); its keys: 0x7fff at index 0, 0x0001 at index 2"));
}

TEST(PortChoice, AmongDevices) {
  const std::vector<DeviceDescription> devices = {InfiniBand("mlx5_0", 7), InfiniBand("mlx5_1", 8),
                                                  Ethernet("mlx5_2", {{"10.0.0.9", Kind::kRoceV2}}),
                                                  Ethernet("rxe0", {{"10.0.0.1", Kind::kRoceV2}})};
  EXPECT_EQ(Taken(devices, Address("10.0.0.1")), "rxe0:1 10.0.0.1 at 0");
  EXPECT_EQ(Taken(devices, Address("10.0.0.2")), "mlx5_2:1 10.0.0.9 at 0");
  EXPECT_EQ(Taken(devices, Address("10.0.1.1")), "mlx5_0:1 LID");
  EXPECT_EQ(Taken(devices, {}), "mlx5_0:1 LID");
  EXPECT_EQ(Taken(devices, Named("mlx5_1", Address("10.0.0.1"))), "mlx5_1:1 LID");
  EXPECT_EQ(Taken(devices, Named("mlx5_*", Address("10.0.0.1"))), "mlx5_2:1 10.0.0.9 at 0");
  EXPECT_EQ(Taken(devices, Named("rxe0:1")), "rxe0:1 10.0.0.1 at 0");
  const std::string none = Taken(devices, Named("rxe0:2"));
  for (const char* reason : {"mlx5_0:1: the list 'rxe0:2' skips it",
                             "mlx5_2:1: ", "rxe0:1: the list 'rxe0:2' skips it"}) {
    EXPECT_THAT(none, HasSubstr(reason));
  }
}

// The ports that are used together, each with its rail.
std::string Together(const std::vector<DeviceDescription>& devices, const PortWish& wish) {
  const auto ports = ChoosePorts(devices, wish);
  if (!ports.ok()) return std::string(ports.status().message());
  return absl::StrJoin(*ports, " ", [](std::string* out, const ChosenPort& port) {
    absl::StrAppend(out, port.device, "=", port.rail);
  });
}

TEST(PortChoice, APatternNamesPortsThatAreUsedTogether) {
  std::vector<DeviceDescription> devices = {Ethernet("mlx5_2", {{"10.0.2.1", Kind::kRoceV2}}),
                                            Ethernet("mlx5_0", {{"10.0.0.1", Kind::kRoceV2}}),
                                            Ethernet("mlx5_1", {{"10.0.1.1", Kind::kRoceV2}}),
                                            Ethernet("rxe0", {{"10.0.3.1", Kind::kRoceV2}}),
                                            InfiniBand("mlx5_3", 7),
                                            Ethernet("mlx5_4", {{"fd00::1", Kind::kRoceV2}}),
                                            Ethernet("mlx5_5", {{"fe80::1", Kind::kRoceV2}})};
  const PortWish wish = Named("mlx5_*", Address("10.0.1.1"));
  EXPECT_EQ(Together(devices, wish), "mlx5_0=0 mlx5_1=1 mlx5_2=2");
  EXPECT_EQ(Together(devices, Named("mlx5_1")), "mlx5_1=0");
  EXPECT_EQ(Together(devices, Address("10.0.1.2")), "mlx5_1=0");
  // Another machine has them all: the numbers stay.
  devices[1].ports[0].active = false;
  EXPECT_EQ(Together(devices, wish), "mlx5_1=1 mlx5_2=2");
  EXPECT_THAT(Together(devices, Named("qib*")), HasSubstr("qib*: no such device among mlx5_2"));
}

TEST(PortChoice, EachPortPassedOverHasItsReason) {
  std::vector<DeviceDescription> devices = {
      Ethernet("a", {{"10.0.0.1", Kind::kRoceV2}}),
      Ethernet("b", {{"10.0.0.1", Kind::kRoceV2}}),
      InfiniBand("c", 0),
      {.name = "d", .problem = "Permission denied", .limits = {}, .ports = {}},
      Ethernet("e", {{"10.0.1.1", Kind::kRoceV2}})};
  devices[0].ports[0].active = false;
  const auto chosen = ChoosePort(devices, Address("10.0.0.1"));
  ASSERT_TRUE(chosen.ok()) << chosen.status();
  EXPECT_EQ(chosen->device, "b");
  EXPECT_THAT(
      chosen->passed_over,
      ::testing::UnorderedElementsAre(
          HasSubstr("a:1: the port is down"), HasSubstr("c:1: it has no LID"),
          HasSubstr("d: Permission denied"), HasSubstr("e:1: b:1 is as fast, and on the network")));
  EXPECT_THAT(Taken({}, {}), HasSubstr("there is none"));
}

}  // namespace
}  // namespace gg::rdma
