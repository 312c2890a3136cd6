// SPDX-License-Identifier: Apache-2.0
#include "rdma/check/link_test.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "rdma/check/link_end.h"
#include "tests/support/fake_rdma/fabric.h"
#include "tests/support/first_port.h"

namespace gg::rdma {
namespace {

using ::testing::HasSubstr;

constexpr char kFirst[] = "10.0.0.1", kSecond[] = "10.0.0.2";
const LinkTestOptions kShort = {.measure = absl::ZeroDuration(), .patience = absl::Minutes(1)};

class LinkTest : public ::testing::Test {
 protected:
  ChosenPort Port(const std::string& device) {
    return ChoosePort(DescribeDevices(*fabric_.verbs()).value(), {.port = device}).value();
  }
  absl::Time Soon() { return RealClock().Now() + absl::Minutes(1); }

  FakeFabric fabric_{{FakeDevice("rxe0", kFirst), FakeDevice("rxe1", kSecond)}};
};

TEST_F(LinkTest, LoopbackMeasuresAndChecks) {
  const auto figures = TestLoopback(fabric_.verbs(), Port("rxe0"), kShort);
  ASSERT_TRUE(figures.ok()) << figures.status();
  EXPECT_GT(figures->latency_seconds, 0);
  EXPECT_GT(figures->bytes_per_second, 0);
  EXPECT_GE(figures->checked_bytes, kLinkTestBlock);
  EXPECT_EQ(fabric_.live_objects(), 0);
}

TEST_F(LinkTest, TwoMachinesOverTcp) {
  auto listener = SideListener::Open("127.0.0.1:0");
  ASSERT_TRUE(listener.ok()) << listener.status();
  absl::StatusOr<LinkFigures> answered = absl::UnknownError("");
  std::thread other([&] {
    auto line = listener->Accept(Soon());
    answered =
        line.ok() ? AnswerLinkTest(fabric_.verbs(), Port("rxe1"), *line, kShort) : line.status();
  });
  auto line = SideLine::Connect(absl::StrCat("127.0.0.1:", listener->port()), Soon());
  ASSERT_TRUE(line.ok()) << line.status();
  const auto figures = DriveLinkTest(fabric_.verbs(), Port("rxe0"), *line, kShort);
  other.join();
  ASSERT_TRUE(figures.ok()) << figures.status();
  ASSERT_TRUE(answered.ok()) << answered.status();
  EXPECT_EQ(answered->latency_seconds, figures->latency_seconds);
}

TEST_F(LinkTest, UsesTheFabricsSettings) {
  DeviceDescription device = FakeInfiniBand("mlx5_0", 7, "fe80::7");
  device.ports[0].needs_grh = true;
  device.ports[0].pkeys = {0x7fff, 0x8001};
  const FakeFabric fabric({device}, {.traffic_class = 8, .service_level = 2});
  const ChosenPort port =
      ChoosePort(DescribeDevices(*fabric.verbs()).value(),
                 {.fabric = {.traffic_class = 8, .service_level = 2, .ack_timeout = 10}})
          .value();
  EXPECT_EQ(TestLoopback(fabric.verbs(), port, kShort).status(), absl::OkStatus());
  EXPECT_EQ(fabric.ack_timeout("mlx5_0"), 10);
}

TEST_F(LinkTest, SaysWhatTheDeviceSaid) {
  fabric_.FailSend(30, WorkStatus::kRetriesExceeded);
  const auto figures = TestLoopback(fabric_.verbs(), Port("rxe0"), kShort);
  EXPECT_EQ(figures.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(figures.status().message()), HasSubstr("retry counter exceeded"));
  EXPECT_EQ(fabric_.live_objects(), 0);
}

TEST_F(LinkTest, MemoryThatMayNotBeLocked) {
  fabric_.RefuseRegistrationsAfter(1);  // the other end's
  EXPECT_EQ(TestLoopback(fabric_.verbs(), Port("rxe0"), kShort).status().code(),
            absl::StatusCode::kResourceExhausted);
}

TEST_F(LinkTest, AnotherProgramAtTheOtherEnd) {
  auto lines = SideLine::Pair();
  ASSERT_TRUE(lines.ok());
  ASSERT_TRUE(lines->second.Write(std::string(200, 'x'), Soon()).ok());
  EXPECT_EQ(AnswerLinkTest(fabric_.verbs(), Port("rxe0"), lines->first, kShort).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

TEST_F(LinkTest, OtherEndGoesBeforeItIsReady) {
  auto lines = SideLine::Pair();
  ASSERT_TRUE(lines.ok());
  { const SideLine gone = std::move(lines->second); }
  EXPECT_EQ(DriveLinkTest(fabric_.verbs(), Port("rxe0"), lines->first, kShort).status().code(),
            absl::StatusCode::kAborted);
}

TEST(SideLineTest, SaysThatNobodyAnswersInTime) {
  const auto listener = SideListener::Open("127.0.0.1:0");
  ASSERT_TRUE(listener.ok()) << listener.status();
  // Nobody takes these connections: when the system holds as many as it will, it answers no more.
  std::vector<SideLine> waiting;
  absl::Status full;
  while (full.ok() && waiting.size() < 100) {
    auto line = SideLine::Connect(absl::StrCat("127.0.0.1:", listener->port()),
                                  RealClock().Now() + absl::Milliseconds(100));
    full = line.status();
    if (line.ok()) waiting.push_back(*std::move(line));
  }
  EXPECT_EQ(full.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(full.message()), HasSubstr("timed out"));
}

TEST(SideLineTest, Mistakes) {
  const absl::Time past = absl::InfinitePast();
  EXPECT_EQ(SideLine::Connect("nowhere", past).status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(SideListener::Open("here").status().code(), absl::StatusCode::kInvalidArgument);
  const auto listener = SideListener::Open("127.0.0.1:0");
  ASSERT_TRUE(listener.ok());
  EXPECT_EQ(SideListener::Open(absl::StrCat("127.0.0.1:", listener->port())).status().code(),
            absl::StatusCode::kUnavailable);
  auto lines = SideLine::Pair();
  ASSERT_TRUE(lines.ok());
  EXPECT_EQ(lines->first.Read(1, past).status().code(), absl::StatusCode::kDeadlineExceeded);
}

}  // namespace
}  // namespace gg::rdma
