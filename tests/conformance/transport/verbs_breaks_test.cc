// SPDX-License-Identifier: Apache-2.0
//
// Connections, ports and devices over verbs that break, each in its way.
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "tests/conformance/transport/verbs_faults.h"

namespace gg {
namespace {

using rdma::WorkStatus;
using ::testing::HasSubstr;

// Status of a request, and which one after the first exchange has it.
class ARequestThatFails : public VerbsFaults,
                          public ::testing::WithParamInterface<rdma::WorkStatus> {
 protected:
  // The peer must hear of the failure before its own requests run out of retries.
  ARequestThatFails() { ack_timeout_ = absl::Seconds(1); }
};

TEST_P(ARequestThatFails, IsToldOfAndLosesNothing) {
  Start(2);
  uint64_t view = 1, step = 0;
  for (const uint64_t nth : {0, 1, 7, 20}) {
    SCOPED_TRACE(nth);
    for (End& end : ends_) end.group.reset();
    JoinAll(++view);
    ExchangeMany(++step);
    EXPECT_EQ(LastWayTo(1), Way::kVerbs);
    fabric_->FailSend(nth, GetParam());
    ExchangeMany(++step);
    ExpectLeft(absl::StrCat(rdma::WordsOf(GetParam()), " (verbs status "));
    EXPECT_THAT(ends_[0].group->DescribePeer(1),
                HasSubstr("inproc, connected, instead of verbs over fake0"));
    ExchangeMany(++step);  // over the base alone
    MutexLock lock(&mu_);
    EXPECT_EQ(std::exchange(failed_, {}), std::vector{GetParam()});
  }
}

INSTANTIATE_TEST_SUITE_P(
    , ARequestThatFails,
    ::testing::Values(WorkStatus::kLocalLength, WorkStatus::kLocalOperation,
                      WorkStatus::kLocalProtection, WorkStatus::kBadResponse,
                      WorkStatus::kLocalAccess, WorkStatus::kRemoteInvalidRequest,
                      WorkStatus::kRemoteAccess, WorkStatus::kRemoteOperation,
                      WorkStatus::kRetriesExceeded, WorkStatus::kReceiverNotReady,
                      WorkStatus::kRemoteAborted, WorkStatus::kFatal, WorkStatus::kResponseTimeout,
                      WorkStatus::kGeneral),
    [](const auto& param_info) {
      return absl::StrReplaceAll(rdma::WordsOf(param_info.param), {{" ", "_"}, {"-", "_"}});
    });

TEST_F(VerbsFaults, APortThatGoesDownIsLeftAndUsedAgainLater) {
  MakeFabric(2);
  options_.retry_after = absl::Milliseconds(50);
  AddEnd();
  AddEnd();
  JoinAll();
  ExchangeMany(1);
  ExchangeMany(2, [&] { fabric_->SetPortActive("fake1", 1, false); });
  EXPECT_TRUE(Eventually([&] { return LastWayTo(1) == Way::kBase; }));
  EXPECT_THAT(Changes().back().reason, HasSubstr("port of fake1 is down"));
  ExchangeMany(3);
  fabric_->SetPortActive("fake1", 1, true);
  uint64_t step = 4;
  EXPECT_TRUE(Eventually([&] {
    ExchangeMany(step++);
    return LastWayTo(1) == Way::kVerbs;
  }));
}

class EachPolling : public VerbsFaults,
                    public ::testing::WithParamInterface<VerbsTransportOptions::Polling> {};

// No completion tells of either.
TEST_P(EachPolling, HearsOfAnIdlePortThatGoesDownAndComesBack) {
  options_.polling = GetParam();
  MakeFabric(2);
  options_.retry_after = absl::Milliseconds(50);
  AddEnd();
  AddEnd();
  JoinAll();
  ExchangeMany(1);
  fabric_->SetPortActive("fake1", 1, false);
  ASSERT_TRUE(Eventually([&] { return LastWayTo(1) == Way::kBase; }));
  fabric_->SetPortActive("fake1", 1, true);
  uint64_t step = 2;
  EXPECT_TRUE(Eventually([&] {
    ExchangeMany(step++);
    return LastWayTo(1) == Way::kVerbs;
  }));
}

INSTANTIATE_TEST_SUITE_P(, EachPolling, ::testing::ValuesIn(kPollings), PollingName);

TEST_F(VerbsFaults, ADeviceThatFailsIsLeftForGood) {
  MakeFabric(2);
  options_.retry_after = absl::Milliseconds(1);
  AddEnd();
  AddEnd();
  JoinAll();
  ExchangeMany(1);
  ExchangeMany(2, [&] { fabric_->FailDevice("fake1"); });
  ExpectLeft("fake1 has failed: see dmesg");
  for (uint64_t step = 3; step < 6; ++step) ExchangeMany(step);
  EXPECT_EQ(LastWayTo(0), Way::kBase);
}

TEST_F(VerbsFaults, ADeviceThatFallsSilentIsLeft) {
  Start(2);
  ExchangeMany(1);
  const std::vector<uint8_t> data = Pattern(1, 1'000'000);
  std::vector<uint8_t> got(data.size());
  fabric_->Vanish("fake1");
  Op recv = Recv(1, 0, Exchange(2), got), send = Send(0, 1, Exchange(2), data);
  EXPECT_EQ(send.Wait(), absl::OkStatus());
  EXPECT_EQ(recv.Wait(), absl::OkStatus());
  EXPECT_TRUE(got == data);
  ExpectLeft("transport retry counter exceeded");
}

// As when the interface has got another address: the peer's packets go nowhere.
TEST_F(VerbsFaults, AnAddressThatThePortDoesNotHaveIsToldOf) {
  change_port_ = [](rdma::ChosenPort& port) {
    if (port.device == "fake1") port.gid.gid = rdma::ParseAddress("10.99.0.1").value();
  };
  Start(2);
  ExchangeMany(1);
  ExpectLeft("transport retry counter exceeded");
}

TEST_F(VerbsFaults, AnAddressThatThePortHasLostIsToldOf) {
  change_port_ = [](rdma::ChosenPort& port) {
    if (port.device == "fake1") port.gid.index = 9;
  };
  Start(2);
  ExchangeMany(1);
  ExpectLeft("may have lost its address (GID)");
}

}  // namespace
}  // namespace gg
