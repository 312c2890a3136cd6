// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/transfer_heartbeat.h"

#include <gtest/gtest.h>

#include <future>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "tests/support/inproc/inproc_transport.h"

namespace gg {
namespace {

class TransferHeartbeatTest : public ::testing::Test {
 protected:
  static constexpr int kMembers = 6;
  static constexpr absl::Duration kNever = absl::InfiniteDuration();

  TransferHeartbeatTest() {
    View view{1, {}};
    for (Rank rank = 0; rank < kMembers; ++rank) {
      transports.push_back(network->MakeTransport({}));
      view.members.push_back({std::to_string(rank), transports.back()->local_address()});
    }
    for (Rank rank = 0; rank < kMembers; ++rank)
      groups.push_back(*transports[rank]->Join("job", view, rank));
  }

  // From rank 0 to rank 1.
  void Deliver(size_t bytes) {
    std::vector<uint8_t> from(bytes), into(bytes);
    const auto ended = [](std::future<absl::Status>& status) -> Done {
      const auto promise = std::make_shared<std::promise<absl::Status>>();
      status = promise->get_future();
      return [promise](const absl::Status& end) { promise->set_value(end); };
    };
    std::future<absl::Status> sent, received;
    const Tag tag{Channel::kExchange, step++, 0};
    groups[1]->Recv(0, tag, absl::MakeSpan(into), ended(received));
    groups[0]->Send(1, tag, from, ended(sent));
    EXPECT_TRUE(sent.get().ok());
    EXPECT_TRUE(received.get().ok());
  }

  static bool Eventually(const std::function<bool()>& holds) {
    for (int tries = 0; tries < 3000; ++tries) {
      if (holds()) return true;
      absl::SleepFor(absl::Milliseconds(10));
    }
    return false;
  }

  const std::unique_ptr<InprocNetwork> network = MakeInprocNetwork();
  std::vector<std::unique_ptr<Transport>> transports;
  std::vector<std::unique_ptr<PeerGroup>> groups;
  uint64_t step = 0;
};

TEST_F(TransferHeartbeatTest, OnlyATransferEndsSilenceAndOnlyOfItsSenderAndChannel) {
  Deliver(kMinTransferBytes - 1);
  EXPECT_EQ(groups[1]->ViewSilence(), kNever);
  Deliver(kMinTransferBytes);
  EXPECT_LT(groups[1]->Silence(0, Channel::kExchange), kNever);
  EXPECT_EQ(groups[1]->Silence(0, Channel::kCollective), kNever);
  EXPECT_EQ(groups[1]->Silence(2, std::nullopt), kNever);
  EXPECT_EQ(groups[0]->ViewSilence(), kNever);
}

TEST_F(TransferHeartbeatTest, ReachesMembersBehindOneThatPassesNothingOnAndEndsWithTheTransfer) {
  const absl::Duration timeout = absl::Milliseconds(200);
  std::list<TransferHeartbeat> heartbeats;
  for (const Rank rank : {0, 1, 3, 4, 5}) heartbeats.emplace_back(*groups[rank], timeout);
  for (int transfer = 0; transfer < 2; ++transfer) {
    EXPECT_TRUE(Eventually([&] {
      Deliver(kMinTransferBytes);
      return groups[3]->ViewSilence() < timeout;
    }));
    EXPECT_TRUE(Eventually([&] { return groups[3]->ViewSilence() > timeout; }));
  }
  EXPECT_EQ(groups[3]->OwnSilence(), kNever);
}

}  // namespace
}  // namespace gg
