// SPDX-License-Identifier: Apache-2.0
//
// The faults that a program can bring about on a real device, and each way of waiting for one.
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "rdma/load_verbs.h"
#include "rdma/memory_region.h"
#include "tests/conformance/transport/verbs_faults.h"
#include "tests/support/locked_memory.h"

namespace gg {
namespace {

class DeviceFaults : public VerbsFaults {
 protected:
  void SetUp() override {
    const auto verbs = rdma::LoadVerbs();
    // In the machine that is made for it (tests/rdma/vm) there is a device.
    if (!verbs.ok() && std::getenv("GG_VM_ADDR") == nullptr) {
      GTEST_SKIP() << verbs.status().message();
    }
    ASSERT_TRUE(verbs.ok()) << verbs.status();
    // An emulated machine is slow at everything.
    ack_timeout_ = absl::Seconds(1);
    options_.connect_timeout = absl::Seconds(30);
    options_.staging_bytes = 1 << 20;
    UseVerbs(*verbs);
  }

  void StartTwo(std::function<void(rdma::ChosenPort&)> change_second_port = nullptr) {
    AddEnd();
    change_port_ = std::move(change_second_port);
    AddEnd();
    JoinAll();
  }

  // Registers the same memory again and again until the kernel refuses, before the pair has its connection.
  void ExchangeWithNothingLeftToLock() {
    constexpr size_t kLimit = 8 << 20;
    LimitLockedMemory(kLimit);
    StartTwo();
    const auto context = rdma::Context::Open(options_.verbs, options_.ports.front().device);
    ASSERT_TRUE(context.ok()) << context.status();
    std::vector<uint8_t> memory(64 << 10);
    std::vector<std::unique_ptr<rdma::MemoryRegion>> regions;
    while (true) {
      auto region =
          rdma::MemoryRegion::Register(*context, absl::MakeSpan(memory), rdma::Access::kLocal);
      if (!region.ok()) break;
      regions.push_back(*std::move(region));
      ASSERT_LE(regions.size() * memory.size(), kLimit);
    }
    EXPECT_FALSE(regions.empty());
    ExchangeMany(1);
    ExpectLeft("may not lock so much memory");
  }
};

TEST_F(DeviceFaults, AnAddressThatThePortDoesNotHaveIsToldOf) {
  // Of a range that is kept for examples: nobody has it.
  StartTwo([](rdma::ChosenPort& port) { port.gid.gid = rdma::ParseAddress("192.0.2.1").value(); });
  if (options_.ports.front().port.link != rdma::Link::kEthernet)
    GTEST_SKIP() << "InfiniBand needs no GID";
  ExchangeMany(1);
  ExpectLeft("");
  for (const PairChange& change : Changes()) {
    if (change.way == Way::kVerbs) continue;
    // The second where a router takes the packets.
    EXPECT_THAT(change.reason,
                ::testing::ContainsRegex("no route to its address|retry counter exceeded"));
  }
}

TEST_F(DeviceFaults, AnAddressThatThePortHasLostIsToldOf) {
  StartTwo([](rdma::ChosenPort& port) { port.gid.index = 200; });
  if (options_.ports.front().port.link != rdma::Link::kEthernet)
    GTEST_SKIP() << "InfiniBand needs no GID";
  ExchangeMany(1);
  ExpectLeft("may have lost its address (GID)");
}

TEST_F(DeviceFaults, RegistrationsThatAreRefusedAfterSomeAreToldOf) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        ExchangeWithNothingLeftToLock();
        std::_Exit(HasFailure() ? 1 : 0);
      },
      ::testing::ExitedWithCode(0), "");
}

TEST_F(DeviceFaults, APeerThatWasRestartedIsWrittenToWithItsNewKeysOnly) {
  StartTwo();
  RestartWhileWrittenTo(1);
}

class DevicePolling : public DeviceFaults,
                      public ::testing::WithParamInterface<VerbsTransportOptions::Polling> {};

TEST_P(DevicePolling, CarriesEverythingOverVerbs) {
  options_.polling = GetParam();
  StartTwo();
  ExchangeMany(1);
  EXPECT_TRUE(Eventually([&] { return !Changes().empty(); }));
  for (const PairChange& change : Changes()) EXPECT_EQ(change.way, Way::kVerbs) << change.reason;
}

INSTANTIATE_TEST_SUITE_P(, DevicePolling, ::testing::ValuesIn(kPollings), PollingName);

}  // namespace
}  // namespace gg
