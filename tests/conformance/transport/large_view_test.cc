// SPDX-License-Identifier: Apache-2.0
//
// Views with more peers than a worker keeps connections for: closing and reopening them shows nowhere.
#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "tests/conformance/transport/transport_suite.h"
#include "worker/transport/link_bound.h"

namespace gg {
namespace {

constexpr int kLargeView = 20;
static_assert(IsLargeView(kLargeView) && !IsLargeView(17) && IsLargeView(18));

// What a watcher has heard.
struct WatcherLog {
  Mutex mu;
  std::vector<std::pair<Rank, Tag>> waiting;
  std::set<Rank> lost;

  static PeerWatcher WatcherOf(const std::shared_ptr<WatcherLog>& log) {
    const auto waiting = [log](Rank from, Tag tag) {
      MutexLock lock(&log->mu);
      log->waiting.emplace_back(from, tag);
    };
    const auto presence = [log](Rank peer, const absl::Status& status) {
      MutexLock lock(&log->mu);
      if (!status.ok()) log->lost.insert(peer);
    };
    return {.waiting = waiting, .presence = presence};
  }
};

// Going round the peers makes every link the least recently used one just before it is needed.
TEST_P(TransportConformance, InALargeViewMessagesKeepTheirOrderAndOnlyTheDeadAreLost) {
  Start(kLargeView);
  constexpr uint64_t kLaps = 2;
  const std::vector<std::vector<uint8_t>> data = {Pattern(1, 8), Pattern(2, 40'000)};
  const auto log = std::make_shared<WatcherLog>();
  ASSERT_TRUE(groups_[1]->Watch(WatcherLog::WatcherOf(log)));
  std::vector<std::pair<Rank, Tag>> sent_to_1;
  std::deque<std::vector<uint8_t>> got;
  std::vector<Op> ops;
  for (uint64_t lap = 0; lap < kLaps; ++lap) {
    for (Rank peer = 1; peer < kLargeView; ++peer) {
      for (uint32_t block = 0; block < 2; ++block) {
        const Tag tag = Exchange(lap, block);
        if (peer == 1) {
          sent_to_1.emplace_back(0, tag);
        } else {
          ops.push_back(Recv(peer, 0, tag, &got.emplace_back(data[block].size())));
        }
        ASSERT_EQ(Send(0, peer, tag, data[block]).Wait(), absl::OkStatus());
      }
    }
  }
  for (size_t i = 0; i < ops.size(); ++i) {
    ASSERT_EQ(ops[i].Wait(), absl::OkStatus());
    EXPECT_TRUE(got[i] == data[i % 2]) << i;
  }
  EXPECT_TRUE(Eventually([&] {
    MutexLock lock(&log->mu);
    return log->waiting == sent_to_1 && log->lost.empty();
  }));

  const auto late = std::make_shared<WatcherLog>();
  ASSERT_TRUE(groups_[1]->Watch(WatcherLog::WatcherOf(late)));
  {
    MutexLock lock(&late->mu);
    EXPECT_TRUE(late->waiting == sent_to_1);
  }

  // Rank 2 is among those that rank 0 has not talked to for longest.
  const auto before = std::make_shared<WatcherLog>(), after = std::make_shared<WatcherLog>();
  ASSERT_TRUE(groups_[0]->Watch(WatcherLog::WatcherOf(before)));
  std::vector<uint8_t> never(8), not_yet(8);
  Op from_the_dead = Recv(0, 2, Exchange(99), &never);
  Op from_the_living = Recv(0, 1, Exchange(99), &not_yet);
  groups_[2].reset();
  EXPECT_TRUE(absl::IsUnavailable(from_the_dead.Wait()));
  ASSERT_TRUE(groups_[0]->Watch(WatcherLog::WatcherOf(after)));
  for (const auto& heard : {before, after}) {
    MutexLock lock(&heard->mu);
    EXPECT_EQ(heard->lost, std::set<Rank>{2});
  }
  EXPECT_EQ(Send(1, 0, Exchange(99), data[0]).Wait(), absl::OkStatus());
  EXPECT_EQ(from_the_living.Wait(), absl::OkStatus());
}

TEST_P(TransportConformance, ASmallViewIsNotWatched) {
  Start(2);
  EXPECT_FALSE(groups_[0]->Watch(WatcherLog::WatcherOf(std::make_shared<WatcherLog>())));
}

}  // namespace
}  // namespace gg
