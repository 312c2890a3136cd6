// SPDX-License-Identifier: Apache-2.0
//
// Memory over verbs: what may be registered and what not, and that none is written to when it is somebody else's.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "tests/conformance/transport/verbs_faults.h"
#include "tests/support/locked_memory.h"
#include "tests/support/rdma_ends.h"

namespace gg {
namespace {

using absl::StatusCode;
using ::testing::HasSubstr;

TEST_F(VerbsFaults, ALimitOfLockedMemoryThatIsTooSmallIsNamedWithItsRemedy) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  MakeFabric(1);
  const std::unique_ptr<Transport> base = network_->MakeTransport({});
  options_.ports = {rdma::AnyPort(*options_.verbs)};
  EXPECT_EXIT(
      {
        LimitLockedMemory(1 << 20);
        const absl::Status status = MakeVerbsTransport(*base, options_).status();
        std::fprintf(stderr, "%s\n", status.ToString().c_str());
        std::_Exit(0);
      },
      ::testing::ExitedWithCode(0),
      "RESOURCE_EXHAUSTED: RDMA device fake0: RDMA needs 16 MiB of locked memory, and the process "
      "may lock 1 MiB.*LimitMEMLOCK=infinity");
}

// Two for each transport, one for each end of a connection; then what the exchange prepares.
TEST_F(VerbsFaults, RegistrationsThatAreRefusedAfterAnyNumberAreToldOf) {
  constexpr uint64_t kTransport = 2, kConnected = 6;
  for (uint64_t allowed = 0; allowed <= kConnected; ++allowed) {
    SCOPED_TRACE(allowed);
    ends_.clear();
    {
      MutexLock lock(&mu_);
      changes_.clear();
    }
    MakeFabric(2);
    fabric_->RefuseRegistrationsAfter(allowed);
    if (allowed < kTransport) {
      const std::unique_ptr<Transport> base = network_->MakeTransport({});
      options_.ports = {rdma::AnyPort(*options_.verbs)};
      const absl::Status status = MakeVerbsTransport(*base, options_).status();
      EXPECT_EQ(status.code(), StatusCode::kResourceExhausted);
      EXPECT_THAT(std::string(status.message()), HasSubstr("may not lock so much memory"));
      continue;
    }
    AddEnd();
    AddEnd(allowed >= 2 * kTransport);
    JoinAll();
    ExchangeMany(1);
    if (allowed < 2 * kTransport) continue;
    MutexLock lock(&mu_);
    for (const PairChange& change : changes_) {
      EXPECT_EQ(change.way, allowed == kConnected ? Way::kVerbs : Way::kBase);
      if (allowed < kConnected) {
        EXPECT_THAT(change.reason, HasSubstr("may not lock so much memory"));
      }
    }
  }
}

TEST_F(VerbsFaults, MemoryThatCannotBeRegisteredIsCopiedAndToldOfOnce) {
  MakeFabric(2);
  std::vector<absl::Status> told;
  options_.not_registered = [&](const absl::Status& why) {
    MutexLock lock(&mu_);
    told.push_back(why);
  };
  AddEnd();
  AddEnd();
  JoinAll();
  ExchangeMany(1);
  fabric_->RefuseRegistrationsAfter(0);
  std::vector<uint8_t> memory(1000);
  EXPECT_EQ(ends_[0].group->Prepare(absl::MakeSpan(memory)), nullptr);
  EXPECT_EQ(ends_[0].group->Prepare(absl::MakeSpan(memory)), nullptr);
  ExchangeMany(2);
  EXPECT_EQ(LastWayTo(1), Way::kVerbs);
  MutexLock lock(&mu_);
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].code(), StatusCode::kResourceExhausted);
}

TEST_F(VerbsFaults, PreparedMemoryIsSentFromAndReceivedInto) {
  Start(2);
  std::vector<uint8_t> data = Pattern(3, 5'000'000), got(data.size());
  const auto from = ends_[0].group->Prepare(absl::MakeSpan(data));
  const auto into = ends_[1].group->Prepare(absl::MakeSpan(got));
  ASSERT_TRUE(from != nullptr && into != nullptr);
  EXPECT_EQ(ends_[0].group->stats().rdma_registered_bytes, data.size());
  std::vector<Op> ops;
  constexpr size_t kPart = 1'234'567;
  for (size_t at = 0; at < data.size(); at += kPart) {
    const size_t bytes = std::min(kPart, data.size() - at);
    ops.push_back(Send(0, 1, Exchange(at), ConstBytes(data).subspan(at, bytes)));
    ops.emplace_back([&](Done done) {
      ends_[1].group->Recv(0, Exchange(at), absl::MakeSpan(got).subspan(at, bytes),
                           std::move(done));
    });
  }
  for (Op& op : ops) ASSERT_EQ(op.Wait(), absl::OkStatus());
  EXPECT_TRUE(got == data);
}

// The device writes late, into memory that would be freed by then: the address sanitizer watches.
TEST_F(VerbsFaults, ARecvThatIsGivenUpKeepsItsMemoryUntilTheDeviceIsDone) {
  Start(2, absl::Milliseconds(1));
  ExchangeMany(1);
  const std::vector<uint8_t> data = Pattern(1, 3'000'000);
  for (uint64_t step = 2; step < 40; ++step) {
    auto got = std::make_unique<std::vector<uint8_t>>(data.size());
    auto prepared = ends_[1].group->Prepare(absl::MakeSpan(*got));
    Op recv = Recv(1, 0, Exchange(step), *got), send = Send(0, 1, Exchange(step), data);
    if (step % 3 == 0) {
      ends_[1].group->Expire(Channel::kExchange, step + 1);
    } else if (step % 3 == 1) {
      ends_[1].group->CancelRecv(0, Exchange(step));
    }
    const absl::Status status = recv.Wait();
    EXPECT_TRUE(status.ok() ? *got == data : status.code() == StatusCode::kCancelled) << status;
    prepared.reset();
    got.reset();
    EXPECT_EQ(send.Wait(), absl::OkStatus());
  }
  EXPECT_EQ(LastWayTo(1), Way::kVerbs);
}

TEST_F(VerbsFaults, NothingOfTheDeviceIsLeftOpen) {
  Start(2);
  ExchangeMany(1);
  ends_.clear();
  EXPECT_EQ(fabric_->live_objects(), 0);
}

TEST_F(VerbsFaults, ADeviceThatCannotBeUsedIsAnError) {
  MakeFabric(1);
  const std::unique_ptr<Transport> base = network_->MakeTransport({});
  options_.ports = {rdma::AnyPort(*options_.verbs)};
  options_.ports[0].device = "fake7";
  EXPECT_EQ(MakeVerbsTransport(*base, options_).status().code(), StatusCode::kNotFound);
  options_.ports[0].device = "fake0";
  options_.connections = 1 << 20;
  EXPECT_EQ(MakeVerbsTransport(*base, options_).status().code(), StatusCode::kResourceExhausted);
  options_.ports.clear();
  EXPECT_EQ(MakeVerbsTransport(*base, options_).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(fabric_->live_objects(), 0);
}

TEST_F(VerbsFaults, SmallMessagesGoInlineWhereTheDeviceTakesThem) {
  for (const auto& [most, longest] : {std::pair(400u, 128u), std::pair(96u, 54u)}) {
    ends_.clear();
    fabric_options_.most_inline_bytes = most;
    Start(2);
    for (const size_t bytes : {74u, 75u}) {  // behind a record of 54
      const std::vector<uint8_t> data = Pattern(1, bytes);
      std::vector<uint8_t> got(bytes);
      Op recv = Recv(1, 0, Exchange(bytes), got), send = Send(0, 1, Exchange(bytes), data);
      EXPECT_EQ(send.Wait(), absl::OkStatus());
      EXPECT_EQ(recv.Wait(), absl::OkStatus());
      EXPECT_EQ(got, data);
    }
    ExchangeMany(100);
    EXPECT_EQ(fabric_->longest_inline_bytes("fake0"), longest);
  }
}

}  // namespace
}  // namespace gg
