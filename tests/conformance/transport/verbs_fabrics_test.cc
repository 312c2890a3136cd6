// SPDX-License-Identifier: Apache-2.0
//
// Fabrics with routers, virtual functions, partitions, traffic classes and adapters shared by Pods.
#include <string>
#include <utility>
#include <vector>

#include "rdma/endpoint.h"
#include "tests/conformance/transport/verbs_faults.h"
#include "worker/transport/verbs/record.h"

namespace gg {
namespace {

class VerbsFabrics : public VerbsFaults {
 protected:
  static rdma::GidEntry GidOf(int index, const char* address, bool own = true) {
    return {.index = index, .gid = rdma::ParseAddress(address).value(), .own = own};
  }
  rdma::PortDescription& Port(size_t end) { return devices_[end].ports.front(); }
  void UseRoce() {
    devices_ = {rdma::FakeDevice("fake0", "10.0.0.1"), rdma::FakeDevice("fake1", "10.0.0.2")};
  }
  void Begin() {
    MakeFabric(devices_);
    options_.retry_after = retry_after_;
    AddEnd();
    AddEnd();
    JoinAll();
    ExchangeMany(++step_);
  }
  void ExpectOnlyVerbs() {
    ASSERT_FALSE(Changes().empty());
    for (const PairChange& change : Changes()) EXPECT_EQ(change.way, Way::kVerbs) << change.reason;
  }
  void ExchangeUntil(Way way) {
    EXPECT_TRUE(Eventually([&] {
      ExchangeMany(++step_);
      return LastWayTo(0) == way && LastWayTo(1) == way;
    }));
  }

  std::vector<rdma::DeviceDescription> devices_ = {rdma::FakeInfiniBand("fake0", 1, "fe80::a"),
                                                   rdma::FakeInfiniBand("fake1", 2, "fe80::b")};
  absl::Duration retry_after_ = absl::Hours(1);
  uint64_t step_ = 0;
};

TEST_F(VerbsFabrics, OneInfiniBandSubnet) {
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, OnlyTheOfferingEndNeedsAGlobalRouteHeader) {
  Port(0).needs_grh = true;
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, OnlyTheAnsweringEndNeedsAGlobalRouteHeader) {
  Port(1).needs_grh = true;
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, AnotherSubnetIsReachedByItsFloatingLid) {
  Port(0).gids = {GidOf(0, "fec0:0:0:1::a"), GidOf(1, "fec0:0:a001:1::a")};
  Port(1).gids = {GidOf(0, "fec0:0:0:2::b"), GidOf(1, "fec0:0:a002:2::b")};
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, FloatingLidsAreNotUsedWithinASubnet) {
  Port(0).gids = {GidOf(0, "fec0:0:0:1::a"), GidOf(1, "fec0:0:a001:1::a")};
  Port(1).gids = {GidOf(0, "fec0:0:0:1::b"), GidOf(1, "fec0:0:a002:1::b")};
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, APartitionHasAnotherIndexAtEachEnd) {
  Port(0).pkeys = {0x7fff, 0x8002, 0x8001};
  Port(1).pkeys = {0x7fff, 0x8001};
  settings_.pkey = 0x8001;
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, LimitedMembersOfTheDefaultPartitionUseTheirOwn) {
  Port(0).pkeys = Port(1).pkeys = {0x7fff, 0, 0x8001};
  Begin();
  ExpectOnlyVerbs();
}

// A job that demands RDMA must not take a connection without packets for a link that works.
TEST_F(VerbsFabrics, AFabricThatDropsEverythingIsNeverReportedToWork) {
  Port(1).pkeys = {0x8001};
  retry_after_ = absl::Milliseconds(20);
  Begin();
  EXPECT_TRUE(Eventually([&] {
    ExchangeMany(++step_);
    return failed_retries_ >= 4;
  }));
  ASSERT_FALSE(Changes().empty());
  for (const PairChange& change : Changes()) EXPECT_EQ(change.way, Way::kBase);
}

TEST_F(VerbsFabrics, PacketsCarryTrafficClassAndServiceLevel) {
  UseRoce();
  fabric_options_.traffic_class = settings_.traffic_class = 106;
  fabric_options_.service_level = settings_.service_level = 3;
  Begin();
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, PacketsOfTheWrongClassAreDropped) {
  UseRoce();
  fabric_options_.traffic_class = 106;
  Begin();
  ExpectLeft("transport retry counter exceeded");
}

TEST_F(VerbsFabrics, APodUsesItsOwnAddressOfASharedAdapter) {
  UseRoce();
  Port(1).gids = {GidOf(1, "10.0.0.9", false), GidOf(5, "10.0.0.2")};
  Begin();
  EXPECT_EQ(ends_[1].rdma, "ethernet 10.0.0.2");
  // Another Pod starts.
  fabric_->SetGids("fake1", 1, {GidOf(3, "10.0.0.8"), GidOf(5, "10.0.0.2")});
  for (int i = 0; i < 3; ++i) ExchangeMany(++step_);
  ExpectOnlyVerbs();
}

TEST_F(VerbsFabrics, AnAddressThatGoesAwayIsChosenAgain) {
  UseRoce();
  retry_after_ = absl::Milliseconds(20);
  Begin();
  fabric_->SetGids("fake1", 1, {GidOf(1, "10.0.0.9", false)});
  ExchangeUntil(Way::kBase);
  fabric_->SetGids("fake1", 1, {GidOf(1, "10.0.0.9", false), GidOf(7, "10.0.0.3")});
  ExchangeUntil(Way::kVerbs);
}

}  // namespace
}  // namespace gg
